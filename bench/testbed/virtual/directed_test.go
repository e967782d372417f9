//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// The tests in this file cause one fault each, at a place that few seeds hit.

// plain returns the features of a cluster with only the topic of events.
func plain(size int) features {
	return features{Size: size, Disks: 1, FewestReplicas: 3, Latency: time.Millisecond, SyncDelay: time.Millisecond}
}

// lead moves all partitions of a topic to three brokers, and makes the first one their leader.
func (s *scenario) lead(topic string, replicas ...wire.BrokerID) {
	s.Await("place the topic "+topic, func(ctx context.Context) error {
		topics, err := s.admin.DescribeTopics(ctx, topic)
		if err != nil {
			return err
		}
		for _, p := range topics[0].Partitions {
			if fmt.Sprint(p.Leader, p.Replicas) != fmt.Sprint(replicas[0], replicas) {
				_, moveErr := s.admin.Reassign(ctx, client.Reassignment{Topic: topic, Partition: p.Partition, Replicas: replicas})
				_, electErr := s.admin.ElectLeaders(ctx, false)
				err = errors.Join(fmt.Errorf("the partition is %+v", p), moveErr, electErr)
			}
		}
		return err
	})
	s.awaitRecovery()
}

func TestHealthNamesCutLinkBetweenTwoFollowers(t *testing.T) {
	play(t, 1, plain(3), func(s *scenario) {
		s.lead(eventsTopic, 1, 2, 3)
		heal := s.Network.Cut(s.member(2).Host, s.member(3).Host)
		time.Sleep(progressLimit)
		health, err := s.admin.ClusterHealth(within(time.Second))
		if err != nil || health.MayLose != 0 || !strings.Contains(fmt.Sprint(health.Warnings), "broker 2: it has no link to broker 3") {
			s.T.Errorf("health with a cut link = %+v, %v, want no tolerance, and a warning that names the link", health, err)
		}
		heal()
		time.Sleep(progressLimit)
		if health, err = s.admin.ClusterHealth(within(time.Second)); err != nil || health.MayLose != 1 {
			s.T.Errorf("health after the cut = %+v, %v, want that one broker may fail", health, err)
		}
	})
}

func TestClientsGoOnWhileLinkBetweenCoordinatorsAndLeadersIsCut(t *testing.T) {
	f := plain(3)
	f.Transactions, f.Shares, f.NewProtocols = true, true, true
	play(t, 1, f, func(s *scenario) {
		s.lead(eventsTopic, 2, 3, 1)
		s.lead(accountsTopic, 2, 3, 1)
		s.lead("__transaction_state", 3, 2, 1)
		s.lead("__share_group_state", 3, 2, 1)
		defer s.Network.Cut(s.member(2).Host, s.member(3).Host)()
		s.expectProgress("progress", progressLimit+15*time.Second)
	})
}
