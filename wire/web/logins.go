// Package web has the checks that the HTTP ports of a broker share: who sends a request (logins.go), and for which host (hosts.go).
package web

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// Logins checks the passwords and tokens at one port. The checks are those of Kafka clients, with their limits and their cache of right
// passwords. An error is a *sasl.Refusal if the password or token is wrong, and otherwise a fault of the broker.
type Logins struct {
	Listener string // name of the port in the log
	Log      *slog.Logger
	Now      func() time.Time

	refusals wire.LogLimit
}

// Password returns the principal of a user, if a server with the mechanism PLAIN accepts the password.
func (l *Logins) Password(r *http.Request, server *sasl.Server, user, password string) (wire.Principal, error) {
	return l.check(r, server, sasl.Plain, "\x00"+user+"\x00"+password)
}

// Token returns the principal in a token, if a server with the mechanism OAUTHBEARER accepts the token.
func (l *Logins) Token(r *http.Request, server *sasl.Server, token string) (wire.Principal, error) {
	return l.check(r, server, sasl.OAuthBearer, "n,,\x01auth=Bearer "+token+"\x01\x01")
}

func (l *Logins) check(r *http.Request, server *sasl.Server, mechanism, message string) (wire.Principal, error) {
	exchange, err := server.Start(mechanism, ClientHost(r))
	if err != nil {
		return "", fmt.Errorf("check a login: %w", err)
	}
	_, identity, err := exchange.Next(r.Context(), []byte(message))
	if errors.As(err, new(*sasl.Refusal)) {
		l.LogFailure(r, err)
	}
	if err != nil {
		return "", err
	}
	return identity.Principal, nil
}

// LogFailure logs why a client is not authenticated, unless its host has caused too many such lines.
func (l *Logins) LogFailure(r *http.Request, err error) {
	if skipped, ok := l.refusals.Allow(ClientHost(r), l.Now()); ok {
		l.Log.Warn("client failed to authenticate", "reason", sasl.Reason(err), "listener", l.Listener, "peer", r.RemoteAddr, "not_logged", skipped)
	}
}

// AskForPassword adds the header that an answer with the status 401 needs.
func AskForPassword(w http.ResponseWriter) {
	w.Header().Set("WWW-Authenticate", `Basic realm="Troupe", charset="UTF-8"`)
}

// ClientHost returns the address of a request's sender, as ACLs name it.
func ClientHost(r *http.Request) string {
	address, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	return wire.HostOf(net.TCPAddrFromAddrPort(address))
}
