package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/secured"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// crowd describes clients that connect, log in with SCRAM and disconnect. They run in a process of their own. If they shared
// a process with the measured client, their goroutines and their garbage collection would delay that client, whatever the broker does.
type crowd struct {
	perSecond int           // logins
	maxDelay  time.Duration // longest time from the planned start of a login to its end
	// If idle is set, the clients get a core only while no other process needs it. So they take no CPU time from the broker, as if they
	// ran on another machine. On a busy machine, such clients get almost no CPU time.
	idle bool
}

// start starts the clients, and returns after their first login. Their process ends if a login fails or exceeds c.maxDelay.
func (c crowd) start(ctx context.Context, b *secured.Broker, encrypted bool) (*testbed.Process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	command := testbed.Command{Binary: self, Args: []string{loginsName, fmt.Sprint("--rate=", c.perSecond), fmt.Sprint("--max-delay=", c.maxDelay)}}
	if encrypted {
		command.Args = append(command.Args, "--authority", b.Authority(), b.Address(secured.SASL))
	} else {
		command.Args = append(command.Args, b.Address(secured.SASLPlaintext))
	}
	if c.idle {
		command.Inside = []string{"chrt", "--idle", "0"}
	}
	return command.Start(ctx)
}

const loginsName = "logins"

// loginsCommand returns the command that crowd.start runs.
func loginsCommand() *cobra.Command {
	l := logins{login: sasl.ScramLogin(wire.ScramSHA256, secured.User, wire.NewSecret(secured.Password))}
	var authority string
	cmd := &cobra.Command{Use: loginsName + " ADDRESS", Short: "Log in again and again, for the scenario security", Hidden: true, Args: cobra.ExactArgs(1)}
	cmd.Flags().IntVar(&l.perSecond, "rate", manyLogins, "logins per second")
	cmd.Flags().DurationVar(&l.maxDelay, "max-delay", time.Second, "longest time from the planned start of a login to its end")
	cmd.Flags().StringVar(&authority, "authority", "", "PEM file with the certificate authority of the broker (default: no TLS)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		l.address = args[0]
		if authority != "" {
			if l.tls, err = trusting(authority); err != nil {
				return err
			}
			l.tls.ClientSessionCache = tls.NewLRUClientSessionCache(0)
		}
		if err := l.authenticate(cmd.Context()); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "ready kafka=%s\n", l.address)
		return l.run(cmd.Context())
	}
	return cmd
}

// logins runs the clients that the type crowd describes. It is used in the process that crowd.start starts.
type logins struct {
	address   string
	tls       *tls.Config // nil: no encryption
	login     sasl.Login
	perSecond int
	maxDelay  time.Duration
}

// run starts logins at a fixed rate, whether the broker answers or not. It returns the error of the first login that fails or exceeds
// l.maxDelay. So the measurement fails if the clients cannot keep up the rate.
func (l *logins) run(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	interval := time.Second / time.Duration(max(l.perSecond, 1))
	for at := time.Now(); testbed.Sleep(ctx, time.Until(at)) == nil; at = at.Add(interval) {
		go func(deadline time.Time) {
			ctx, cancel := context.WithDeadline(ctx, deadline)
			defer cancel()
			if err := l.authenticate(ctx); err != nil {
				fail(fmt.Errorf("a login failed, or took longer than %s: %w", l.maxDelay, err))
			}
		}(at.Add(l.maxDelay))
	}
	return context.Cause(ctx)
}

// authenticate opens a connection, authenticates, and closes the connection.
func (l *logins) authenticate(ctx context.Context) error {
	dial := new(net.Dialer).DialContext
	if l.tls != nil {
		dial = (&tls.Dialer{Config: l.tls}).DialContext
	}
	c, err := dial(ctx, "tcp", l.address)
	if err != nil {
		return err
	}
	defer c.Close()                                          //nolint:errcheck // the login has succeeded or failed
	defer context.AfterFunc(ctx, func() { _ = c.Close() })() // ends a read that waits for data
	if _, err := ask(c, &kmsg.ApiVersionsRequest{}); err != nil {
		return err
	}
	if _, err := ask(c, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: l.login.Mechanism}); err != nil {
		return err
	}
	token, next, err := l.login.Start(ctx)
	for err == nil && next != nil {
		var answer kmsg.Response
		if answer, err = ask(c, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token}); err != nil {
			return err
		}
		a := answer.(*kmsg.SASLAuthenticateResponse)
		if err = kerr.ErrorForCode(a.ErrorCode); err == nil {
			token, next, err = next(a.SASLAuthBytes)
		}
	}
	return err
}

// ask sends a request and returns its answer. The request must not have a flexible version.
func ask(c net.Conn, q kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
		return nil, err
	}
	body, err := readAnswer(c, nil)
	if err != nil {
		return nil, err
	}
	if q.IsFlexible() && q.Key() != kmsg.ApiVersions.Int16() && len(body) > 0 {
		body = body[1:] // the header ends with an empty list of tagged fields
	}
	answer := q.ResponseKind()
	return answer, answer.ReadFrom(body)
}
