package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// resetPage shows at which offsets a group would continue. Its form sets exactly these offsets.
type resetPage struct {
	frame
	Name    string
	Problem string // why the offsets cannot be set, or ""
	Rows    []resetRow
}

// resetRow is the new offset of a partition.
type resetRow struct {
	Topic     string
	Partition int32
	Old, New  wire.Offset
}

// Value returns the row as the value of a form field.
func (r resetRow) Value() string { return fmt.Sprintf("%s/%d/%d", r.Topic, r.Partition, r.New) }

// Shift returns by how many records the group goes forward. A negative number means that it goes back.
func (r resetRow) Shift() int64 { return int64(r.New - r.Old) }

func groupURL(name string) string { return "/groups/show?" + url.Values{"group": {name}}.Encode() }

// previewReset shows the new offsets, and changes nothing.
func (c *Console) previewReset(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	name := query.Get("group")
	page := resetPage{frame: c.frame(r, "Reset "+name+" · Troupe"), Name: name}
	progress, err := c.progress(r, wire.GroupID(name), c.source.GroupProgress)
	if err == nil && len(progress.Group.Members) > 0 {
		err = wire.Errorf(wire.NonEmptyGroup, "the group has members: stop them first, since they would commit their own offsets again")
	}
	if err == nil {
		page.Rows, err = c.planReset(r, progress, query.Get("topic"), query.Get("to"), strings.TrimSpace(query.Get("value")))
	}
	if err != nil {
		page.Problem = problem(err)
		c.render(w, statusOf(err), "reset.html", page)
		return
	}
	c.render(w, http.StatusOK, "reset.html", page)
}

// planReset returns the new offsets of the partitions of a topic, or of all topics if the topic is "". An offset outside of the log is
// replaced by the start or the end of the log.
func (c *Console) planReset(r *http.Request, g *wire.GroupProgress, topic, to, value string) (rows []resetRow, err error) {
	var number int64
	look := wire.ListOffsets{CurrentEpoch: wire.NoEpoch, Timestamp: wire.LatestTimestamp, Isolation: wire.ReadCommitted}
	switch to {
	case "earliest", "latest":
	case "offset", "shift":
		if number, err = strconv.ParseInt(value, 10, 64); err != nil || to == "offset" && number < 0 {
			return nil, wire.Errorf(wire.InvalidRequest, "%.50q is not a number of records: write a whole number", value)
		}
	case "time":
		at, err := parseTime(value, c.config.Now())
		if err != nil {
			return nil, err
		}
		look.Timestamp, look.Isolation = at.UnixMilli(), wire.ReadUncommitted
	default:
		return nil, wire.Errorf(wire.InvalidRequest, "choose where the group should continue")
	}
	var looks []wire.ListOffsets
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if p.Offset == wire.NoOffset || topic != "" && p.Topic != topic {
			continue
		}
		if p.Err != nil {
			return nil, wire.Errorf(wire.Code(p.Err), "the offsets of %s/%d are unknown: %s", p.Topic, p.Partition, cmp.Or(wire.Sentence(p.Err), p.Err.Error()))
		}
		next := p.LogStart
		switch to {
		case "offset":
			next = wire.Offset(number)
		case "shift":
			next = p.Offset + wire.Offset(min(max(number, -int64(p.Offset)), int64(p.End))) // the limits prevent an overflow
		case "latest", "time":
			found, _ := c.source.View().Topic(p.Topic)
			look.Topic, look.Partition = found.ID, p.Partition
			looks = append(looks, look)
			next = p.End
		}
		rows = append(rows, resetRow{Topic: p.Topic, Partition: p.Partition, Old: p.Offset, New: min(max(next, p.LogStart), p.End)})
	}
	if len(rows) == 0 {
		return nil, wire.Errorf(wire.InvalidRequest, "the group has committed no offsets that can be reset")
	}
	if len(looks) > 0 {
		for i, found := range c.source.Topics().ListOffsetsElsewhere(r.Context(), looks) {
			if found.Err != nil {
				return nil, found.Err
			}
			if found.Offset != wire.NoOffset { // otherwise all records are older, and the group continues at the end
				rows[i].New = found.Offset
			}
		}
	}
	return rows, nil
}

// reset sets the offsets that the preview has shown.
func (c *Console) reset(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	name := r.PostForm.Get("group")
	err := c.commit(r, name, r.PostForm["offset"])
	if err != nil {
		page := resetPage{frame: c.frame(r, "Reset "+name+" · Troupe"), Name: name, Problem: problem(err)}
		c.render(w, statusOf(err), "reset.html", page)
		return
	}
	// The browser goes to the page of the group next. That page shows the cached answer of WatchGroup, which can be two
	// seconds old. This call of GroupProgress replaces the cached answer, so that the page has the new offsets. If
	// GroupProgress fails, the page shows the error.
	_, _ = c.progress(r, wire.GroupID(name), c.source.GroupProgress)
	http.Redirect(w, r, groupURL(name), http.StatusSeeOther)
}

// commit sets the offsets of a group that has no members. If the group has members, the coordinator refuses the commit.
func (c *Console) commit(r *http.Request, group string, offsets []string) error {
	if c.source.View() == nil {
		return errStarting
	}
	q := &wire.CommitOffsets{Group: wire.GroupID(group), Generation: wire.NoGeneration, Modern: true}
	for _, text := range offsets {
		parts := strings.Split(text, "/") // names of topics have no slash
		if len(parts) != 3 {
			return wire.Errorf(wire.InvalidRequest, "%.100q is not an offset of a partition", text)
		}
		partition, partitionErr := strconv.ParseInt(parts[1], 10, 32)
		offset, offsetErr := strconv.ParseInt(parts[2], 10, 64)
		if partitionErr != nil || offsetErr != nil || partition < 0 || offset < 0 {
			return wire.Errorf(wire.InvalidRequest, "%.100q is not an offset of a partition", text)
		}
		q.Offsets = append(q.Offsets, wire.OffsetCommit{Topic: parts[0], Partition: int32(partition), Offset: wire.Offset(offset), LeaderEpoch: wire.NoEpoch})
	}
	if len(q.Offsets) == 0 {
		return wire.Errorf(wire.InvalidRequest, "the form has no offsets")
	}
	reply, err := c.client(r, rights.OffsetCommit).AskGroup(r.Context(), q, c.source.AskGroup)
	if err == nil {
		err = reply.Failure()
	}
	if committed, ok := reply.(*wire.CommittedOffsets); err == nil && ok {
		err = cmp.Or(committed.Errs...)
	}
	if errors.Is(err, wire.UnknownMemberID) {
		return wire.Errorf(wire.NonEmptyGroup, "the group has members again: stop them first")
	}
	return err
}
