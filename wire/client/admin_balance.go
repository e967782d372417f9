package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// Balance describes how evenly the brokers are loaded, which replicas move, and what would move next.
type Balance = wire.Balance

// BrokerShare compares what a broker has with its share.
type BrokerShare = wire.BrokerShare

// BrokerLoad is an amount of bytes, replicas and preferred leaders.
type BrokerLoad = wire.BrokerLoad

// BalanceMove is a running or planned move of a replica.
type BalanceMove = wire.BalanceMove

// BalanceBlocker is a reason why moves do not begin or do not advance.
type BalanceBlocker = wire.BalanceBlocker

// Balance returns the shares of the brokers, and the moves with which the cluster repairs and balances itself. If the
// brokers are too old for that, the error wraps ErrUnsupportedVersion.
func (cl *Client) Balance(ctx context.Context) (*Balance, error) {
	reply := new(Balance)
	err := cl.askWithRetries(ctx, wire.KindBalance, &wire.BalanceRequest{}, reply)
	if wire.Code(err) == wire.InvalidRequest { // the request has no arguments, so the broker does not know its kind
		err = errNoPlanner
	}
	if err != nil {
		return nil, fmt.Errorf("ask for the cluster's balance: %w", err)
	}
	return reply, nil
}

var errNoPlanner = wire.Errorf(wire.UnsupportedVersion, "a broker has an older version of Troupe, which does not balance")

// orNoPlanner returns errNoPlanner instead of an error that comes from a broker without the planner. Such a broker
// answers with InvalidRequest, which a newer broker also uses for wrong arguments.
func (cl *Client) orNoPlanner(ctx context.Context, err error) error {
	if wire.Code(err) == wire.InvalidRequest {
		if _, probe := cl.Balance(ctx); errors.Is(probe, ErrUnsupportedVersion) {
			return errNoPlanner
		}
	}
	return err
}

// PreviewRemoval is the dry run of RemoveBroker. The field Next of the result has the moves that the removal would need.
func (cl *Client) PreviewRemoval(ctx context.Context, id int32) (*Balance, error) {
	reply := new(Balance)
	req := &wire.BalanceRequest{Without: []wire.BrokerID{wire.BrokerID(id)}}
	if err := cl.askWithRetries(ctx, wire.KindBalance, req, reply); err != nil {
		return nil, fmt.Errorf("plan the removal of broker %d: %w", id, cl.orNoPlanner(ctx, err))
	}
	return reply, nil
}

// ReleaseTopics lets the cluster balance topics again that a client has pinned, by a reassignment or by creating them
// with an assignment. It returns the names of those topics that were pinned.
func (cl *Client) ReleaseTopics(ctx context.Context, names ...string) ([]string, error) {
	return cl.releaseTopics(ctx, &wire.ReleaseTopics{Topics: names})
}

// ReleaseAllTopics is like ReleaseTopics, for all pinned topics.
func (cl *Client) ReleaseAllTopics(ctx context.Context) ([]string, error) {
	return cl.releaseTopics(ctx, &wire.ReleaseTopics{All: true})
}

func (cl *Client) releaseTopics(ctx context.Context, req *wire.ReleaseTopics) ([]string, error) {
	var reply wire.ReleasedTopics
	if err := cl.askForChange(ctx, wire.KindReleaseTopics, req, &reply); err != nil {
		return nil, fmt.Errorf("release topics: %w", cl.orNoPlanner(ctx, err))
	}
	return reply.Topics, nil
}

// PartitionSizes returns the bytes of each partition: the size of its largest replica. It asks all brokers that are not
// fenced. If some of them do not answer, it returns an error together with the sizes that the others have reported.
func (cl *Client) PartitionSizes(ctx context.Context) (map[PartitionName]int64, error) {
	cluster, err := cl.DescribeCluster(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cl.cfg.RequestTimeout)
	defer cancel()
	replies, errs := make([]wire.DescribeLogDirsReply, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var asking sync.WaitGroup
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		if !b.Standing.Serves() {
			continue
		}
		asking.Go(func() {
			addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
			if _, err := cl.askAddrs(ctx, []string{addr}, wire.KindDescribeLogDirs, &wire.Empty{}, &replies[i]); err != nil {
				errs[i] = fmt.Errorf("ask broker %d for the sizes of its partitions: %w", b.ID, err)
			}
		})
	}
	asking.Wait()
	sizes := make(map[PartitionName]int64)
	for _, reply := range replies {
		for _, dir := range reply.Dirs {
			for _, p := range dir.Partitions {
				name := PartitionName{Topic: p.Topic, Partition: p.Partition}
				sizes[name] = max(sizes[name], p.Bytes)
			}
		}
	}
	return sizes, cmp.Or(errs...)
}
