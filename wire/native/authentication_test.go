package native_test

import (
	"encoding/binary"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/sasl"
)

const loginLifetime = time.Minute

// withLogin runs f in virtual time with a listener that has SASL. The users alice and bob have the password "secret".
// connect returns a client that has sent its greeting, and has not authenticated.
func withLogin(t *testing.T, f func(t *testing.T, b *nativetest.Broker, connect func() *rawClient)) {
	t.Helper()
	longGreeting := func(c *native.Config) { c.GreetingTimeout = 3 * sasl.LoginTimeout } // by default, both time limits are equal
	bubble(t, longGreeting, func(t *testing.T, b *nativetest.Broker, s *native.Server, _ func() *rawClient) {
		credential, err := sasl.NewCredential(wire.ScramSHA256, wire.NewSecret("secret"), sasl.MinIterations)
		if err != nil {
			t.Fatal(err)
		}
		set := []wire.MechanismCredential{{Mechanism: wire.ScramSHA256, Credential: credential}}
		if err := errors.Join(b.AlterCredentials(t.Context(), []wire.AlterCredentials{{User: "alice", Set: set}, {User: "bob", Set: set}})...); err != nil {
			t.Fatal(err)
		}
		logins, err := sasl.NewServer(sasl.Config{
			Mechanisms: []string{sasl.Plain, "SCRAM-SHA-256"}, Users: sasl.NewUsers(b.View().Credentials, time.Now),
			MaxLifetimes: map[string]time.Duration{sasl.Plain: loginLifetime},
		})
		if err != nil {
			t.Fatal(err)
		}
		f(t, b, func() *rawClient {
			near, far := net.Pipe()
			go s.ServeConn(far, plainClient, logins)
			return newRawClient(t, near).greet()
		})
	})
}

func loginOf(user string) *wire.Authenticate {
	return &wire.Authenticate{Mechanism: sasl.Plain, Token: []byte("\x00" + user + "\x00secret")}
}

func (p *rawClient) logIn(user string) *rawClient {
	p.t.Helper()
	var reply wire.Authenticated
	if p.ask(wire.KindAuthenticate, loginOf(user), &reply); !reply.Done || reply.Lifetime != loginLifetime {
		p.t.Fatalf("answer to the login of %s = %+v, want a complete login for %v", user, reply, loginLifetime)
	}
	return p
}

// beginLogin sends only the first of the two tokens of SCRAM.
func (p *rawClient) beginLogin() *rawClient {
	p.t.Helper()
	var reply wire.Authenticated
	if p.ask(wire.KindAuthenticate, &wire.Authenticate{Mechanism: "SCRAM-SHA-256", Token: []byte("n,,n=alice,r=nonce-of-the-client")}, &reply); reply.Done {
		p.t.Fatal("the login is complete after the first token of SCRAM, want a challenge")
	}
	return p
}

func TestRequestBeforeLoginIsRefused(t *testing.T) {
	withLogin(t, func(_ *testing.T, _ *nativetest.Broker, connect func() *rawClient) {
		for _, p := range []*rawClient{connect(), connect().beginLogin()} {
			p.refused(p.send(wire.KindMetadata, &wire.MetadataRequest{All: true}), wire.SASLAuthenticationFailed)
			p.goneAfter(0)
		}
	})
}

func TestRequestAfterExpiryOfLoginIsRefused(t *testing.T) {
	withLogin(t, func(_ *testing.T, _ *nativetest.Broker, connect func() *rawClient) {
		p, renewing := connect().logIn("alice"), connect().logIn("alice")
		time.Sleep(loginLifetime - time.Nanosecond)
		p.alive()
		renewing.logIn("alice")
		time.Sleep(time.Nanosecond)
		p.refused(p.send(wire.KindMetadata, &wire.MetadataRequest{All: true}), wire.SASLAuthenticationFailed)
		p.goneAfter(0)
		renewing.alive()
	})
}

func TestLoginAsAnotherUserClosesConnection(t *testing.T) {
	withLogin(t, func(_ *testing.T, _ *nativetest.Broker, connect func() *rawClient) {
		connect().logIn("bob") // the password of bob is right
		p := connect().logIn("alice")
		p.refused(p.send(wire.KindAuthenticate, loginOf("bob")), wire.SASLAuthenticationFailed)
		p.goneAfter(0)
	})
}

func TestConnectionWithoutLoginIsClosedAtDeadline(t *testing.T) {
	withLogin(t, func(_ *testing.T, _ *nativetest.Broker, connect func() *rawClient) {
		connect().goneAfter(sasl.LoginTimeout)
		p := connect()
		time.Sleep(sasl.LoginTimeout - time.Second)
		p.beginLogin().goneAfter(time.Second) // a token does not extend the time limit
	})
}

// The time limit of the login also closes these connections. So only the time of the close shows the limit for frames.
func TestLargeFrameBeforeLoginClosesConnectionAtOnce(t *testing.T) {
	withLogin(t, func(_ *testing.T, _ *nativetest.Broker, connect func() *rawClient) {
		for size, want := range map[uint32]time.Duration{64 << 10: sasl.LoginTimeout, 64<<10 + 1: 0} {
			for _, begin := range []func() *rawClient{connect, func() *rawClient { return connect().beginLogin() }} {
				p := begin()
				p.write(binary.BigEndian.AppendUint32(nil, size)...)
				p.goneAfter(want)
			}
		}
	})
}

func TestQuotaOfUserSlowsOnlyThisUser(t *testing.T) {
	withLogin(t, func(t *testing.T, b *nativetest.Broker, connect func() *rawClient) {
		b.SetQuotas(new(quota.Limits).With(
			wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice"}}, []wire.QuotaValue{{Key: wire.ConsumerByteRate, Value: 10_000}}))
		topic := b.CreateTopic("t", 1)
		connect().logIn("bob").ask(wire.KindProduce, produceTo(topic), new(wire.ProduceReply), batch(string(make([]byte, 150_000)))...)
		for _, c := range []struct {
			user string
			want time.Duration // the quota allows 100,000 bytes at once, and the rest of the batch takes 5 seconds
		}{{"alice", 5 * time.Second}, {"bob", 0}} {
			p, began := connect().logIn(c.user), time.Now()
			for range 2 {
				p.ask(wire.KindFetch, fetchOf(topic, 0, 0), new(wire.FetchReply))
			}
			if took := time.Since(began); took.Truncate(time.Second) != c.want {
				t.Errorf("two fetches of %s took %v, want %v", c.user, took, c.want)
			}
		}
	})
}
