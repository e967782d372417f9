package client_test

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/slow"
)

// authenticates reports whether the user alice can authenticate with a password. It fails the test if some mechanisms accept
// the password and others do not.
func authenticates(t *testing.T, b *nativetest.Broker, password string) bool {
	t.Helper()
	const user = "alice"
	users := sasl.NewUsers(b.View().Credentials, time.Now)
	server, err := sasl.NewServer(sasl.Config{Mechanisms: []string{sasl.Plain, wire.ScramSHA256.String(), wire.ScramSHA512.String()}, Users: users})
	if err != nil {
		t.Fatal(err)
	}
	secret := client.NewSecret(password)
	accepted := 0
	logins := []sasl.Login{sasl.PlainLogin(user, secret), sasl.ScramLogin(wire.ScramSHA256, user, secret), sasl.ScramLogin(wire.ScramSHA512, user, secret)}
	for _, login := range logins {
		exchange, err := server.Start(login.Mechanism, "127.0.0.1")
		token, next, startErr := login.Start(t.Context())
		if err != nil || startErr != nil {
			t.Fatal(err, startErr)
		}
		for next != nil {
			answer, _, err := exchange.Next(t.Context(), token)
			if err != nil {
				break
			}
			if token, next, err = next(answer); err != nil {
				t.Fatal(err)
			}
		}
		if next == nil {
			accepted++
		}
	}
	if accepted != 0 && accepted != len(logins) {
		t.Errorf("%d of %d mechanisms accept the password of %s, want all or none", accepted, len(logins), user)
	}
	return accepted > 0
}

func TestUserHasOnlyTheNewestPassword(t *testing.T) {
	slow.Test(t)
	b := nativetest.New()
	c := connect(t, serve(t, b))
	if err := c.SetPassword(t.Context(), "alice", client.NewSecret("first")); !errors.Is(err, client.ErrUnknownUser) {
		t.Errorf("SetPassword of a missing user = %v, want ErrUnknownUser", err)
	}
	if err := c.CreateUser(t.Context(), "alice", client.NewSecret("first")); err != nil || !authenticates(t, b, "first") {
		t.Errorf("CreateUser = %v; want no error, and that the user can authenticate with the password", err)
	}
	if err := c.CreateUser(t.Context(), "alice", client.NewSecret("second")); !errors.Is(err, client.ErrUserExists) {
		t.Errorf("CreateUser of an existing user = %v, want ErrUserExists", err)
	}
	if err := c.SetPassword(t.Context(), "alice", client.NewSecret("second")); err != nil || !authenticates(t, b, "second") || authenticates(t, b, "first") {
		t.Errorf("SetPassword = %v; want that only the second password is accepted", err)
	}
	want := []client.User{{Name: "alice", Mechanisms: []wire.UserMechanism{
		{Mechanism: wire.ScramSHA256, Iterations: sasl.MaxIterations}, {Mechanism: wire.ScramSHA512, Iterations: sasl.MaxIterations},
	}}}
	for _, names := range [][]string{nil, {"bob", "alice", "alice"}} {
		if users, err := c.DescribeUsers(t.Context(), names...); err != nil || !reflect.DeepEqual(users, want) {
			t.Errorf("DescribeUsers(%q) = %+v, %v; want %+v", names, users, err, want)
		}
	}
	if err := c.DeleteUser(t.Context(), "alice"); err != nil || authenticates(t, b, "second") {
		t.Errorf("DeleteUser = %v; want that the user cannot authenticate", err)
	}
	if err := c.DeleteUser(t.Context(), "alice"); !errors.Is(err, client.ErrUnknownUser) {
		t.Errorf("DeleteUser of a missing user = %v, want ErrUnknownUser", err)
	}
	if err := c.CreateUser(t.Context(), "bob", client.Secret{}); !errors.Is(err, wire.UnacceptableCredential) {
		t.Errorf("CreateUser without a password = %v, want UNACCEPTABLE_CREDENTIAL", err)
	}
}

func TestACLsAreCreatedCheckedAndDeleted(t *testing.T) {
	b := nativetest.New()
	c := connect(t, serve(t, b))
	read := client.ACL{
		Resource: wire.ResourceTopic, Name: "orders", Pattern: wire.PatternLiteral, Principal: "User:alice", Host: "*",
		Operation: wire.OperationRead, Permission: wire.PermissionAllow,
	}
	write, invalid := read, read
	write.Operation, invalid.Host = wire.OperationWrite, "somewhere"
	if err := c.CreateACLs(t.Context(), read, invalid, write); !errors.Is(err, wire.InvalidRequest) {
		t.Errorf("CreateACLs with an invalid host = %v, want INVALID_REQUEST", err)
	}
	if acls, err := c.DescribeACLs(t.Context(), client.EveryACL); err != nil || !reflect.DeepEqual(acls, []client.ACL{read, write}) {
		t.Errorf("DescribeACLs = %v, %v; want %v and %v", acls, err, read, write)
	}
	question := client.AccessQuestion{Principal: "User:alice", Operation: wire.OperationDescribe, Resource: wire.Resource{Type: wire.ResourceTopic, Name: "orders"}}
	want := client.AccessAnswer{Broker: 1, Explanation: wire.Explanation{Allowed: true, Reason: wire.ByACL, ACL: &read}}
	if got, err := c.CheckAccess(t.Context(), question); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("CheckAccess = %+v, %v; want %+v", got, err, want)
	}
	if deleted, err := c.DeleteACLs(t.Context(), read.Filter()); err != nil || !reflect.DeepEqual(deleted, []client.ACL{read}) {
		t.Errorf("DeleteACLs = %v, %v; want %v", deleted, err, read)
	}
	if _, err := c.DeleteACLs(t.Context(), client.ACLFilter{}); !errors.Is(err, wire.InvalidRequest) {
		t.Errorf("DeleteACLs with an empty filter = %v, want INVALID_REQUEST", err)
	}
	if _, err := c.DescribeACLs(t.Context(), client.ACLFilter{}); !errors.Is(err, wire.InvalidRequest) {
		t.Errorf("DescribeACLs with an empty filter = %v, want INVALID_REQUEST", err)
	}
}

func TestQuotasAreSetAndRemoved(t *testing.T) {
	b := nativetest.New()
	c := connect(t, serve(t, b))
	alice := wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice"}}
	values := []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 1000}, {Key: wire.RequestPercentage, Value: 12.5}}
	if err := c.AlterQuotas(t.Context(), client.QuotaChange{Entity: alice, Set: values}); err != nil {
		t.Fatal(err)
	}
	want := []client.QuotaEntry{{Entity: alice, Values: values}}
	if quotas, err := c.DescribeQuotas(t.Context(), client.QuotaFilter{}); err != nil || !reflect.DeepEqual(quotas, want) {
		t.Errorf("DescribeQuotas = %+v, %v; want %+v", quotas, err, want)
	}
	both := client.QuotaChange{Entity: alice, Remove: []wire.QuotaKey{wire.ProducerByteRate}, Set: []wire.QuotaValue{{Key: wire.ConsumerByteRate, Value: -1}}}
	if err := c.AlterQuotas(t.Context(), both); !errors.Is(err, wire.InvalidRequest) {
		t.Errorf("AlterQuotas with a negative value = %v, want INVALID_REQUEST", err)
	}
	both.Set = nil
	if err := c.AlterQuotas(t.Context(), both); err != nil {
		t.Error(err)
	}
	want[0].Values = values[1:]
	users := client.QuotaFilter{Parts: []wire.QuotaFilterPart{{Type: wire.QuotaUser, Match: wire.QuotaMatchAny}}}
	if quotas, err := c.DescribeQuotas(t.Context(), users); err != nil || !reflect.DeepEqual(quotas, want) {
		t.Errorf("quotas of users after the removal = %+v, %v; want %+v", quotas, err, want)
	}
}
