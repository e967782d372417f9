package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// resetPlan selects partitions and their new offsets.
type resetPlan struct {
	of       groupKind
	selected []topicSelection
	all      bool                 // whether all topics with committed offsets are selected
	offsets  []client.GroupOffset // offsets from a file, which also selects their partitions

	target    string // name of the flag, such as --to-earliest
	timestamp int64  // time of --to-datetime or --by-duration, in milliseconds since 1970
	offset    int64  // --to-offset
	shift     int64  // --shift-by
}

// instant returns the time of --to-datetime or --by-duration in UTC, and "" for other targets.
func (p *resetPlan) instant() string {
	if p.target != "--to-datetime" && p.target != "--by-duration" {
		return ""
	}
	return time.UnixMilli(p.timestamp).UTC().Format(time.RFC3339Nano)
}

// compute returns the new offsets, and warnings for the user.
func (p *resetPlan) compute(ctx context.Context, c *client.Client, group string) (resets []resetJSON, warnings []string, err error) {
	fetched, err := p.of.fetch(ctx, c, group)
	if err != nil {
		return nil, nil, err
	}
	committed := make(map[client.PartitionName]int64)
	for _, o := range fetched {
		committed[client.PartitionName{Topic: o.Topic, Partition: o.Partition}] = int64(o.Offset)
	}
	names, wanted, err := p.partitions(ctx, c, committed)
	if err != nil {
		return nil, nil, err
	}
	if len(names) == 0 {
		return nil, nil, fmt.Errorf("group %s has no %ss to reset; name topics with --topic", group, p.of.offset)
	}
	found, err := p.ask(ctx, c, names)
	if err != nil {
		return nil, nil, err
	}
	for i, name := range names {
		old, known := committed[name]
		if !known {
			old = unknownOffset
		}
		offset, warning, err := p.choose(name, found[i], old, wanted[name])
		if err != nil {
			return nil, nil, err
		}
		resets = append(resets, resetJSON{Group: group, Topic: name.Topic, Partition: name.Partition, OldOffset: old, NewOffset: offset})
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return resets, warnings, nil
}

// partitions returns the selected partitions, sorted, and the offsets from the file.
func (p *resetPlan) partitions(ctx context.Context, c *client.Client, committed map[client.PartitionName]int64,
) (names []client.PartitionName, wanted map[client.PartitionName]int64, err error) {
	wanted = make(map[client.PartitionName]int64)
	for _, o := range p.offsets {
		wanted[client.PartitionName{Topic: o.Topic, Partition: o.Partition}] = int64(o.Offset)
	}
	found := make(map[client.PartitionName]bool)
	if p.all {
		for name := range committed {
			found[name] = true
		}
	}
	for name := range wanted {
		found[name] = true
	}
	for _, s := range p.selected {
		there, err := s.partitions(ctx, c)
		if err != nil {
			return nil, nil, err
		}
		for _, name := range there {
			found[name] = true
		}
	}
	for name := range found {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b client.PartitionName) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return names, wanted, nil
}

// logOffsets are the log start offset and the last stable offset of a partition. For --to-datetime and --by-duration, they also include the
// offset of the first record at or after the selected time.
type logOffsets struct {
	first, end, atTime wire.Offset // atTime is -1 if there is no such record
}

// ask asks the brokers for the logOffsets of the named partitions, and returns them in the order of names.
func (p *resetPlan) ask(ctx context.Context, c *client.Client, names []client.PartitionName) ([]logOffsets, error) {
	timestamps := []int64{client.Earliest, client.Latest}
	if p.looksUpTime() {
		timestamps = append(timestamps, p.timestamp)
	}
	var queries []client.OffsetQuery
	for _, name := range names {
		for _, timestamp := range timestamps {
			queries = append(queries, client.OffsetQuery{Topic: name.Topic, Partition: name.Partition, Timestamp: timestamp})
		}
	}
	answers, err := c.ListOffsets(ctx, queries...)
	if err != nil {
		return nil, err
	}
	for i, a := range answers {
		if a.Err != nil {
			return nil, fmt.Errorf("%v: %w", partitionRef{queries[i].Topic, queries[i].Partition}, a.Err)
		}
	}
	found := make([]logOffsets, 0, len(names))
	for of := range slices.Chunk(answers, len(timestamps)) {
		o := logOffsets{first: of[0].Offset, end: of[1].Offset, atTime: wire.NoOffset}
		if len(of) > 2 {
			o.atTime = of[2].Offset
		}
		found = append(found, o)
	}
	return found, nil
}

// looksUpTime reports whether the target is a time.
func (p *resetPlan) looksUpTime() bool {
	return p.target == "--to-datetime" || p.target == "--by-duration"
}

// choose returns the new offset of a partition. If the target is before the start or after the end of the log, the new offset is the
// start or the end. The parameter "committed" is the group's committed offset. The parameter "wanted" is the offset in the file of --from-file.
func (p *resetPlan) choose(name client.PartitionName, log logOffsets, committed, wanted int64) (offset int64, warning string, err error) {
	first, end := log.first, log.end
	switch p.target {
	case "--to-earliest":
		return int64(first), "", nil
	case "--to-latest":
		return int64(end), "", nil
	case "--to-current":
		if offset = committed; committed == unknownOffset {
			offset = int64(end)
		}
	case "--to-offset":
		offset = p.offset
	case "--shift-by":
		if committed == unknownOffset {
			return 0, "", fmt.Errorf("%v cannot be shifted: the group has no %s for this partition; "+
				"use another target, such as --to-earliest", partitionRef{name.Topic, name.Partition}, p.of.offset)
		}
		offset = shifted(committed, p.shift)
	case "--from-file":
		offset = wanted
	default:
		if offset = int64(log.atTime); log.atTime == wire.NoOffset { // no record has this timestamp or a later one
			offset = int64(end)
		}
	}
	switch {
	case offset < int64(first):
		warning = fmt.Sprintf("offset %d is before the start of %v: the group continues at %d", offset, partitionRef{name.Topic, name.Partition}, first)
		return int64(first), warning, nil
	case offset > int64(end):
		warning = fmt.Sprintf("offset %d is after the end of %v: the group continues at %d", offset, partitionRef{name.Topic, name.Partition}, end)
		return int64(end), warning, nil
	}
	return offset, "", nil
}

// shifted returns old+by, limited to the range of valid offsets.
func shifted(old, by int64) int64 {
	if sum := old + by; by < 0 || sum >= old {
		return max(sum, 0)
	}
	return int64(^uint64(0) >> 1)
}
