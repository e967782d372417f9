package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func newLog() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "log",
		Short: "Show and check segment files, without a broker",
		Long: `Log has the commands that read the files of a log directory: segments, indexes, snapshots and checkpoints. They
change nothing there, and can run while a broker uses the directory.`,
		Example: `  troupe log dump troupe-data/access-log-0 --records
  troupe log verify troupe-data`,
		GroupID: groupInspect,
	}
	cmd.AddCommand(newLogDump(), newLogVerify(), newLogRescue())
	return cmd
}

const logPathHelp = `A path is a file, the directory of a partition, or a log directory with many partitions.`

func newLogDump() *cobra.Command {
	var records, asJSON bool
	cmd := &cobra.Command{
		Use:   "dump PATH...",
		Short: "Show the content of log files",
		Long: `Dump shows every batch of segments, and every entry of indexes, snapshots, checkpoints and the journal.
A recent batch may be only in the journal. Dump shows it in its segment, with "onlyInJournal: true".
` + logPathHelp,
		Example: `  troupe log dump troupe-data/access-log-0
  troupe log dump troupe-data/access-log-0/00000000000000000000.log --records
  troupe log dump troupe-data/access-log-0 --records --json | jq 'select(.records) | .records[].value'`,
		Args: oneOrMore("PATH"),
	}
	cmd.Flags().BoolVar(&records, "records", false, "show the records of each batch")
	cmd.Flags().BoolVar(&asJSON, "json", false, "write one JSON object on each line instead of text")
	cmd.RunE = func(cmd *cobra.Command, paths []string) error {
		out := bufio.NewWriterSize(cmd.OutOrStdout(), outputBytes)
		show := dumpText(out)
		if asJSON {
			show = dumpJSON(out)
		}
		damaged := 0
		unread := forEach(cmd.Context(), paths, func(path string) error {
			shown := false
			err := storage.Dump(disk.OSFS{}, path, storage.DumpOptions{Records: records}, func(d storage.Dumped) error {
				shown = true
				if d.Damage != nil {
					damaged++
				}
				if err := cmd.Context().Err(); err != nil {
					return errors.New("interrupted")
				}
				return show(d)
			})
			if err == nil && !shown {
				var there logSummary
				if there, err = summarize(path); err == nil && there.partitions == 0 && there.metadata != "" {
					err = errors.New("this is the cluster's metadata log, not a partition; troupe log verify can check it")
				}
			}
			if err != nil {
				return fmt.Errorf("dump %s: %w", path, err)
			}
			return nil
		})
		if err := out.Flush(); err != nil { // after a failed write, Flush returns the same error
			return err
		}
		if damaged > 0 {
			unread = errors.Join(unread, fmt.Errorf("%s damaged; \"troupe log verify\" also checks what follows the damage", plural(int64(damaged), "file")))
		}
		return unread
	}
	return cmd
}

// dumpText returns a function that writes entries as text, with the name of each file above its entries.
func dumpText(out io.Writer) func(storage.Dumped) error {
	file := ""
	return func(d storage.Dumped) error {
		if d.File != file {
			file = d.File
			if _, err := fmt.Fprintf(out, "%s\n", file); err != nil {
				return err
			}
		}
		records := d.Records
		d.Records = nil
		if _, err := fmt.Fprintf(out, "%s\n", d); err != nil {
			return err
		}
		for i := range records {
			if _, err := fmt.Fprintf(out, "%s\n", dumpedRecord(&records[i])); err != nil {
				return err
			}
		}
		return nil
	}
}

// dumpedRecord returns a line for a record. The line shows whether a key or value is null or empty.
func dumpedRecord(r *record.Record) string {
	var line strings.Builder
	fmt.Fprintf(&line, "| offset: %d timestamp: %d key: %s value: %s", r.Offset, r.Timestamp, quoted(r.Key), quoted(r.Value))
	for i, header := range r.Headers {
		if i == 0 {
			line.WriteString(" headers:")
		}
		fmt.Fprintf(&line, " %q=%s", header.Key, quoted(header.Value))
	}
	return line.String()
}

func quoted(b []byte) string {
	if b == nil {
		return "null"
	}
	return strconv.Quote(string(b))
}

// dumpedJSON is the output of log dump --json for an entry. Fields that do not apply are missing.
type dumpedJSON struct {
	File     string              `json:"file"`
	Position int64               `json:"position"`
	Batch    *batchJSON          `json:"batch,omitempty"`
	Records  []dumpedRecordJSON  `json:"records,omitempty"`
	Index    *dumpedIndexJSON    `json:"index,omitempty"`
	Aborted  *abortedJSON        `json:"aborted,omitempty"`
	Producer *dumpedProducerJSON `json:"producer,omitempty"`
	Text     string              `json:"text,omitempty"`
	Damage   string              `json:"damage,omitempty"`

	OnlyInJournal bool `json:"only_in_journal,omitempty"`
}

type batchJSON struct {
	BaseOffset    int64  `json:"base_offset"`
	LastOffset    int64  `json:"last_offset"`
	Count         int32  `json:"count"`
	LeaderEpoch   int32  `json:"leader_epoch"`
	MaxTimestamp  int64  `json:"max_timestamp_ms"`
	Compression   string `json:"compression"`
	Producer      int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	BaseSequence  int32  `json:"base_sequence"`
	Transactional bool   `json:"transactional"`
	Control       bool   `json:"control"`
	Size          int    `json:"size"`
	CRC           uint32 `json:"crc"`
	// Marker is "COMMIT" or "ABORT" if the batch ends a transaction.
	Marker           string `json:"marker,omitempty"`
	CoordinatorEpoch *int32 `json:"coordinator_epoch,omitempty"` // coordinator epoch of the marker
}

// abortedJSON is an entry of an index of aborted transactions.
type abortedJSON struct {
	Producer         int64 `json:"producer_id"`
	FirstOffset      int64 `json:"first_offset"`
	MarkerOffset     int64 `json:"marker_offset"`
	LastStableOffset int64 `json:"last_stable_offset"`
}

type dumpedRecordJSON struct {
	Offset    int64        `json:"offset"`
	Timestamp int64        `json:"timestamp_ms"`
	Key       any          `json:"key"`
	Value     any          `json:"value"`
	Headers   []headerJSON `json:"headers"`
}

// dumpedIndexJSON is an entry of an offset index or, if it has a timestamp, of a time index.
type dumpedIndexJSON struct {
	Offset    int64  `json:"offset"`
	Position  *int64 `json:"position,omitempty"`
	Timestamp *int64 `json:"timestamp_ms,omitempty"`
}

type dumpedProducerJSON struct {
	Producer     int64 `json:"producer_id"`
	Epoch        int16 `json:"producer_epoch"`
	LastSequence int32 `json:"last_sequence"`
	LastOffset   int64 `json:"last_offset"`
	Timestamp    int64 `json:"timestamp_ms"`
	// TransactionStart is the first offset of the producer's open transaction.
	TransactionStart *int64 `json:"transaction_start,omitempty"`
}

func dumpJSON(out io.Writer) func(storage.Dumped) error {
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	return func(d storage.Dumped) error { return encoder.Encode(newDumpedJSON(d)) }
}

func newDumpedJSON(d storage.Dumped) dumpedJSON {
	shown := dumpedJSON{File: d.File, Position: d.Position, Text: d.Text, OnlyInJournal: d.OnlyInJournal}
	if d.Damage != nil {
		shown.Damage = d.Damage.Error()
	}
	if h := d.Batch; h != nil {
		shown.Batch = &batchJSON{
			BaseOffset: int64(h.BaseOffset), LastOffset: int64(h.LastOffset()), Count: h.Count, LeaderEpoch: int32(h.LeaderEpoch),
			MaxTimestamp: h.MaxTimestamp, Compression: h.Codec().String(), Producer: int64(h.Producer),
			ProducerEpoch: int16(h.ProducerEpoch), BaseSequence: int32(h.BaseSequence), Transactional: h.Transactional(),
			Control: h.Control(), Size: h.Size(), CRC: h.CRC,
		}
	}
	if d.Marker != nil {
		shown.Batch.Marker, shown.Batch.CoordinatorEpoch = storage.MarkerKind(d.Marker), &d.Marker.CoordinatorEpoch
	}
	for _, r := range d.Records {
		record := dumpedRecordJSON{
			Offset: int64(r.Offset), Timestamp: r.Timestamp, Key: textJSON(r.Key), Value: textJSON(r.Value),
			Headers: make([]headerJSON, len(r.Headers)),
		}
		for i, header := range r.Headers {
			record.Headers[i] = headerJSON{Key: textJSON([]byte(header.Key)), Value: textJSON(header.Value)}
		}
		shown.Records = append(shown.Records, record)
	}
	if d.Index != nil {
		shown.Index = &dumpedIndexJSON{Offset: int64(d.Index.Offset), Position: &d.Index.Position}
	}
	if d.Time != nil {
		shown.Index = &dumpedIndexJSON{Offset: int64(d.Time.Offset), Timestamp: &d.Time.Timestamp}
	}
	if a := d.Aborted; a != nil {
		shown.Aborted = &abortedJSON{
			Producer: int64(a.Producer), FirstOffset: int64(a.First), MarkerOffset: int64(a.Marker), LastStableOffset: int64(a.LastStable),
		}
	}
	if p := d.Producer; p != nil {
		shown.Producer = &dumpedProducerJSON{
			Producer: int64(p.Producer), Epoch: int16(p.Epoch), LastSequence: int32(p.LastSequence),
			LastOffset: int64(p.LastOffset), Timestamp: p.Timestamp,
		}
		if p.CurrentTxnStart != wire.NoOffset {
			start := int64(p.CurrentTxnStart)
			shown.Producer.TransactionStart = &start
		}
	}
	return shown
}

// damageJSON is the output of log verify --json for a damaged place.
type damageJSON struct {
	File     string `json:"file"`
	Position int64  `json:"position"`
	Offset   *int64 `json:"offset"` // null if no offset is affected
	What     string `json:"what"`
	Tail     bool   `json:"tail"` // the damage is at the end of the last segment, so it may be an unfinished write
}

func newLogVerify() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify PATH...",
		Short: "Check log files, and exit with 1 if one is damaged",
		Long: `Verify checks the checksum of every batch, the order of batches and segments, and whether indexes, snapshots
and checkpoints agree with them. It also checks the cluster's metadata log, and whether this log has lost its end. It
prints the file and the offset of each damaged place.
` + logPathHelp + `

Verify reports a journal that is damaged, missing or older. It also names the records that are only in the journal, as
after a crash or under load (with --json, on stderr). They are no damage.

A crash interrupts writes that were not synced, and the next start removes their traces. These are no damage either.
For a partition outside its log directory, verify cannot know what was synced, and reports them.`,
		Example: `  troupe log verify troupe-data
  troupe log verify troupe-data/access-log-0 --json`,
		Args: oneOrMore("PATH"),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, paths []string) error {
		found := []damageJSON{}
		unread := forEach(cmd.Context(), paths, func(path string) error {
			there, err := summarize(path)
			if err != nil {
				return fmt.Errorf("verify %s: %w", path, err)
			}
			damages, err := verifyPath(path, there.metadata)
			if err != nil {
				return fmt.Errorf("verify %s: %w", path, err)
			}
			for _, d := range damages {
				found = append(found, newDamageJSON(d))
			}
			if asJSON {
				return printOnlyInJournal(cmd.ErrOrStderr(), path)
			}
			return cmp.Or(printOnlyInJournal(cmd.OutOrStdout(), path), printDamages(cmd.OutOrStdout(), path, &there, damages))
		})
		if asJSON {
			if err := writeJSON(cmd.OutOrStdout(), found); err != nil {
				return err
			}
		}
		if len(found) > 0 {
			unread = errors.Join(unread, fmt.Errorf("%s; copy the files before a broker changes them", plural(int64(len(found)), "damaged place")))
		}
		return unread
	}
	return cmd
}

// verifyPath checks the files of the partitions at a path, and the metadata log in the directory metadata unless that is "".
func verifyPath(path, metadata string) (damages []disk.Damage, err error) {
	if absolute, _ := filepath.Abs(path); absolute != metadata {
		damages, err = storage.Verify(disk.OSFS{}, path)
	}
	if err != nil {
		return damages, err
	}
	if metadata == "" {
		return append(damages, node.MissingMetadata(disk.OSFS{}, path)...), nil
	}
	more, err := node.VerifyMetadata(disk.OSFS{}, metadata)
	return append(damages, more...), err
}

func printOnlyInJournal(out io.Writer, path string) error {
	for _, r := range storage.InspectJournal(disk.OSFS{}, path).OnlyInJournal() {
		_, err := fmt.Fprintf(out, "%s: offsets %d to %d are only in the journal, until the broker writes them or starts again\n", r.Segment, r.First, r.Last)
		if err != nil {
			return err
		}
	}
	return nil
}

func printDamages(out io.Writer, path string, there *logSummary, damages []disk.Damage) error {
	if len(damages) == 0 {
		_, err := fmt.Fprintf(out, "%s: %s: no damage\n", path, there)
		return err
	}
	for _, d := range damages {
		note := ""
		if d.Tail {
			note = " (may be an unfinished write at the end of the log)"
		}
		if _, err := fmt.Fprintf(out, "%s%s\n", d, note); err != nil {
			return err
		}
	}
	return nil
}

func newDamageJSON(d disk.Damage) damageJSON {
	shown := damageJSON{File: d.File, Position: d.Position, What: d.What, Tail: d.Tail}
	if d.Offset != wire.NoOffset {
		offset := int64(d.Offset)
		shown.Offset = &offset
	}
	return shown
}
