package main

import (
	"context"
	"errors"
	"time"

	"github.com/IBM/sarama"

	"github.com/troupe-mq/troupe/bench/clients/gomod/driver"
)

// member is the client's membership in a group, from Join to Leave. Sarama passes messages to ConsumeClaim, which passes them on
// to Poll or Transact.
type member struct {
	name     string // name of the group
	group    sarama.ConsumerGroup
	messages chan claimed
	stop     context.CancelFunc
	done     chan struct{}
	failed   chan error
}

// claimed is a message with the session in which it can be committed.
type claimed struct {
	session sarama.ConsumerGroupSession
	message *sarama.ConsumerMessage
}

func (c *client) Join(r driver.Request) error {
	cfg := config()
	cfg.Consumer.Offsets.Initial = sarama.OffsetOldest
	cfg.Consumer.Offsets.AutoCommit.Enable = false
	cfg.Consumer.Group.Session.Timeout = driver.SessionTimeout
	cfg.Consumer.Group.Heartbeat.Interval = driver.HeartbeatInterval
	cfg.Consumer.Group.InstanceId = r.Instance
	cfg.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{map[string]sarama.BalanceStrategy{
		"range":      sarama.NewBalanceStrategyRange(),
		"roundrobin": sarama.NewBalanceStrategyRoundRobin(),
		"sticky":     sarama.NewBalanceStrategySticky(),
	}[r.Assignor]}
	group, err := sarama.NewConsumerGroup(c.bootstrap, r.Group, cfg)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	m := &member{name: r.Group, group: group, messages: make(chan claimed), stop: stop, done: make(chan struct{}), failed: make(chan error, 1)}
	c.member = m
	go func() {
		defer close(m.done)
		for ctx.Err() == nil { // each call of Consume ends at the next rebalance
			err := group.Consume(ctx, []string{r.Topic}, m)
			if errors.Is(err, sarama.ErrFencedInstancedId) {
				m.failed <- err
				return
			}
			if err != nil { // for example because a broker has failed; the next session uses another broker
				select {
				case <-ctx.Done():
				case <-time.After(driver.HeartbeatInterval):
				}
			}
		}
	}()
	return nil
}

func (m *member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (m *member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case message, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			select {
			case m.messages <- claimed{session, message}:
			case <-session.Context().Done():
				return nil
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

func (c *client) Poll(r driver.Request) ([]driver.Record, error) {
	var records []driver.Record
	sessions := map[sarama.ConsumerGroupSession]bool{}
	err := c.member.take(r, func(got claimed) {
		records = append(records, fromMessage(got.message))
		got.session.MarkMessage(got.message, "")
		sessions[got.session] = true
	})
	for s := range sessions {
		s.Commit()
	}
	return records, err
}

// take calls use with up to r.Count messages. It returns after r.Millis milliseconds at the latest.
func (m *member) take(r driver.Request, use func(claimed)) error {
	over := time.After(time.Duration(r.Millis) * time.Millisecond)
	for n := 0; n < r.Count; n++ {
		select {
		case got := <-m.messages:
			use(got)
		case err := <-m.failed:
			return err
		case <-over:
			return nil
		}
	}
	return nil
}

func (c *client) Leave() error {
	c.member.stop()
	<-c.member.done
	return c.member.group.Close()
}
