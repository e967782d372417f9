package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// Backend is the registry of a broker: see actors/registry. It checks no permissions.
type Backend interface {
	Enabled() bool
	// Read returns a catalog with all acknowledged changes.
	Read(ctx context.Context) (*catalog.Catalog, error)
	// ReadKnown also works without a leader, if lookup succeeds with an older catalog. It may call lookup twice.
	ReadKnown(ctx context.Context, lookup func(*catalog.Catalog) error) error
	Examiner(ctx context.Context) *catalog.Examiner
	Change(ctx context.Context, q *wire.ChangeSchemas) (wire.SchemasChanged, error)
	Status(ctx context.Context) (catalog.Status, error)
	TakeOver(ctx context.Context, force bool) error
	Release(ctx context.Context) error
}

const (
	maxBodyBytes = 2 << 20
	maxListBytes = 32 << 20
	// callTimeout is below the 30 s after which many clients stop waiting, so that they get the cause.
	callTimeout = 25 * time.Second
)

// forbidden is Confluent's code for a missing permission.
const forbidden catalog.Code = 40301

var (
	errBusy     = catalog.Errorf(http.StatusServiceUnavailable, "the registry has too many requests: try again")
	errTooLarge = catalog.Errorf(catalog.TooLarge, "the request has more than %d bytes", maxBodyBytes)
	errStarting = catalog.Errorf(http.StatusServiceUnavailable, "the broker is starting or stopping: try again, or ask another broker")
	errDisabled = catalog.Errorf(http.StatusServiceUnavailable, "the cluster has no built-in schema registry: "+
		`start a broker with schema.registry.listen=HOST:PORT, and after an upgrade run "troupe cluster finish-upgrade"`)
)

// Handler answers the requests of clients that are authenticated already. It is safe for concurrent use.
type Handler struct {
	backend  func() Backend
	build    Build
	lanes    [len(laneWidths)]*semaphore.Weighted
	answered *prometheus.CounterVec
}

// NewHandler returns a handler, and registers its metric. The function backend returns nil while the broker serves no clients.
func NewHandler(backend func() Backend, build Build, metrics prometheus.Registerer) *Handler {
	h := &Handler{backend: backend, build: build, answered: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "troupe_registry_requests_total", Help: "Requests to the built-in schema registry, by HTTP status of the answer.",
	}, []string{"status"})}
	h.answered.WithLabelValues(strconv.Itoa(http.StatusOK))
	metrics.MustRegister(h.answered)
	for i, width := range laneWidths {
		h.lanes[i] = semaphore.NewWeighted(width)
	}
	return h
}

// Enabled reports whether the cluster has a built-in registry.
func (h *Handler) Enabled() bool {
	backend := h.backend()
	return backend != nil && backend.Enabled()
}

// Call answers a request with the rights of a client, whose Action it ignores. The answer has all fields, such as guid and deleted.
func (h *Handler) Call(ctx context.Context, client rights.Client, q *wire.RegistryRequest) *wire.RegistryResponse {
	return h.respond(h.serve(ctx, client, q, true))
}

// call is one request. Its methods are in the table of routes.
type call struct {
	request

	backend   Backend
	build     Build
	examiner  *catalog.Examiner
	client    rights.Client // with the action ReadSchemas
	allFields bool          // whether the client accepts fields that it does not know
}

func (h *Handler) serve(ctx context.Context, client rights.Client, q *wire.RegistryRequest, allFields bool) ([]byte, error) {
	backend := h.backend()
	switch {
	case backend == nil || client.View == nil:
		return nil, errStarting
	case !backend.Enabled():
		return nil, errDisabled
	}
	route, request, err := parseRequest(q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if h.lanes[route.lane].Acquire(ctx, 1) != nil {
		return nil, errBusy
	}
	defer h.lanes[route.lane].Release(1)
	client.Action, client.Arguments = rights.ReadSchemas, request.String()
	answer, err := route.serve(&call{request, backend, h.build, backend.Examiner(ctx), client, allFields}, ctx)
	if err != nil {
		return nil, err
	}
	return encode(answer), nil
}

// respond returns the response with a body or an error, and counts it.
func (h *Handler) respond(body []byte, err error) *wire.RegistryResponse {
	status := http.StatusOK
	if err != nil {
		refusal := refusalOf(err)
		status, body = refusal.Code.Status(), encode(refusal)
	}
	h.answered.WithLabelValues(strconv.Itoa(status)).Inc()
	return &wire.RegistryResponse{Status: int32(status), Body: body}
}

func refusalOf(err error) *catalog.Error {
	if refusal, ok := errors.AsType[*catalog.Error](err); ok {
		return refusal
	}
	if errors.Is(err, wire.TopicAuthorizationFailed) || errors.Is(err, wire.ClusterAuthorizationFailed) {
		return &catalog.Error{Code: forbidden, Message: wire.Sentence(err)}
	}
	return &catalog.Error{Code: catalog.StoreError, Message: err.Error()}
}

// verbatim is an answer that needs no encoding.
type verbatim []byte

func encode(answer any) []byte {
	if body, ok := answer.(verbatim); ok {
		return body
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(answer) // never fails with the types of this package
	return bytes.TrimSpace(body.Bytes())
}
