package console

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// fakeSecurity implements Security with the rules of real brokers.
type fakeSecurity struct {
	*nativetest.Broker

	clients wire.ConnectedClients
}

func newFakeSecurity() *fakeSecurity { return &fakeSecurity{Broker: nativetest.New()} }

func (f *fakeSecurity) ConnectedClients(context.Context) *wire.ConnectedClients { return &f.clients }

// created caches the credentials of each user for add, since creating credentials is slow.
var created = make(map[string][]wire.MechanismCredential)

// add creates a user whose password is the same as the name.
func (f *fakeSecurity) add(t *testing.T, user string) {
	t.Helper()
	if created[user] == nil {
		credentials, err := sasl.NewCredentials(wire.NewSecret(user))
		if err != nil {
			t.Fatal(err)
		}
		created[user] = credentials
	}
	if err := f.AlterCredentials(t.Context(), []wire.AlterCredentials{{User: user, Set: created[user]}})[0]; err != nil {
		t.Fatal(err)
	}
}

// texts returns all users, ACLs and quotas of the cluster in one text.
func (f *fakeSecurity) texts(t *testing.T) string {
	t.Helper()
	all := f.Users()
	acls, err := f.DescribeACLs(wire.EveryACL)
	if err != nil {
		t.Fatal(err)
	}
	for _, acl := range acls {
		all = append(all, acl.String())
	}
	for _, entry := range f.DescribeQuotas(wire.QuotaFilter{}) {
		for _, v := range entry.Values {
			all = append(all, entry.Entity.String()+" "+string(v.Key)+"="+decimalOf(v.Value))
		}
	}
	return strings.Join(all, "; ")
}

func allow(user string, t wire.ResourceType, name string, o wire.Operation) wire.ACL {
	acl, _ := wire.ParsePattern(t, name)
	acl.Principal, acl.Host, acl.Operation, acl.Permission = wire.UserPrincipal(user), "*", o, wire.PermissionAllow
	return acl
}

func (f *fakeSecurity) grant(t *testing.T, acls ...wire.ACL) {
	t.Helper()
	for _, err := range f.CreateACLs(t.Context(), acls) {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestAccessPagesSayWhatUsersMayDo(t *testing.T) {
	broker := newFakeBroker()
	security := broker.security
	security.add(t, "alice")
	denied := allow("alice", wire.ResourceTopic, "orders", wire.OperationDelete)
	denied.Permission, denied.Host = wire.PermissionDeny, "10.0.0.5"
	security.grant(t, denied, allow("*", wire.ResourceTopic, "*", wire.OperationDescribe), allow("<b>", wire.ResourceCluster, "", wire.OperationAlter),
		allow("alice", wire.ResourceTopic, "orders-*", wire.OperationRead), allow("alice", wire.ResourceTopic, "orders-*", wire.OperationWrite))
	security.AlterQuotas(t.Context(), []wire.AlterQuotas{{
		Entity: wire.QuotaEntity{{Type: wire.QuotaClientID, Default: true}, {Type: wire.QuotaUser, Name: "alice"}},
		Set:    []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 3 << 19}},
	}}, false)
	security.clients = wire.ConnectedClients{
		Clients: []wire.ConnectedClient{{
			ClientID: "<i>", Caller: wire.Caller{Principal: "User:alice", Host: "10.0.0.7"}, Since: time.Now().Add(-time.Hour), Brokers: []wire.BrokerID{1, 2},
			Needs: []wire.ResourceUse{{Resource: wire.Resource{Type: wire.ResourceTopic, Name: "orders"}, Operations: wire.OperationsOf(wire.OperationRead)}},
		}},
		Missing: []wire.MissingReport{{Broker: 3, Reason: "it is fenced"}},
	}
	address := serve(t, broker)
	for path, wants := range map[string][]string{
		"/access": {
			"This cluster is open.", "<code>127.0.0.1:9092</code>", "<code>troupe cluster secure</code>", "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512",
			`<span class="good">may</span> read and write to topics that begin with <code>orders-</code>`,
			`<span class="bad">may not</span> delete the topic <code>orders</code> from <code>10.0.0.5</code>`,
			`everybody</a>`, "see all topics", "&lt;b&gt;</a>", "change the cluster, its users and permissions",
		},
		"/access?filter=LIC": {"1 of 3"},
		"/access?user=alice&right=read+topic&resource=orders-eu": {
			"<strong>Yes.</strong> alice may read the topic <code>orders-eu</code>.", "no authorizer", "ACL: allow User:alice Read on topic orders-*",
		},
		"/access?user=User:alice&right=delete+topic&resource=orders&host=10.0.0.5": {"<strong>No.</strong> alice may not delete the topic <code>orders</code> from", "ACL: deny User:alice"},
		"/access?user=bob&right=alter+cluster":                                     {"<strong>No.</strong> bob may not change the cluster", "no ACL allows it"},
		"/access?user=alice&right=read+topic&resource=ord*":                        {"Write a whole name, without a star."},
		"/access?user=alice&right=read+topic":                                      {"The name of the topic is missing"},
		"/access?user=alice&right=<s>":                                             {"There is no permission"},
		"/access?user=*&right=read+topic&resource=orders":                          {"stands for all users; name one"},
		"/access/user?name=alice":                                                  {"write to topics that begin with", `everybody</a> <span class="good">may</span> see all topics`, "Delete this user"},
		"/access/user?name=bob":                                                    {"no password", "Give this user a password"},
		"/access/limits":                                                           {"user alice, every other client id <span class=\"good\">may</span> produce 1.5 MiB per second"},
		"/access/clients":                                                          {"read topic orders", "&lt;i&gt;", "10.0.0.7", "60\u00a0min", "1, 2", "The clients of broker 3 are missing: it is fenced."},
		"/access/clients?filter=nobody":                                            {"No client matches “nobody”."},
	} {
		status, _, body := get(t, request(t, http.MethodGet, "http://"+address+strings.ReplaceAll(strings.ReplaceAll(path, "<", "%3C"), ">", "%3E")))
		for _, want := range wants {
			if status != http.StatusOK || !strings.Contains(body, want) {
				t.Errorf("%s = %d, want 200 with %q in\n%s", path, status, want, body)
			}
		}
		if strings.Contains(body, "<b>") || strings.Contains(body, "<i>") || strings.Contains(body, "<s>") {
			t.Errorf("%s has an HTML element from the name of a user or client, want the name escaped:\n%s", path, body)
		}
	}
}

func TestFormsChangeUsersPermissionsAndLimits(t *testing.T) {
	broker := newFakeBroker()
	security, b := broker.security, newBrowser(t)
	address := "http://" + serve(t, broker)
	read := allow("alice", wire.ResourceTopic, "orders-*", wire.OperationRead)
	form, err := permission{ACL: read}.Form()
	if err != nil {
		t.Fatal(err)
	}
	both := func(name, password, repeated string) url.Values {
		return url.Values{"name": {name}, "password": {password}, "repeated": {repeated}}
	}
	const secret = "Sesame-9"
	for _, c := range []struct {
		path string
		form url.Values
		next string // page after the change, or a part of the error message
		want string // users, ACLs and limits afterwards
	}{
		{"/access", both("alice", secret, "Sesame-8"), "The two passwords differ", ""},
		{"/access", both("alice", "", ""), "The password is empty", ""},
		{"/access", both("*", secret, secret), "stands for all users", ""},
		{"/access", both(" alice", secret, secret), "cannot begin or end with a space", ""},
		{"/access", both("User:alice", secret, secret), "/access/user?name=alice", "alice"},
		{"/access", both("alice", secret, secret), "The user alice exists", "alice"},
		{"/access/password", both("bob", secret, secret), "There is no such user", "alice"},
		{"/access/password", both("alice", secret, secret), "/access/user?name=alice", "alice"},
		{"/access/grant", url.Values{"name": {"alice"}, "right": {"read topic"}, "resource": {" orders-* "}}, "/access/user?name=alice", "alice; " + read.String()},
		{"/access/grant", url.Values{"name": {"alice"}, "right": {"read topic"}, "resource": {""}}, "The name of the topic is missing", "alice; " + read.String()},
		{"/access/grant", url.Values{"name": {"alice"}, "right": {"read"}}, "There is no permission", "alice; " + read.String()},
		{
			"/access/grant",
			url.Values{"name": {"*"}, "right": {"create cluster"}, "host": {"::ffff:10.0.0.5"}, "deny": {"1"}},
			"/access/user?name=%2A",
			"alice; " + read.String() + "; deny User:* Create on cluster from 10.0.0.5",
		},
		{"/access/revoke", url.Values{"name": {"alice"}, "acl": {form}}, "/access/user?name=alice", "alice; deny User:* Create on cluster from 10.0.0.5"},
		{"/access/revoke", url.Values{"name": {"*"}, "acl": {"x"}}, "The form names no permission", "alice; deny User:* Create on cluster from 10.0.0.5"},
		{"/access/limits", url.Values{"user": {"alice"}, "key": {"producer_byte_rate"}, "value": {"0.5"}}, "/access/limits", "alice; deny User:* Create on cluster from 10.0.0.5; user alice producer_byte_rate=524288"},
		{"/access/limits", url.Values{"user": {"alice"}, "key": {"producer_byte_rate"}, "value": {"512 KB/s"}}, "/access/limits", "alice; deny User:* Create on cluster from 10.0.0.5; user alice producer_byte_rate=524288"},
		{"/access/limits", url.Values{"user": {"alice"}, "key": {"producer_byte_rate"}, "value": {"fast"}}, "is not a number of MiB per second", "alice; deny User:* Create on cluster from 10.0.0.5; user alice producer_byte_rate=524288"},
		{"/access/limits", url.Values{"key": {"producer_byte_rate"}, "value": {"1"}}, "Name the clients", "alice; deny User:* Create on cluster from 10.0.0.5; user alice producer_byte_rate=524288"},
		{"/access/limits", url.Values{"user": {"alice"}, "key": {"producer_byte_rate"}, "remove": {"1"}}, "/access/limits", "alice; deny User:* Create on cluster from 10.0.0.5"},
		{"/access/grant", url.Values{"name": {"alice"}, "right": {"read topic"}, "resource": {"x"}}, "/access/user?name=alice", "alice; allow User:alice Read on topic x; deny User:* Create on cluster from 10.0.0.5"},
		{"/access/delete", url.Values{"name": {"alice"}, "acls": {"1"}, "sure": {"1"}}, "/access", "deny User:* Create on cluster from 10.0.0.5"},
		{"/access/delete", url.Values{"name": {"alice"}}, "There is no such user", "deny User:* Create on cluster from 10.0.0.5"},
	} {
		status, path, body := b.do(http.MethodPost, address+c.path, c.form)
		refused := !strings.HasPrefix(c.next, "/")
		if refused && (status != http.StatusBadRequest || !strings.Contains(body, c.next)) || !refused && (status != http.StatusOK || path != c.next) {
			t.Errorf("POST %s with %v = %d at %s, want the page or the error %q:\n%s", c.path, c.form, status, path, c.next, body)
		}
		if got := security.texts(t); got != c.want {
			t.Errorf("users, ACLs and limits after POST %s with %v = %q, want %q", c.path, c.form, got, c.want)
		}
		if strings.Contains(path+body, secret) {
			t.Errorf("POST %s shows the password:\n%s", c.path, body)
		}
	}
}

// accessBed starts a console with an authorizer. Its forms can create and delete users. The user admin may do everything, and the user
// viewer may describe the cluster.
func accessBed(t *testing.T, change func(*Config)) *secured {
	t.Helper()
	s := newSecured(t, false, change)
	s.view.credentials = nil // so that the view returns the users of s.broker.security
	for _, user := range []string{"admin", "viewer"} {
		s.broker.security.add(t, user)
	}
	s.broker.security.Authorize("User:admin")
	return s
}

func TestLastAdministratorIsDeletedOnlyAfterConfirmation(t *testing.T) {
	s, b := accessBed(t, nil), newBrowser(t)
	b.logIn(s, "admin", "admin", "/")
	form := url.Values{"name": {"admin"}}
	status, _, body := b.do(http.MethodPost, s.url+"/access/delete", form)
	if status != http.StatusBadRequest || !strings.Contains(body, "no user with a password could change users and permissions") ||
		!strings.Contains(body, `name="sure"`) || !strings.Contains(body, `name="name" value="admin"`) {
		t.Errorf("deletion of the last administrator = %d, want 400 with a form that confirms the deletion:\n%s", status, body)
	}
	if got := s.broker.security.Users(); len(got) != 2 {
		t.Errorf("users before the confirmation = %v, want admin and viewer", got)
	}
	form.Set("sure", "1")
	b.do(http.MethodPost, s.url+"/access/delete", form)
	if got := s.broker.security.Users(); len(got) != 1 {
		t.Errorf("users after the confirmation = %v, want only viewer", got)
	}
}

func TestAccessFormsNeedPermissionAndAreAudited(t *testing.T) {
	var audit bytes.Buffer
	log := rights.NewLog(slog.New(slog.NewTextHandler(&audit, nil)))
	s := accessBed(t, func(c *Config) { c.Audit = log })
	const secret = "Sesame-9"
	forms := []struct {
		path, api string
		form      url.Values
	}{
		{"/access", "AlterUserScramCredentials", url.Values{"name": {"alice"}, "password": {secret}, "repeated": {secret}}},
		{"/access/password", "AlterUserScramCredentials", url.Values{"name": {"alice"}, "password": {secret}, "repeated": {secret}}},
		{"/access/grant", "CreateAcls", url.Values{"name": {"alice"}, "right": {"read topic"}, "resource": {"orders"}}},
		{"/access/revoke", "DeleteAcls", url.Values{"name": {"alice"}, "acl": {`{"Resource":2,"Name":"x","Pattern":3,"Operation":3,"Permission":3}`}}},
		{"/access/limits", "AlterClientQuotas", url.Values{"user": {"alice"}, "key": {"request_percentage"}, "value": {"50"}}},
		{"/access/delete", "AlterUserScramCredentials", url.Values{"name": {"alice"}}},
	}
	for user, want := range map[string]int{"viewer": http.StatusForbidden, "admin": http.StatusOK} {
		b := newBrowser(t)
		b.logIn(s, user, user, "/")
		before := s.broker.security.texts(t)
		for _, f := range forms {
			if status, _, body := b.do(http.MethodPost, s.url+f.path, f.form); status != want {
				t.Errorf("POST %s by %s = %d, want %d:\n%s", f.path, user, status, want, body)
			}
			if status, _, _ := b.do(http.MethodPost, s.url+f.path, f.form, "Sec-Fetch-Site", "cross-site"); status != http.StatusForbidden {
				t.Errorf("POST %s from another site = %d, want 403", f.path, status)
			}
		}
		if after := s.broker.security.texts(t); user == "viewer" && after != before {
			t.Errorf("users, ACLs and limits after the requests of viewer = %q, want %q as before", after, before)
		}
		_, _, body := b.do(http.MethodGet, s.url+"/access/user?name=viewer", nil)
		if shown := strings.Contains(body, `action="/access/`); shown != (user == "admin") {
			t.Errorf("page for %s contains forms: %t, want %t", user, shown, !shown)
		}
	}
	ended, end := context.WithCancel(t.Context())
	end()
	log.Run(ended) // writes the lines that are waiting
	for _, f := range forms {
		for _, want := range []string{`msg="access allowed" principal=User:admin operation=Alter`, `msg="access refused" principal=User:viewer operation=Alter`} {
			found := false
			for line := range strings.Lines(audit.String()) {
				found = found || strings.Contains(line, want) && strings.Contains(line, "api="+f.api) && strings.Contains(line, "listener=ADMIN")
			}
			if !found {
				t.Errorf("the audit log has no line with %s for %s:\n%s", want, f.api, audit.String())
			}
		}
	}
	if strings.Contains(audit.String(), secret) {
		t.Errorf("the audit log has a password:\n%s", audit.String())
	}
}

// Without an authorizer, every visitor of a loopback port may change limits and read records. The console refuses both on a port that
// other machines can reach.
func TestConsoleWithoutAuthorizerAuditsChangesAndRefusals(t *testing.T) {
	var audit bytes.Buffer
	config := DefaultConfig()
	config.Audit = rights.NewLog(slog.New(slog.NewTextHandler(&audit, nil)))
	b, form := newBrowser(t), url.Values{"user": {"alice"}, "key": {"request_percentage"}, "value": {"50"}}
	own, public := listen(t), listen(t)
	serveOn(t, own, newFakeBroker(), config)
	serveOn(t, publicListener{public}, newFakeBroker(), config)
	for listener, want := range map[net.Listener]int{own: http.StatusOK, public: http.StatusForbidden} {
		if status, _, body := b.do(http.MethodPost, "http://"+listener.Addr().String()+limitsPath, form); status != want {
			t.Errorf("change of a limit = %d, want %d:\n%s", status, want, body)
		}
		b.do(http.MethodGet, "http://"+listener.Addr().String()+"/topics/orders/records", nil)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	config.Audit.Run(ended) // writes the lines that are waiting
	for _, want := range []string{
		`msg="access allowed" principal=User:ANONYMOUS operation=AlterConfigs host=127.0.0.1 listener=ADMIN resource=cluster api=AlterClientQuotas rule="no authorizer"`,
		`msg="access refused" principal=User:ANONYMOUS operation=AlterConfigs host=127.0.0.1 listener=ADMIN resource=cluster api=AlterClientQuotas rule="no authorizer"`,
		`msg="access refused" principal=User:ANONYMOUS operation=Read host=127.0.0.1 listener=ADMIN resource="topic orders" api=Fetch rule="no authorizer"`,
	} {
		if n := strings.Count(audit.String(), want); n != 1 {
			t.Errorf("lines with %s = %d, want 1:\n%s", want, n, audit.String())
		}
	}
}

// Without an authorizer, any program in the network can read the pages of an admin port that listens on all interfaces. So these pages
// must not show which users exist.
func TestPublicPortWithoutAuthorizerShowsNoUsers(t *testing.T) {
	broker, listener, b := newFakeBroker(), listen(t), newBrowser(t)
	broker.security.add(t, "alice")
	broker.security.clients.Clients = []wire.ConnectedClient{{ClientID: "alice"}}
	serveOn(t, publicListener{listener}, broker, DefaultConfig())
	for _, path := range []string{"/access", "/access/user?name=x", "/access/limits", "/access/clients"} {
		status, _, body := b.do(http.MethodGet, "http://"+listener.Addr().String()+path, nil)
		if status != http.StatusOK || strings.Contains(body, ">alice") || !strings.Contains(body, "troupe cluster secure") {
			t.Errorf("%s on an open port = %d, want 200 without users, and with the command \"troupe cluster secure\":\n%s",
				path, status, body)
		}
	}
}

func TestFailedFormShowsNoDataToUserWhoMayChangeButNotRead(t *testing.T) {
	s := accessBed(t, nil)
	s.broker.security.add(t, "hidden")
	s.broker.security.grant(t, allow("hidden", wire.ResourceTopic, "hidden", wire.OperationRead))
	s.broker.security.AlterQuotas(t.Context(), []wire.AlterQuotas{{
		Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: "hidden"}}, Set: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 1024}},
	}}, false)
	rules := new(access.Rules).With(allow("viewer", wire.ResourceCluster, "", wire.OperationAll))
	for _, reading := range []wire.Operation{wire.OperationDescribe, wire.OperationDescribeConfigs} {
		denied := allow("viewer", wire.ResourceCluster, "", reading)
		denied.Permission = wire.PermissionDeny
		rules = rules.With(denied)
	}
	s.view.access = &access.Policy{SuperUsers: []wire.Principal{"User:admin"}, Rules: rules}
	for user, want := range map[string]bool{"admin": true, "viewer": false} {
		b := newBrowser(t)
		b.logIn(s, user, user, "/")
		for _, path := range []string{"/access", "/access/limits"} {
			status, _, body := b.do(http.MethodPost, s.url+path, url.Values{"name": {""}})
			if shown := strings.Contains(body, "user hidden") || strings.Contains(body, ">hidden<"); status != http.StatusBadRequest || shown != want {
				t.Errorf("invalid POST %s by %s = %d, page shows the other user: %t; want 400 and %t:\n%s", path, user, status, shown, want, body)
			}
		}
	}
}
