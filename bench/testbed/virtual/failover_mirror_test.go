//go:build synctests

package virtual_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// This file has what the operator of a pair does with "troupe mirror".

const mirrorName = "other"

func (p *pair) createMirror(reverse bool) {
	p.standby.note("%s follows %s", p.standby, p.primary)
	mirror := wire.MirrorConfig{Name: mirrorName, Source: virtual.Addresses(p.primary.members), Reverse: reverse}
	p.Await("create the mirror", func(ctx context.Context) error {
		_, err := p.standby.admin.CreateMirror(ctx, client.NewMirror{MirrorConfig: mirror})
		return err
	})
}

func (p *pair) change(change client.MirrorChange) {
	p.standby.note("mirror %s %v %v in %s", change.Action, change.Topics, change.Partitions, p.standby)
	change.Name = mirrorName
	p.Await("change the mirror", func(ctx context.Context) error { return p.standby.admin.ChangeMirror(ctx, change) })
}

// awaitStatus waits until the status of the mirror meets a condition.
func (p *pair) awaitStatus(what string, groups bool, condition func(*client.MirrorStatus) error) {
	p.T.Helper()
	p.Await(what, func(ctx context.Context) error {
		mirrors, err := p.standby.admin.DescribeMirrors(ctx, client.MirrorQuery{Name: mirrorName, Groups: groups})
		if err != nil {
			return err
		}
		return condition(&mirrors[0])
	})
}

// promote promotes some topics, or all.
func (p *pair) promote(action wire.MirrorAction, topics ...string) {
	p.change(client.MirrorChange{Action: action, Topics: topics})
	if action == wire.MirrorPromote {
		p.stumble()
	}
	p.awaitStatus("the promotion ends", false, func(m *client.MirrorStatus) error {
		if len(topics) == 0 && !m.Finished {
			return errors.Join(fmt.Errorf("it waits: %s %q", m.Waiting, m.Problems), p.followAdvice(m))
		}
		return nil
	})
	p.standby.operateRegistry("take-over")
}

// awaitCopy follows the advice of the status until that shows neither lag nor problems. The standby must then equal the primary.
func (p *pair) awaitCopy() {
	p.T.Helper()
	p.stumble()
	logs := p.primary.logs()
	p.awaitStatus("the standby catches up", true, func(m *client.MirrorStatus) error {
		return cmp.Or(p.followAdvice(m), caughtUp(m, logs))
	})
	p.standby.expect("records that only the standby had, and that no status has named", p.primary.acknowledged.contain(p.standby.kept()))
	p.standby.ledger = p.primary.clone()
	p.standby.check("after the copy")
	if p.T.Failed() {
		p.T.FailNow()
	}
}

func caughtUp(m *client.MirrorStatus, source map[history.Place]span) error {
	if len(m.Problems) > 0 || len(m.Mirrored) <= len(siteTopics) {
		return fmt.Errorf("%d topics are mirrored, with the problems %q", len(m.Mirrored), m.Problems)
	}
	for _, t := range m.Mirrored {
		for number, partition := range t.Partitions {
			place := history.Place{Topic: t.Name, Partition: int32(number)}
			if lag, known := partition.Lag(); !known || lag > 0 || partition.FirstCopy || partition.Problem != "" || int64(partition.End) < source[place].end {
				return fmt.Errorf("%s is %+v, and the source has %v", place, partition, source[place])
			}
		}
	}
	for _, g := range m.Offsets {
		if g.Pending > 0 || g.Problem != "" {
			return fmt.Errorf("the offsets are %+v", g)
		}
	}
	return nil
}

// followAdvice saves the named records of each stopped partition, and restarts it. It returns the causes of the stops.
func (p *pair) followAdvice(m *client.MirrorStatus) (stops error) {
	for _, t := range m.Mirrored {
		for number, partition := range t.Partitions {
			if !partition.Restartable {
				continue
			}
			place, saved := history.Place{Topic: t.Name, Partition: int32(number)}, offsetsToSave(partition.Problem)
			stop := fmt.Errorf("%s has stopped: %s", place, partition.Problem)
			p.standby.note("%v", stop)
			here := p.standby.acknowledged.without(func(at position, _ record) bool { return at.Place != place })
			if t.Name == eventsTopic && p.primary.acknowledged.contain(here) == nil {
				p.standby.expect("a partition that is equal in both clusters", stop)
			}
			for at := range here {
				p.standby.saved[at] = p.standby.saved[at] || saved.has(at.offset)
			}
			p.change(client.MirrorChange{Action: wire.MirrorRestart, Topics: []string{t.Name}, Partitions: []int32{place.Partition}})
			stops = errors.Join(stops, stop)
		}
	}
	return stops
}

var namedOffsets = regexp.MustCompile(`offsets \d+ to \d+`)

// offsetsToSave returns the offsets that the text of a stop tells the operator to save.
func offsetsToSave(problem string) (s span) {
	if _, err := fmt.Sscanf(namedOffsets.FindString(problem), "offsets %d to %d", &s.start, &s.end); err == nil {
		return span{s.start, s.end + 1}
	}
	return span{}
}
