package main

import (
	"fmt"
	"io"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// tierJSON describes where the records of a tiered partition are. Records can be both local and remote.
type tierJSON struct {
	LocalStartOffset int64          `json:"local_start_offset"`
	RemoteEndOffset  int64          `json:"remote_end_offset"` // first offset that is not uploaded
	LocalBytes       int64          `json:"local_bytes"`       // on the leader's disk
	RemoteBytes      int64          `json:"remote_bytes"`
	Objects          int64          `json:"remote_objects"`
	PendingBytes     int64          `json:"pending_bytes"`      // size of the records that are not uploaded
	LagBytes         int64          `json:"upload_lag_bytes"`   // size of those that should be uploaded by now
	LagSeconds       float64        `json:"upload_lag_seconds"` // how long the oldest of them has waited
	WaitsFor         wire.TierStall `json:"upload_stall"`       // why the leader does not upload, or ""
	Stalled          bool           `json:"upload_fails"`       // the reason is a fault
}

func newTierJSON(s *client.TierStatus) *tierJSON {
	if s == nil {
		return nil
	}
	return &tierJSON{
		LocalStartOffset: int64(s.LocalStart), RemoteEndOffset: int64(s.End),
		LocalBytes: s.LocalBytes, RemoteBytes: s.RemoteBytes, Objects: s.Objects, PendingBytes: s.PendingBytes,
		LagBytes: s.LagBytes, LagSeconds: s.Lag.Seconds(), WaitsFor: s.Stall, Stalled: s.Stalled(),
	}
}

// printTiers writes the table of a tiered topic, and nothing for other topics.
func printTiers(w io.Writer, topic *topicJSON) error {
	var (
		rows          [][]string
		local, remote int64
		hint          string
	)
	for i := range topic.Partitions {
		number, t := topic.Partitions[i].Partition, topic.Partitions[i].Tier
		if t == nil {
			continue
		}
		local, remote = local+t.LocalBytes, remote+t.RemoteBytes
		lag := "none"
		if t.LagBytes > 0 {
			lag = amount.Size(t.LagBytes) + ", " + ageText(t.LagSeconds)
		}
		rows = append(rows, []string{
			strconv.Itoa(int(number)), amount.Size(t.LocalBytes), amount.Size(t.RemoteBytes),
			strconv.FormatInt(t.LocalStartOffset, 10), strconv.FormatInt(t.RemoteEndOffset, 10), lag, t.WaitsFor.Text(),
		})
		if t.Stalled && hint == "" {
			hint = fmt.Sprintf("\n\"troupe explain partition %s %d\" says why the upload stands still\n", topic.Name, number)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	title := fmt.Sprintf("tiered storage: %s local, %s remote", amount.Size(local), amount.Size(remote))
	if len(rows) < len(topic.Partitions) {
		title += fmt.Sprintf(" in %d of %d partitions", len(rows), len(topic.Partitions))
	}
	_, _ = fmt.Fprintf(w, "\n%s\n", title) // the next write returns the same error
	header := []string{"PARTITION", "LOCAL", "REMOTE", "LOCAL START", "REMOTE END", "UPLOAD LAG", "UPLOAD"}
	if err := writeTable(w, header, rows); err != nil {
		return err
	}
	_, err := io.WriteString(w, hint)
	return err
}
