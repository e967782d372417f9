//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// verdictLimit is the longest time for which a disk may still count as slow or hung after the cause has ended.
	verdictLimit = 10 * time.Second
	// decidedLimit is the time in which the cluster carries out what it has decided during a fault.
	decidedLimit = 2 * time.Second
)

// expectCalmAfterFault is called when the last fault has just ended.
func (s *scenario) expectCalmAfterFault() {
	if s.T.Failed() {
		return
	}
	time.Sleep(decidedLimit)
	defer s.watchPartitions()()
	time.Sleep(verdictLimit - decidedLimit)
	health, _ := s.admin.ClusterHealth(within(time.Second)) // awaitRecovery demands an answer
	for _, line := range slices.Concat(health.Reasons, health.Warnings) {
		if strings.Contains(line, " is slow") || strings.Contains(line, " hangs") {
			s.T.Errorf("%s calm: %v after the fault, health still says: %s", clock(), verdictLimit, line)
		}
	}
	time.Sleep(verdictLimit)
}

// watchCalm checks, until end is called, that no guard acts: no partition changes, and no disk or link is given up.
func (s *scenario) watchCalm() (end func()) {
	endPartitions := s.watchPartitions()
	endVerdicts := s.watchLog(`msg="disk hangs`, `msg="fencing brokers`, `msg="link is down`)
	return func() {
		endPartitions()
		endVerdicts()
	}
}

// watchLog checks, until end is called, that no broker logs one of some texts.
func (s *scenario) watchLog(texts ...string) (end func()) {
	from := len(s.Log.Lines())
	return func() {
		for _, line := range s.Log.Lines()[from:] {
			if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) }) {
				s.T.Errorf("calm: %s", line)
				return
			}
		}
	}
}

// watchPartitions checks, until end is called, that no partition is upset.
func (s *scenario) watchPartitions() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		before := map[history.Place]client.PartitionInfo{}
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			for place, now := range s.partitions() {
				last, known := before[place]
				if known && now.PartitionEpoch <= last.PartitionEpoch {
					continue // the broker that has answered may have an older image
				}
				if what := upset(last, now); known && what != "" {
					s.T.Errorf("%s calm: %s of %s: from %+v to %+v", clock(), what, place, last, now)
					return
				}
				before[place] = now
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

// partitions returns the partitions of all topics, or none if the brokers do not answer.
func (s *scenario) partitions() map[history.Place]client.PartitionInfo {
	all := map[history.Place]client.PartitionInfo{}
	topics, _ := s.admin.DescribeTopics(within(time.Second))
	for _, t := range topics {
		for _, p := range t.Partitions {
			all[history.Place{Topic: t.Name, Partition: p.Partition}] = p
		}
	}
	return all
}

// upset describes a change of a partition that is an election or an exit from the ISR. It returns "" for the steps of a recovery: a
// replica joins, a partition gets a leader, the preferred leader returns, or the controller moves replicas.
func upset(before, after client.PartitionInfo) string {
	if !slices.Equal(before.Replicas, after.Replicas) || before.Leader < 0 {
		return ""
	}
	for _, id := range before.ISR {
		if !slices.Contains(after.ISR, id) {
			return fmt.Sprintf("broker %d has left the ISR", id)
		}
	}
	if after.Leader != before.Leader && after.Leader != after.Replicas[0] {
		return "there was an election"
	}
	return ""
}
