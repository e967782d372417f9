package main

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// Step 3 of "troupe cluster secure" closes the listeners without authentication. Their clients must move to the new
// listener. Clients that already log in keep their listener, and only need permissions.
func TestClusterSecureMovesOnlyClientsWithoutLogin(t *testing.T) {
	reads := []wire.ResourceUse{{Resource: wire.Resource{Type: wire.ResourceTopic, Name: "orders"}, Operations: wire.OperationsOf(wire.OperationRead)}}
	losing := func(id, user string, closes bool) losingClient {
		return losingClient{client.ConnectedClient{ClientID: id, Caller: wire.Caller{Principal: wire.UserPrincipal(user)}}, closes, reads}
	}
	const move, grant = "must use the new listener", "They keep their listener"
	for _, c := range []struct {
		losing         []losingClient
		wants, unwants []string
	}{
		{[]losingClient{losing("shop", "ANONYMOUS", true)}, []string{move, "acl grant USER read", "Replace USER"}, []string{grant}},
		{[]losingClient{losing("till", "alice", false)}, []string{grant, "acl grant alice read"}, []string{move, "USER by"}},
		{[]losingClient{losing("till", "alice", false), losing("shop", "ANONYMOUS", true)}, []string{move, grant, "acl grant USER read", "acl grant alice read"}, nil},
		{nil, nil, []string{move, grant, "These commands"}},
	} {
		var out strings.Builder
		if err := (&securing{losing: c.losing}).printLosses(&out); err != nil {
			t.Fatal(err)
		}
		for _, want := range c.wants {
			if !strings.Contains(out.String(), want) {
				t.Errorf("advice for %d clients lacks %q:\n%s", len(c.losing), want, out.String())
			}
		}
		for _, unwanted := range c.unwants {
			if strings.Contains(out.String(), unwanted) {
				t.Errorf("advice for %d clients has %q, want it only for clients that it concerns:\n%s", len(c.losing), unwanted, out.String())
			}
		}
	}
}

// openWithoutACL is a broker that allows every operation on the topic "free", because this topic has no ACL.
type openWithoutACL struct{ *nativetest.Broker }

func (b openWithoutACL) CheckAccess(q *wire.CheckAccess) (wire.CheckedAccess, error) {
	checked, err := b.Broker.CheckAccess(q)
	if q.Resource.Name == "free" {
		checked.Explanation.Allowed, checked.Explanation.Reason = true, wire.ByMissingACL
	}
	return checked, err
}

func TestClusterSecureFindsPermissionsThatClientsWithLoginLose(t *testing.T) {
	b := nativetest.New() // like the brokers before step 3, it has no authorizer
	if err := errors.Join(b.CreateACLs(t.Context(), []wire.ACL{{
		Resource: wire.ResourceTopic, Name: "orders", Pattern: wire.PatternLiteral,
		Principal: "User:alice", Host: "192.0.2.1", Operation: wire.OperationRead, Permission: wire.PermissionAllow,
	}})...); err != nil {
		t.Fatal(err)
	}
	c, err := client.New(serveInMemory(t, openWithoutACL{b}))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	uses := func(topic string, operations ...wire.Operation) []wire.ResourceUse {
		return []wire.ResourceUse{{Resource: wire.Resource{Type: wire.ResourceTopic, Name: topic}, Operations: wire.OperationsOf(operations...)}}
	}
	reads := uses("orders", wire.OperationRead)
	connected := func(id, user, host, listener string, needs []wire.ResourceUse) client.ConnectedClient {
		return client.ConnectedClient{ClientID: id, Caller: wire.Caller{Principal: wire.UserPrincipal(user), Host: host, Listener: listener}, Needs: needs}
	}
	var (
		reader    = connected("reader", "alice", "192.0.2.1", "LOGIN", reads)
		writer    = connected("writer", "alice", "192.0.2.1", "LOGIN", uses("orders", wire.OperationRead, wire.OperationWrite))
		elsewhere = connected("other host", "alice", "192.0.2.2", "LOGIN", reads)
		free      = connected("topic without ACL", "alice", "192.0.2.1", "LOGIN", uses("free", wire.OperationRead))
		admin     = connected("first user", "admin", "192.0.2.1", "LOGIN", reads)
		anonymous = connected("no login", "ANONYMOUS", "192.0.2.1", "OPEN", reads)
	)
	stopped := []losingClient{{anonymous, true, reads}}
	limited := []losingClient{stopped[0], {writer, false, uses("orders", wire.OperationWrite)}, {elsewhere, false, reads}, {free, false, free.Needs}}
	for name, one := range map[string]struct {
		authorize, ownUsers bool
		want                []losingClient
	}{
		"step 3 changes no authorizer":       {false, false, stopped},
		"the command creates the super user": {true, false, limited},
		"the command creates no user":        {true, true, append(limited, losingClient{admin, false, reads})},
	} {
		s := &securing{user: "admin", ownUsers: one.ownUsers, brokers: []securedBroker{{plan: config.SecurePlan{Open: []string{"OPEN"}, Authorize: one.authorize}}}}
		err := s.findLosses(t.Context(), c, []client.ConnectedClient{anonymous, reader, writer, elsewhere, free, admin})
		if err != nil || !reflect.DeepEqual(s.losing, one.want) {
			t.Errorf("%s: losing clients = %+v, %v; want %+v", name, s.losing, err, one.want)
		}
	}
}
