package kafka

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// coordinated starts a server. Its backend calls answer in place of the group coordinators. If answer is nil, the
// backend calls sensibleReply.
func coordinated(t *testing.T, answer func(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error)) (*harness, *rawClient, wire.Topic) {
	t.Helper()
	backend, topic := fakeBroker()
	backend.groups.answer = answer
	h := start(t, backend)
	return h, h.dial(t), topic
}

// refusing returns a coordinator that fails every request with err.
func refusing(err error) func(context.Context, wire.GroupRequest) (wire.GroupReply, error) {
	return func(context.Context, wire.GroupRequest) (wire.GroupReply, error) { return nil, err }
}

// askAt sends q in the given version and returns its answer.
func askAt[A kmsg.Response](client *rawClient, q kmsg.Request, version int16) A {
	client.t.Helper()
	q.SetVersion(version)
	return client.ask(q).(A)
}

func wantCode(t testing.TB, what string, got int16, want wire.ErrorCode) {
	t.Helper()
	if wire.ErrorCode(got) != want {
		t.Errorf("%s: error %v, want %v", what, wire.ErrorCode(got), want)
	}
}

// Every API that asks a group coordinator must return the expected error code in all its versions.
func TestCoordinatorErrorIsReturnedInEveryVersion(t *testing.T) {
	for err, want := range map[error]wire.ErrorCode{
		wire.NotCoordinator:            wire.NotCoordinator,
		wire.CoordinatorLoadInProgress: wire.CoordinatorLoadInProgress,
		wire.CoordinatorNotAvailable:   wire.CoordinatorNotAvailable,
		wire.InvalidGroupID:            wire.InvalidGroupID,
		// Clients do not expect the following errors from a coordinator. So the server replaces their codes, as in Kafka.
		wire.Errorf(wire.NotLeaderOrFollower, "moved"):     wire.NotCoordinator,
		wire.Errorf(wire.KafkaStorageError, "disk"):        wire.NotCoordinator,
		wire.Errorf(wire.NotEnoughReplicas, "alone"):       wire.CoordinatorNotAvailable,
		wire.Errorf(wire.RequestTimedOut, "slow"):          wire.CoordinatorNotAvailable,
		fmt.Errorf("ask: %w", context.DeadlineExceeded):    wire.CoordinatorNotAvailable,
		fmt.Errorf("ask: %w", context.Canceled):            wire.NotCoordinator,
		wire.Errorf(wire.UnknownTopicOrPartition, "early"): wire.CoordinatorNotAvailable,
	} {
		t.Run(fmt.Sprint(err), func(t *testing.T) {
			_, client, topic := coordinated(t, refusing(err))
			eachVersion(func(a *api, version int16) {
				q := requestFor(a.key, topic)
				q.SetVersion(version)
				codes := groupCodes(client, q)
				for _, code := range codes {
					wantCode(t, fmt.Sprintf("%s version %d", a.name, version), code, want)
				}
			})
		})
	}
}

// groupCodes sends q and returns the error codes of the answer. The answer must have at least one. If q is not a request for a group
// coordinator, groupCodes sends nothing and returns nil.
func groupCodes(client *rawClient, q kmsg.Request) []int16 {
	client.t.Helper()
	var codes []int16
	switch q.(type) {
	default:
		return nil
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest, *kmsg.LeaveGroupRequest, *kmsg.OffsetCommitRequest,
		*kmsg.OffsetFetchRequest, *kmsg.OffsetDeleteRequest, *kmsg.DescribeGroupsRequest, *kmsg.DeleteGroupsRequest,
		*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ConsumerGroupDescribeRequest:
	}
	switch a := client.ask(q).(type) {
	case *kmsg.JoinGroupResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.SyncGroupResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.HeartbeatResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.LeaveGroupResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.OffsetCommitResponse:
		for _, p := range a.Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
	case *kmsg.OffsetFetchResponse:
		switch version := q.GetVersion(); {
		case version < 2:
			for _, p := range a.Topics[0].Partitions {
				if codes = append(codes, p.ErrorCode); p.Offset != -1 {
					client.t.Errorf("OffsetFetch version %d: offset of a failed partition = %d, want -1", version, p.Offset)
				}
			}
		case version < 8:
			codes = append(codes, a.ErrorCode)
		default:
			for _, g := range a.Groups {
				codes = append(codes, g.ErrorCode)
			}
		}
	case *kmsg.OffsetDeleteResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.DescribeGroupsResponse:
		for _, g := range a.Groups {
			codes = append(codes, g.ErrorCode)
		}
	case *kmsg.DeleteGroupsResponse:
		for _, g := range a.Groups {
			codes = append(codes, g.ErrorCode)
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		codes = append(codes, a.ErrorCode)
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, g := range a.Groups {
			codes = append(codes, g.ErrorCode)
		}
	}
	if len(codes) == 0 {
		client.t.Errorf("response to %T version %d has no error code, want at least one", q, q.GetVersion())
	}
	return codes
}

func TestFindCoordinatorReturnsAddressInEveryVersion(t *testing.T) {
	h, client, _ := coordinated(t, nil)
	for version := int16(0); version <= 6; version++ {
		q := kmsg.NewPtrFindCoordinatorRequest()
		q.CoordinatorKey, q.CoordinatorKeys = "billing", []string{"billing", "other"}
		a := askAt[*kmsg.FindCoordinatorResponse](client, q, version)
		if version < 4 {
			if a.ErrorCode != 0 || a.NodeID != 1 || a.Host != "127.0.0.1" || a.Port != h.backend.view.brokers[0].Port {
				t.Errorf("version %d: response = %+v, want the address of broker 1", version, a)
			}
			continue
		}
		if len(a.Coordinators) != 2 || a.Coordinators[1].Key != "other" || a.Coordinators[1].NodeID != 1 || a.Coordinators[1].ErrorCode != 0 {
			t.Errorf("version %d: response = %+v, want broker 1 for both groups", version, a)
		}
	}
}

func TestFindCoordinatorReturnsErrorWithoutCoordinator(t *testing.T) {
	for name, c := range map[string]struct {
		kind  int8
		tune  func(*fakeBackend)
		want  wire.ErrorCode
		since int16
	}{
		"partition without a leader": {0, func(b *fakeBackend) { b.groups.missing = wire.CoordinatorNotAvailable }, wire.CoordinatorNotAvailable, 0},
		"unknown coordinator":        {0, func(b *fakeBackend) { b.groups.at = 9 }, wire.CoordinatorNotAvailable, 0},
		"fenced coordinator":         {0, func(b *fakeBackend) { b.view.brokers[0].Fenced = true }, wire.CoordinatorNotAvailable, 0},
		"expired deadline":           {0, func(b *fakeBackend) { b.groups.missing = context.DeadlineExceeded }, wire.CoordinatorNotAvailable, 0},
		"share coordinator":          {2, func(*fakeBackend) {}, wire.InvalidRequest, 1}, // in Kafka, only brokers look it up, never clients
		"unknown coordinator type":   {-1, func(*fakeBackend) {}, wire.InvalidRequest, 1},
	} {
		t.Run(name, func(t *testing.T) {
			backend, _ := fakeBroker()
			c.tune(backend)
			client := start(t, backend).dial(t)
			for version := c.since; version <= 6; version++ {
				q := kmsg.NewPtrFindCoordinatorRequest()
				q.CoordinatorType, q.CoordinatorKey, q.CoordinatorKeys = c.kind, "billing", []string{"billing"}
				a := askAt[*kmsg.FindCoordinatorResponse](client, q, version)
				code, node := a.ErrorCode, a.NodeID
				if version >= 4 {
					code, node = a.Coordinators[0].ErrorCode, a.Coordinators[0].NodeID
				}
				wantCode(t, fmt.Sprintf("version %d", version), code, c.want)
				if node != -1 {
					t.Errorf("version %d: coordinator = broker %d, want -1", version, node)
				}
			}
		})
	}
}

func TestListGroupsPassesFiltersToBackend(t *testing.T) {
	h, client, _ := coordinated(t, nil)
	for version := int16(0); version <= 5; version++ {
		q := kmsg.NewPtrListGroupsRequest()
		q.StatesFilter, q.TypesFilter = []string{"stable"}, []string{"Classic"}
		a := askAt[*kmsg.ListGroupsResponse](client, q, version)
		filter := h.backend.lastFilter()
		if (len(filter.States) == 1) != (version >= 4) || (len(filter.Types) == 1) != (version >= 5) {
			t.Errorf("version %d: filter = %+v, want states from version 4 on and types from version 5 on", version, filter)
		}
		g := a.Groups[0]
		if g.Group != "billing" || g.ProtocolType != "consumer" || (g.GroupState == "Stable") != (version >= 4) || (g.GroupType == "classic") != (version >= 5) {
			t.Errorf("version %d: group = %+v, want group billing with protocol type consumer, with its state from version 4 on and its type from version 5 on", version, g)
		}
	}
}

func TestListGroupsReturnsErrorForIncompleteList(t *testing.T) {
	backend, _ := fakeBroker()
	backend.groups.list = wire.GroupList{Err: wire.CoordinatorLoadInProgress, Groups: []wire.ListedGroup{{Group: "loaded"}}}
	client := start(t, backend).dial(t)
	for version := int16(0); version <= 5; version++ {
		a := askAt[*kmsg.ListGroupsResponse](client, kmsg.NewPtrListGroupsRequest(), version)
		wantCode(t, fmt.Sprintf("ListGroups version %d", version), a.ErrorCode, wire.CoordinatorLoadInProgress)
	}
}

func TestDescribeGroupsVersion6ReturnsErrorForMissingGroup(t *testing.T) {
	_, client, _ := coordinated(t, nil)
	for version := int16(0); version <= 6; version++ {
		a := askAt[*kmsg.DescribeGroupsResponse](client, requestFor(15, wire.Topic{}), version)
		known := a.Groups[0]
		if known.ErrorCode != 0 || known.State != "Stable" || known.Protocol != "range" || len(known.Members) != 1 {
			t.Errorf("version %d: classic group = %+v, want it Stable, with protocol range and one member", version, known)
		}
		m := known.Members[0]
		if m.ClientHost != "/10.0.0.1" || string(m.MemberAssignment) != "all" || (textOf(m.InstanceID) == "i-1") != (version >= 4) {
			t.Errorf("version %d: member = %+v, want host /10.0.0.1, assignment \"all\", and the instance id from version 4 on", version, m)
		}
		// DescribeGroups returns the same for a consumer group (KIP-848) as for a missing group.
		for _, g := range a.Groups[1:] {
			want := wire.None
			if version >= 6 {
				want = wire.GroupIDNotFound
			}
			wantCode(t, fmt.Sprintf("version %d of %s", version, g.Group), g.ErrorCode, want)
			if g.State != "Dead" || (g.ErrorMessage != nil) != (version >= 6) || len(g.Members) > 0 {
				t.Errorf("version %d: missing group = %+v, want state Dead, no members, and an error message from version 6 on", version, g)
			}
		}
	}
}
