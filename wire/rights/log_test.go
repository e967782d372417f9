package rights

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
)

// view is a cluster with a single topic.
type view struct {
	wire.View

	access wire.Access
}

func (v *view) Access() wire.Access { return v.access }
func (v *view) Topic(name string) (wire.Topic, bool) {
	return wire.Topic{Name: "orders", ID: wire.TopicID{1}}, name == "orders"
}

func (v *view) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	return wire.Topic{Name: "orders", ID: wire.TopicID{1}}, id == wire.TopicID{1}
}

// permitted returns a cluster in which alice may carry out the operations on all topics whose names begin with ord.
func permitted(operations ...wire.Operation) *view {
	var acls []wire.ACL
	for _, o := range operations {
		acls = append(acls, wire.ACL{
			Resource: wire.ResourceTopic, Name: "ord", Pattern: wire.PatternPrefixed, Principal: "User:alice", Host: "*", Operation: o, Permission: wire.PermissionAllow,
		})
	}
	return &view{access: &access.Policy{Rules: new(access.Rules).With(acls...)}}
}

var alice = &wire.Caller{Principal: "User:alice", Host: "10.0.0.1", Listener: "OUTSIDE"}

func began(minute, second int) time.Time { return time.Unix(int64(60*minute+second), 0) }

// linesOf calls run with a new log, and returns the lines that were written to this log, without their times.
func linesOf(t *testing.T, run func(l *Log)) (lines []map[string]any) {
	t.Helper()
	var out bytes.Buffer
	l := NewLog(slog.New(slog.NewJSONHandler(&out, nil)))
	run(l)
	done, cancel := context.WithCancel(t.Context())
	cancel()
	l.Run(done)
	for decoder := json.NewDecoder(&out); decoder.More(); {
		line := map[string]any{}
		if err := decoder.Decode(&line); err != nil {
			t.Fatal(err)
		}
		delete(line, "time")
		lines = append(lines, line)
	}
	return lines
}

func TestAuditLogHasRefusalsAndChanges(t *testing.T) {
	v := permitted(wire.OperationDelete)
	lines := linesOf(t, func(l *Log) {
		for _, action := range []*Action{Fetch, DeleteTopics, Metadata} {
			c := Client{View: v, Caller: alice, Action: action, Log: l}
			err := c.CheckTopic("orders")
			if refused := errors.Is(err, wire.TopicAuthorizationFailed); refused != (action == Fetch) {
				t.Errorf("%s of a client that may delete = %v, want an error only for Fetch", action.Name, err)
			}
		}
	})
	line := func(message, operation, api, rule string) map[string]any {
		return map[string]any{
			"level": "INFO", "msg": message, "principal": "User:alice", "host": "10.0.0.1", "listener": "OUTSIDE",
			"operation": operation, "resource": "topic orders", "api": api, "rule": rule,
		}
	}
	want := []map[string]any{
		line("access refused", "Read", "Fetch", "default"),
		line("access allowed", "Delete", "DeleteTopics", "allow User:alice Delete on topic ord*"),
	}
	if !reflect.DeepEqual(lines, want) {
		t.Errorf("audit log = %v, want %v", lines, want)
	}
}

func TestAuditLogHasOnlyChangesAndRefusalsWithoutAuthorizer(t *testing.T) {
	anonymous := &wire.Caller{Principal: wire.Anonymous, Host: "10.0.0.1", Listener: "PLAINTEXT"}
	lines := linesOf(t, func(l *Log) {
		client := func(a *Action) Client { return Client{View: &view{}, Caller: anonymous, Action: a, Log: l} }
		err := errors.Join(client(Produce).CheckTopic("orders"), client(Metadata).CheckTopic("orders"), client(DeleteTopics).CheckTopic("orders"),
			client(DeleteRecords).CheckTopicID(wire.TopicID{1}), client(CreateACLs).CheckCluster())
		if err != nil {
			t.Errorf("checks without an authorizer = %v, want no error", err)
		}
		client(Fetch).Refused(wire.Resource{Type: wire.ResourceTopic, Name: "orders"})
	})
	var got []string
	for _, line := range lines {
		got = append(got, fmt.Sprint(line["msg"], ", ", line["principal"], ", ", line["api"], ", ", line["resource"], ", ", line["rule"]))
	}
	want := []string{
		"access allowed, User:ANONYMOUS, DeleteTopics, topic orders, no authorizer",
		"access allowed, User:ANONYMOUS, DeleteRecords, topic orders, no authorizer",
		"access allowed, User:ANONYMOUS, CreateAcls, cluster, no authorizer",
		"access refused, User:ANONYMOUS, Fetch, topic orders, no authorizer",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("audit log = %q, want %q", got, want)
	}
}

func TestAuditLogNamesClusterACLThatAllowsTopicCreation(t *testing.T) {
	creates := wire.ACL{
		Resource: wire.ResourceCluster, Name: wire.ClusterResource.Name, Pattern: wire.PatternLiteral,
		Principal: "User:alice", Host: "*", Operation: wire.OperationCreate, Permission: wire.PermissionAllow,
	}
	v := &view{access: &access.Policy{Rules: new(access.Rules).With(creates)}}
	lines := linesOf(t, func(l *Log) {
		if err := (Client{View: v, Caller: alice, Action: CreateTopics, Log: l}).CheckTopic("new"); err != nil {
			t.Error(err)
		}
	})
	if want := creates.String(); len(lines) != 1 || lines[0]["rule"] != want {
		t.Errorf("audit log = %v, want a line with the rule %q", lines, want)
	}
}

func TestAuditLogHasUseOfTopicOncePerMinute(t *testing.T) {
	v := permitted(wire.OperationRead, wire.OperationWrite)
	lines := linesOf(t, func(l *Log) {
		one, other := new(Used), new(Used) // each of two connections has its own Used; a third client has none
		for _, at := range []time.Time{began(7, 10), began(7, 20), began(7, 59), began(8, 0), began(8, 30)} {
			for _, used := range []*Used{one, other, nil} {
				for _, action := range []*Action{Fetch, Produce} {
					if err := (Client{View: v, Caller: alice, Action: action, Now: at, Used: used, Log: l}).CheckTopic("orders"); err != nil {
						t.Error(err)
					}
				}
			}
		}
	})
	var uses []any
	for _, line := range lines {
		uses = append(uses, line["api"])
	}
	if want := []any{"Fetch", "Produce", "Fetch", "Produce"}; !reflect.DeepEqual(uses, want) {
		t.Errorf("uses in two minutes in the audit log = %v, want %v", uses, want)
	}
}

// linesOf writes the lines only after all refusals. So too many lines wait, as they do when the disk is slow.
func TestSlowAuditLogSkipsLinesAndReportsTheirNumber(t *testing.T) {
	v := permitted()
	lines := linesOf(t, func(l *Log) {
		for i := range maxLines + 3 {
			_ = Client{View: v, Caller: alice, Action: Fetch, Log: l}.CheckTopic(fmt.Sprint(i))
		}
	})
	if len(lines) != 1+maxLines || lines[0]["missing"] != 3.0 {
		t.Errorf("lines after %d refusals = %d, the first one %v; want %d, and 3 missing", maxLines+3, len(lines), lines[0], 1+maxLines)
	}
}

func TestClientWithoutLogIsChecked(t *testing.T) {
	if err := (Client{View: permitted(), Caller: alice, Action: Produce}).CheckTopic("orders"); !errors.Is(err, wire.TopicAuthorizationFailed) {
		t.Errorf("check without a log = %v, want TOPIC_AUTHORIZATION_FAILED", err)
	}
}

func TestTopicCheckFailsForRequestsThatNameNoTopics(t *testing.T) {
	v := permitted(wire.OperationAll)
	if err := (Client{View: v, Caller: alice, Action: Free}).CheckTopic("orders"); err == nil {
		t.Error("CheckTopic with the action Free = nil, want an error, because requests with this action name no topics")
	}
}
