package sasl_test

import (
	"context"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// store implements wire.Credentials for the users that a test adds.
type store struct {
	secret  string
	example string // user whose credential is the model for the credentials that brokers invent for unknown users
	users   map[string]map[wire.ScramMechanism]wire.ScramCredential
}

func (s *store) Credential(user string, m wire.ScramMechanism) (wire.ScramCredential, bool) {
	c, ok := s.users[user][m]
	return c, ok
}

func (s *store) Example(m wire.ScramMechanism) (wire.ScramCredential, bool) {
	return s.Credential(s.example, m)
}

func (s *store) Secret() []byte { return []byte(s.secret) }

// add gives a user a password for both mechanisms of SCRAM.
func (s *store) add(t testing.TB, user, password string, iterations int32) {
	t.Helper()
	s.users[user] = map[wire.ScramMechanism]wire.ScramCredential{}
	for _, m := range []wire.ScramMechanism{wire.ScramSHA256, wire.ScramSHA512} {
		c, err := sasl.NewCredential(m, wire.NewSecret(password), iterations)
		if err != nil {
			t.Fatal(err)
		}
		s.users[user][m] = c
	}
}

// newStore returns a store with the user alice, whose password is "alice's secret".
func newStore(t testing.TB) *store {
	s := &store{secret: "secret of the cluster", example: "alice", users: map[string]map[wire.ScramMechanism]wire.ScramCredential{}}
	s.add(t, "alice", "alice's secret", sasl.MinIterations)
	return s
}

// newServer returns a Server with all mechanisms that need passwords. It sends refusals at once, without the usual delay.
func newServer(t testing.TB, s *store) *sasl.Server {
	t.Helper()
	server, err := sasl.NewServer(sasl.Config{
		Mechanisms: []string{"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"},
		Users:      sasl.NewUsers(func() wire.Credentials { return s }, time.Now),
	})
	if err != nil {
		t.Fatal(err)
	}
	return server
}

// start begins an exchange.
func start(t testing.TB, s *sasl.Server, mechanism string) *sasl.Exchange {
	t.Helper()
	x, err := s.Start(mechanism, "192.0.2.1")
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// logIn lets a client authenticate with a server.
func logIn(t testing.TB, s *sasl.Server, login sasl.Login) (*sasl.Identity, error) {
	t.Helper()
	x := start(t, s, login.Mechanism)
	token, next, err := login.Start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for {
		answer, id, err := x.Next(context.Background(), token)
		if err != nil {
			return nil, err
		}
		if token, next, err = next(answer); err != nil {
			t.Fatalf("the client refuses the answer: %v", err)
		}
		if done := next == nil; done != (id != nil) {
			t.Fatalf("client has finished: %t, server has finished: %t; want both or neither", done, id != nil)
		} else if done {
			return id, nil
		}
	}
}
