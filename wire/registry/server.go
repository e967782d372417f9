package registry

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/web"
)

// Config has the settings of the port.
type Config struct {
	Listener     string   // name of the port in logs
	Loopback     bool     // whether only this machine can reach the port
	AllowedHosts []string // see web.AllowsHost

	NeedsLogin bool                                              // whether clients without a user are refused
	ClearText  bool                                              // whether passwords and tokens may cross the network without TLS
	Passwords  func(user string) *sasl.Server                    // server with PLAIN that checks a user's password
	Tokens     *sasl.Server                                      // server with OAUTHBEARER, or nil
	Certified  func(tls.ConnectionState) (wire.Principal, error) // user of a certificate; nil without TLS

	View  func() (wire.View, error) // the ACLs, or why the broker serves no clients
	Audit *rights.Log
	Now   func() time.Time
}

// A body or an answer of up to wire.UnclaimedBytes is not counted, since the number of connections limits those.
const (
	maxLargeBodies  = 16
	maxUnsentBytes  = 2 * maxListBytes // of all answers that clients have not read yet
	maxHeaderBytes  = 32 << 10
	headerTimeout   = 5 * time.Second
	transferTimeout = 20 * time.Second // for a body, and for an answer
	idleTimeout     = time.Minute
)

type port struct {
	Config

	handler     *Handler
	logins      web.Logins
	origins     http.CrossOriginProtection
	largeBodies *semaphore.Weighted
	unsent      *semaphore.Weighted
}

// NewServer returns the server for the port. Its listener must limit the connections.
func NewServer(handler *Handler, log *slog.Logger, cfg Config) *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP1(true) // so a connection has one request at a time
	return &http.Server{
		Handler: &port{
			Config: cfg, handler: handler, logins: web.Logins{Listener: cfg.Listener, Log: log, Now: cfg.Now},
			largeBodies: semaphore.NewWeighted(maxLargeBodies), unsent: semaphore.NewWeighted(maxUnsentBytes),
		},
		Protocols: &protocols, MaxHeaderBytes: maxHeaderBytes, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ReadHeaderTimeout: headerTimeout, ReadTimeout: transferTimeout, WriteTimeout: callTimeout + transferTimeout, IdleTimeout: idleTimeout,
	}
}

// ServeHTTP implements http.Handler.
func (p *port) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	body, err := p.serve(r.WithContext(ctx))
	if size := int64(len(body)); size > wire.UnclaimedBytes && r.Method != http.MethodDelete { // a deletion cannot be repeated
		if p.unsent.TryAcquire(size) {
			defer p.unsent.Release(size)
		} else {
			err = errBusy
		}
	}
	response := p.handler.respond(body, err)
	if response.Status == http.StatusUnauthorized {
		web.AskForPassword(w)
	}
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.Header().Set("Content-Length", strconv.Itoa(len(response.Body)))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(int(response.Status))
	_, _ = w.Write(response.Body) // an error means that the client has disconnected
}

func (p *port) serve(r *http.Request) ([]byte, error) {
	client, err := p.admit(r)
	if err != nil {
		return nil, err
	}
	var body bytes.Buffer
	_, err = body.ReadFrom(io.LimitReader(r.Body, wire.UnclaimedBytes))
	if err == nil && body.Len() == wire.UnclaimedBytes {
		if p.largeBodies.Acquire(r.Context(), 1) != nil {
			return nil, errBusy
		}
		defer p.largeBodies.Release(1)
		_, err = body.ReadFrom(io.LimitReader(r.Body, maxBodyBytes+1-wire.UnclaimedBytes))
	}
	if err != nil {
		return nil, catalog.Errorf(http.StatusRequestTimeout, "the body of the request has not arrived: %v", err)
	}
	if body.Len() > maxBodyBytes {
		_, _ = io.CopyN(io.Discard, r.Body, 16*maxBodyBytes) // many clients read the refusal only after they have sent all
	}
	allFields := acceptsAllFields(r)
	answer, err := p.handler.serve(r.Context(), client, &wire.RegistryRequest{Method: r.Method, Target: r.URL.RequestURI(), Body: body.Bytes()}, allFields)
	if err != nil && refusalOf(err).Code == forbidden && client.Caller.Principal == wire.Anonymous {
		return nil, p.demandLogin(r)
	}
	return answer, err
}

// acceptsAllFields reports whether a client ignores fields that it does not know. Some clients need the field guid, but do not
// ask for it: Confluent's Python client sends its header only with a body.
func acceptsAllFields(r *http.Request) bool {
	for _, agent := range []string{"python-", "franz-go", "troupe"} {
		if strings.HasPrefix(r.UserAgent(), agent) {
			return true
		}
	}
	return strings.EqualFold(r.Header.Get("Confluent-Accept-Unknown-Properties"), "true")
}
