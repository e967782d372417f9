package sasl_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	franz "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// logins has a login with each mechanism that needs a password.
func logins(user, password string) []sasl.Login {
	secret := wire.NewSecret(password)
	return []sasl.Login{
		sasl.PlainLogin(user, secret), sasl.ScramLogin(wire.ScramSHA256, user, secret), sasl.ScramLogin(wire.ScramSHA512, user, secret),
	}
}

func TestClientAuthenticatesWithItsPassword(t *testing.T) {
	s := newStore(t)
	s.add(t, "a=b,c ä", "p ä,=\u2168", sasl.MaxIterations)
	server := newServer(t, s)
	for _, who := range [][2]string{{"alice", "alice's secret"}, {"a=b,c ä", "p ä,=\u2168"}} {
		for _, login := range logins(who[0], who[1]) {
			id, err := logIn(t, server, login)
			if err != nil || id.Principal != wire.UserPrincipal(who[0]) || id.Lifetime != 0 {
				t.Errorf("login with %s as %s = %+v, %v; want User:%s without a limit of time", login.Mechanism, who[0], id, err, who[0])
			}
		}
	}
}

// The code for SASL in franz-go is independent of Troupe's.
func TestFranzGoAuthenticates(t *testing.T) {
	server := newServer(t, newStore(t))
	for _, zid := range []string{"", "alice"} {
		auth := scram.Auth{User: "alice", Pass: "alice's secret", Zid: zid}
		for _, m := range []franz.Mechanism{
			plain.Auth{User: "alice", Pass: "alice's secret", Zid: zid}.AsMechanism(), auth.AsSha256Mechanism(), auth.AsSha512Mechanism(),
		} {
			id, err := logInFranz(t, server, m)
			if err != nil || id.Principal != "User:alice" {
				t.Errorf("login with %s and authorization id %q = %+v, %v; want User:alice", m.Name(), zid, id, err)
			}
		}
	}
}

func logInFranz(t *testing.T, s *sasl.Server, m franz.Mechanism) (*sasl.Identity, error) {
	t.Helper()
	x := start(t, s, m.Name())
	session, token, err := m.Authenticate(t.Context(), "")
	for err == nil {
		answer, id, failure := x.Next(t.Context(), token)
		if failure != nil {
			return nil, failure
		}
		var done bool
		if done, token, err = session.Challenge(answer); done {
			return id, err
		}
	}
	return nil, err
}

// A client must not find out whether a user exists. See also TestRefusalsTakeTheSameTime.
func TestRefusalIsTheSameForUnknownUserAndWrongPassword(t *testing.T) {
	server := newServer(t, newStore(t))
	wrong, unknown := logins("alice", "wrong"), logins("bob", "wrong")
	for i := range wrong {
		_, err := logIn(t, server, wrong[i])
		_, other := logIn(t, server, unknown[i])
		if err == nil || other == nil || err.Error() != other.Error() {
			t.Errorf("%s: refusal of a wrong password = %v, of an unknown user = %v; want the same text", wrong[i].Mechanism, err, other)
		}
		var refusal *sasl.Refusal
		if !errors.Is(err, wire.SASLAuthenticationFailed) || !errors.As(err, &refusal) || !strings.Contains(refusal.Reason, `"alice"`) {
			t.Errorf("%s: refusal = %#v, want SASL_AUTHENTICATION_FAILED, and for the broker's log a Reason that names the user", wrong[i].Mechanism, err)
		}
	}
}

func TestEndedExchangeRefusesAnotherToken(t *testing.T) {
	server := newServer(t, newStore(t))
	for _, password := range []string{"alice's secret", "wrong"} {
		x := start(t, server, "PLAIN")
		token := []byte("\x00alice\x00" + password)
		_, _, first := x.Next(t.Context(), token)
		if _, id, err := x.Next(t.Context(), token); id != nil || !errors.Is(err, wire.IllegalSASLState) {
			t.Errorf("Next after the end of the exchange (error at its end: %v) = %v, %v; want ILLEGAL_SASL_STATE", first, id, err)
		}
	}
}

func TestMechanismMustBeEnabled(t *testing.T) {
	users := sasl.NewUsers(func() wire.Credentials { return nil }, time.Now)
	server, err := sasl.NewServer(sasl.Config{Mechanisms: []string{"PLAIN", "SCRAM-SHA-256"}, Users: users})
	if err != nil {
		t.Fatal(err)
	}
	// Kafka clients use GSSAPI if sasl.mechanism is not set, so the error for GSSAPI says this.
	for mechanism, want := range map[string]string{"SCRAM-SHA-512": "use PLAIN, SCRAM-SHA-256", "GSSAPI": "sasl.mechanism is not set", "": ""} {
		if _, err := server.Start(mechanism, ""); !errors.Is(err, wire.UnsupportedSASLMechanism) || !strings.Contains(err.Error(), want) {
			t.Errorf("Start with mechanism %q = %v, want UNSUPPORTED_SASL_MECHANISM with the hint %q", mechanism, err, want)
		}
	}
	for _, mechanisms := range [][]string{nil, {"GSSAPI"}, {"PLAIN", "OAUTHBEARER"}} { // OAUTHBEARER needs Config.Tokens
		if _, err := sasl.NewServer(sasl.Config{Mechanisms: mechanisms, Users: users}); err == nil || !strings.HasPrefix(err.Error(), "sasl.enabled.mechanisms") {
			t.Errorf("NewServer with mechanisms %q = %v, want an error about sasl.enabled.mechanisms", mechanisms, err)
		}
	}
}

// The Java client does not try again after a sasl.Refusal. So a broker that cannot check passwords yet must return another
// error.
func TestLoginBeforeBrokerHasMetadataFailsWithoutRefusal(t *testing.T) {
	server, err := sasl.NewServer(sasl.Config{
		Mechanisms: []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}, Users: sasl.NewUsers(func() wire.Credentials { return nil }, time.Now),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, login := range logins("alice", "alice's secret") {
		if _, err := logIn(t, server, login); err == nil || errors.As(err, new(*sasl.Refusal)) {
			t.Errorf("login with %s before the broker has metadata = %v, want an error that is not a Refusal", login.Mechanism, err)
		}
	}
}

func TestClientActsOnlyForItself(t *testing.T) {
	server := newServer(t, newStore(t))
	for mechanism, token := range map[string]string{
		"PLAIN": "root\x00alice\x00alice's secret", "SCRAM-SHA-256": "n,a=root,n=alice,r=abc", "SCRAM-SHA-512": "n,a=root,n=alice,r=abc",
	} {
		if _, _, err := start(t, server, mechanism).Next(t.Context(), []byte(token)); err == nil || !strings.Contains(err.Error(), "authorization id") {
			t.Errorf("login with %s as alice on behalf of root = %v, want a refusal because of the authorization id", mechanism, err)
		}
	}
}

func TestMalformedTokensAreRefused(t *testing.T) {
	server := newServer(t, newStore(t))
	long := strings.Repeat("x", sasl.MaxTokenBytes+1)
	for mechanism, tokens := range map[string][]string{
		"PLAIN": {
			"", "alice", "\x00alice", "\x00alice\x00", "\x00\x00secret", "\x00alice\x00secret\x00", "\x00alice\x00\xff", "\x00" + long + "\x00x",
			"\x00alice\x00" + long[:10_000],
		},
		"SCRAM-SHA-256": {
			"", "n", "n,", "n,,", "n,,n=alice", "n,,n=,r=abc", "n,,n=alice,r=", "n,,r=abc,n=alice", "n,,m=x,n=alice,r=abc", "p=tls-unique,,n=alice,r=abc",
			"n,alice,n=alice,r=abc", "n,,n=a=b,r=abc", "n,,n=a=3d,r=abc", "n,,n=\xff,r=abc", "n,,n=alice,r=" + long, "n,,n=alice,r=" + long[:10_000],
			"n,,n=alice,r=abc,tokenauth=true",
		},
	} {
		for _, token := range tokens {
			answer, id, err := start(t, server, mechanism).Next(t.Context(), []byte(token))
			if answer != nil || id != nil || !errors.Is(err, wire.SASLAuthenticationFailed) || len(err.Error()) > 200 {
				t.Errorf("answer to the %s token %.50q = %q, %v, %.300v; want a short refusal", mechanism, token, answer, id, err)
			}
		}
	}
}

// Clients send these tokens before they are authenticated. So the memory for decoding a token must not be many times its length.
func TestTokensOfUnauthenticatedClientsTakeLittleMemory(t *testing.T) {
	fill := func(begin, part, end string) []byte {
		return []byte(begin + strings.Repeat(part, (sasl.MaxTokenBytes-len(begin)-len(end))/len(part)) + end)
	}
	numbers := base64.RawURLEncoding.EncodeToString(fill(`{"x":[`, "0,", "0]}")[:300_000])
	passwords, tokens := newServer(t, newStore(t)), newIssuer(t).server(t)
	for name, c := range map[string]struct {
		server    *sasl.Server
		mechanism string
		token     []byte
	}{
		"PLAIN with many parts":         {passwords, "PLAIN", fill("\x00alice", "\x00", "")},
		"SCRAM with many attributes":    {passwords, "SCRAM-SHA-256", fill("n,,n=alice,r=x", ",", "")},
		"SCRAM with an escaped name":    {passwords, "SCRAM-SHA-256", fill("n,,n=", "=2C", ",r=x")},
		"OAUTHBEARER with many fields":  {tokens, "OAUTHBEARER", fill("n,,", "\x01", "")},
		"OAUTHBEARER with a JSON array": {tokens, "OAUTHBEARER", []byte("n,,\x01auth=Bearer " + numbers + "." + numbers[:1000] + ".AAAA\x01\x01")},
		"OAUTHBEARER with large claims": {tokens, "OAUTHBEARER", []byte("n,,\x01auth=Bearer eyJhbGciOiJSUzI1NiJ9." + numbers + ".AAAA\x01\x01")},
	} {
		x := start(t, c.server, c.mechanism)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := x.Next(t.Context(), c.token)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, wire.SASLAuthenticationFailed) || got > 4*sasl.MaxTokenBytes {
			t.Errorf("%s: %d bytes allocated for a token of %d bytes, error %v; want a refusal and at most 2 MiB", name, got, len(c.token), err)
		}
	}
}

func TestPasswordLoginExpiresAfterMaxLifetime(t *testing.T) {
	s := newStore(t)
	server, err := sasl.NewServer(sasl.Config{
		Mechanisms: []string{"PLAIN", "SCRAM-SHA-256"}, Users: sasl.NewUsers(func() wire.Credentials { return s }, time.Now),
		MaxLifetimes: map[string]time.Duration{"PLAIN": time.Hour, "SCRAM-SHA-256": time.Minute},
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []time.Duration{time.Hour, time.Minute} {
		if id, err := logIn(t, server, logins("alice", "alice's secret")[i]); err != nil || id.Lifetime != want {
			t.Errorf("login with connections.max.reauth.ms of %v = %+v, %v; want this lifetime", want, id, err)
		}
	}
}

func TestErrorsAndLoginsHideSecrets(t *testing.T) {
	const secret = "opensesame"
	s := newStore(t)
	server := newServer(t, s)
	var out bytes.Buffer
	note := func(err error) {
		fmt.Fprintf(&out, "%v %+v %#v\n", err, err, err)
		if r := (*sasl.Refusal)(nil); errors.As(err, &r) {
			fmt.Fprintln(&out, r.Reason)
		}
	}
	for _, login := range logins("alice", secret) {
		_, err := logIn(t, server, login)
		note(err)
		fmt.Fprintf(&out, "%v %+v %#v\n", login, login, login)
	}
	for _, token := range []string{"alice\x00" + secret, "x\x00alice\x00" + secret, "\x00alice\x00" + secret + "\xff", "\x00alice\x00" + secret + "\x00"} {
		_, _, err := start(t, server, "PLAIN").Next(t.Context(), []byte(token))
		note(err)
	}
	_, err := sasl.NewCredential(wire.ScramSHA256, wire.NewSecret(secret+"\xff"), sasl.MinIterations)
	note(err)
	for _, login := range []sasl.Login{
		sasl.PlainLogin("", wire.NewSecret(secret)), sasl.ScramLogin(wire.ScramSHA256, "", wire.NewSecret(secret)),
		sasl.BearerLogin(func(context.Context) (wire.Secret, error) { return wire.NewSecret(secret + "\x01"), nil }),
	} {
		_, _, err := login.Start(t.Context())
		if err == nil {
			t.Errorf("a login with %s started with an invalid user or token, want an error", login.Mechanism)
		}
		note(err)
	}
	if strings.Contains(out.String(), secret) {
		t.Errorf("errors contain the secret %s:\n%s", secret, out.String())
	}
}
