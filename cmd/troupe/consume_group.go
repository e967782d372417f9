package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// groupCommitInterval is the time between two commits of written records.
const groupCommitInterval = time.Second

// groupRun is a run of troupe consume as a member of a group. It commits only records that have been written to stdout, so every record is
// written at least once.
type groupRun struct {
	*consumption

	group    string
	instance string
	std      streams
	member   *client.GroupConsumer

	buffered  map[int32]wire.Offset // next offsets after the records in the output buffer
	flushed   map[int32]wire.Offset // next offsets after the records that stdout has accepted
	stops     map[int32]wire.Offset // offsets before which --until ends the partitions
	owned     map[int32]bool
	ctx       context.Context // context for the callbacks
	ending    bool            // the member is leaving the group
	commitErr error           // error of the last commit: other members will read records again
	endErr    error           // with --exit-at-end: why the end of a partition is unknown

	mu         sync.Mutex            // guards the fields below, because the callback of CommitAsync changes them
	committed  map[int32]wire.Offset // committed offsets
	committing bool                  // whether a commit is in progress
	next       time.Time             // earliest time of the next commit
}

// check rejects invalid combinations of flags. hasGroup is true if the command line has --group, even with an empty name.
func (f *consumeFlags) check(hasGroup bool, from start) error {
	switch {
	case f.partition < -1, f.maxMessages < 0:
		return usagef("--partition and --max-messages cannot be negative, except for --partition -1, which means all")
	case hasGroup && f.group == "":
		return usagef("--group is empty: name a group, or leave the flag out")
	case f.group == "" && f.instance != "":
		return usagef("--instance names a member of a group; give --group, too")
	case f.group == "":
		return nil
	case f.partition >= 0:
		return usagef("--partition and --group exclude each other: the group assigns the partitions")
	case from.absolute, from.back > 0:
		return usagef("--offset %s does not work with --group: \"troupe group reset\" sets the offsets of a group", f.start.offset)
	}
	return nil
}

// run consumes until the command has to end, and flushes the output. The member then leaves the group, so that other members
// get its partitions at once. It also leaves if the process that reads stdout has ended.
func (g *groupRun) run(ctx context.Context) error {
	pipe := make(chan os.Signal, 1)
	signal.Notify(pipe, syscall.SIGPIPE) // a write to a closed pipe then returns an error instead of ending the process
	defer signal.Stop(pipe)
	from, _ := g.from.client()
	g.ctx, g.owned, g.pending = ctx, make(map[int32]bool), make(map[int32]wire.Offset)
	g.buffered, g.flushed, g.committed = make(map[int32]wire.Offset), make(map[int32]wire.Offset), make(map[int32]wire.Offset)
	g.stops = make(map[int32]wire.Offset)
	options := []client.GroupOption{
		client.Topics(g.topic), client.From(from), client.ManualCommit(), client.CommitStart(), client.Instance(g.instance),
		client.OnAssigned(g.assigned), client.OnRevoked(g.revoked), client.OnLost(g.lost),
	}
	if g.readUncommitted {
		options = append(options, client.ReadUncommitted())
	}
	member, err := g.client.NewGroupConsumer(g.group, options...)
	if err != nil {
		return err
	}
	g.member = member
	err = g.poll(ctx)
	if flushErr := g.flush(); err == nil || errors.Is(err, context.Canceled) { // after a failed write, Flush returns the same error
		err = cmp.Or(flushErr, err)
	}
	g.ending = true
	closeErr := member.Close() // calls g.revoked()
	if g.commitErr != nil && (err == nil || errors.Is(err, context.Canceled)) {
		return g.commitErr
	}
	return errors.Join(err, closeErr)
}

func (g *groupRun) poll(ctx context.Context) error {
	for {
		wait, cancel := context.WithTimeout(ctx, pollInterval)
		records, err := g.member.Poll(wait)
		cancel()
		switch {
		case err != nil && ctx.Err() != nil:
			return ctx.Err()
		case err != nil && !errors.Is(err, context.DeadlineExceeded):
			return err
		}
		over, err := g.writeAll(ctx, records)
		if !over && err == nil {
			g.passMarkers()
		}
		if err == nil {
			err = g.flush()
		}
		if err != nil {
			return err
		}
		if g.endErr != nil {
			return g.endErr
		}
		if g.exitAtEnd && !over {
			over = g.atEnd()
		}
		if over {
			return nil
		}
		g.commit(g.std.now())
	}
}

// writeAll writes records. It returns true at the limit of --max-messages.
func (g *groupRun) writeAll(ctx context.Context, records []client.Record) (over bool, err error) {
	for i := range records {
		r := &records[i]
		if g.until != nil && r.Offset >= g.stops[r.Partition] {
			_ = g.member.Pause(g.topic, r.Partition) // a pause only saves fetches
			continue
		}
		full, err := g.write(ctx, r)
		if err != nil {
			return false, err
		}
		g.buffered[r.Partition] = r.Offset + 1
		if full {
			return true, nil
		}
	}
	return false, nil
}

// passMarkers lets the next commit include the offsets of transaction markers and aborted records, which Poll does not return. Otherwise
// the group would have a lag although it has read everything. Call passMarkers only after writeAll has written all records from Poll.
func (g *groupRun) passMarkers() {
	for _, position := range g.member.Positions() {
		next, handled := position.Next, max(g.buffered[position.Partition], g.flushed[position.Partition])
		if stop := g.stops[position.Partition]; g.until != nil && next > stop {
			if handled == 0 {
				continue // the group may have begun after the stop, and must not go back
			}
			next = stop
		}
		if next > handled {
			g.buffered[position.Partition] = next
		}
	}
}

// flush flushes the output. Only flushed records count as consumed.
func (g *groupRun) flush() error {
	err := g.out.Flush()
	if err == nil {
		maps.Copy(g.flushed, g.buffered)
	}
	clear(g.buffered)
	return err
}

// commit starts to commit the flushed records, at most once in each groupCommitInterval. After a failed commit, the next commit
// includes its offsets.
func (g *groupRun) commit(now time.Time) {
	offsets := g.uncommitted(nil)
	g.mu.Lock()
	due := len(offsets) > 0 && !g.committing && !now.Before(g.next)
	if due {
		g.committing, g.next = true, now.Add(groupCommitInterval)
	}
	g.mu.Unlock()
	if !due {
		return
	}
	g.member.CommitAsync(func(err error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.committing = false
		if err == nil {
			g.storeCommitted(offsets)
		}
	}, offsets...)
}

// storeCommitted stores committed offsets. The caller holds the mutex.
func (g *groupRun) storeCommitted(offsets []client.GroupOffset) {
	for _, o := range offsets {
		g.committed[o.Partition] = o.Offset
	}
}

// uncommitted returns for each given partition the offset up to which records were written to stdout. It leaves out offsets
// that are committed already. A nil list stands for all partitions.
func (g *groupRun) uncommitted(partitions []client.PartitionName) []client.GroupOffset {
	g.mu.Lock()
	defer g.mu.Unlock()
	var offsets []client.GroupOffset
	for _, number := range slices.Sorted(maps.Keys(g.flushed)) {
		if partitions != nil && !slices.Contains(partitions, client.PartitionName{Topic: g.topic, Partition: number}) {
			continue
		}
		if offset, known := g.committed[number]; !known || offset != g.flushed[number] {
			offsets = append(offsets, client.GroupOffset{Topic: g.topic, Partition: number, Offset: g.flushed[number]})
		}
	}
	return offsets
}

// atEnd reports whether the member has read all records that its partitions had when the group assigned them.
func (g *groupRun) atEnd() bool {
	for _, position := range g.member.Positions() {
		g.reached(position.Partition, position.Next)
	}
	return len(g.owned) > 0 && len(g.pending) == 0
}

func (g *groupRun) assigned(partitions []client.PartitionName) {
	for _, p := range partitions {
		g.owned[p.Partition] = true
	}
	g.reportPartitions("gets", partitions)
	if !g.exitAtEnd {
		return
	}
	for _, p := range partitions {
		ctx, cancel := context.WithTimeout(g.ctx, leaderTimeout)
		end, err := g.offset(ctx, p.Partition, client.Latest)
		if err == nil {
			end, err = g.stopOffset(ctx, p.Partition, end)
		}
		cancel()
		if err != nil {
			g.endErr = fmt.Errorf("find the end of %v: %w", partitionRef{p.Topic, p.Partition}, err)
			return
		}
		g.pending[p.Partition], g.stops[p.Partition] = end, end
	}
}

func (g *groupRun) revoked(partitions []client.PartitionName) {
	if offsets := g.uncommitted(partitions); len(offsets) > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(g.ctx), leaderTimeout)
		err := g.member.CommitSync(ctx, offsets...)
		cancel()
		if err != nil {
			g.reportRereading(err)
		}
	}
	g.drop(partitions)
	if !g.ending {
		g.reportPartitions("hands over", partitions)
	}
}

func (g *groupRun) lost(partitions []client.PartitionName) {
	// This method does not commit, because other members may own the partitions already. If the member is leaving the group and has
	// uncommitted records, the command returns an error.
	if len(g.uncommitted(partitions)) > 0 && g.ending {
		g.reportRereading(fmt.Errorf("group %s has taken %s from this member", g.group, ranges(g.topic, partitions)))
	}
	g.drop(partitions)
	g.reportPartitions("has lost", partitions)
}

// reportRereading reports that other members will read the last records again. If the member is leaving the group, the command returns
// this error.
func (g *groupRun) reportRereading(err error) {
	err = fmt.Errorf("%s; other members will read the last records again", plainWords.Replace(err.Error()))
	if g.ending {
		g.commitErr = err
		return
	}
	_, _ = fmt.Fprintf(g.std.err, "troupe: %v\n", err) // ignore errors of the terminal
}

func (g *groupRun) drop(partitions []client.PartitionName) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range partitions {
		delete(g.owned, p.Partition)
		delete(g.pending, p.Partition)
		delete(g.flushed, p.Partition)
		delete(g.committed, p.Partition)
	}
}

// reportPartitions reports added or removed partitions, and those that the member owns now.
func (g *groupRun) reportPartitions(what string, partitions []client.PartitionName) {
	whole := "nothing"
	if numbers := slices.Sorted(maps.Keys(g.owned)); len(numbers) > 0 {
		var all []client.PartitionName
		for _, number := range numbers {
			all = append(all, client.PartitionName{Topic: g.topic, Partition: number})
		}
		whole = ranges(g.topic, all)
	}
	reportLine(g.std.err, fmt.Sprintf("group %s: this member %s %s, now has %s", printable(g.group), what, ranges(g.topic, partitions), whole))
}

// ranges returns sorted partitions in the form orders/0-3,5.
func ranges(topic string, partitions []client.PartitionName) string {
	var parts []string
	for i := 0; i < len(partitions); {
		last := i
		for last+1 < len(partitions) && partitions[last+1].Partition == partitions[last].Partition+1 {
			last++
		}
		part := strconv.Itoa(int(partitions[i].Partition))
		if last > i {
			part += "-" + strconv.Itoa(int(partitions[last].Partition))
		}
		parts = append(parts, part)
		i = last + 1
	}
	return topic + "/" + strings.Join(parts, ",")
}
