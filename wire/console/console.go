// Package console is the admin server of a broker. It answers operators, Prometheus and service managers such as Kubernetes over
// HTTP. The forms on its pages create, change and delete topics, send records, reset the offsets of groups, cancel
// reassignments, abort transactions, kill actors, and change users, permissions and limits.
//
//	/              page with the health of the cluster, and its traffic during the last hour
//	/topics        page with all topics; /topics/NAME has the partitions and the configuration of one, /topics/NAME/records its records
//	               /topics/NAME/records.jsonl has the records of a query as a file
//	/groups        page with all consumer groups; /groups/show?group=NAME has the lag, members and rebalances of one
//	/schemas       page with the subjects of the built-in registry; /schemas/show?subject=NAME compares the versions of one
//	/explain       page that says why a partition has a problem: /explain?topic=NAME&partition=0
//	/events        page that says what happened lately: lost brokers, elections, rebalances
//	/brokers       page with all brokers and their disks, reassignments and open transactions; /brokers/ID shows one
//	               /brokers/balance compares the brokers with their shares, and shows the moves that even them
//	/mirrors       page with the topics of the first mirror; /mirrors/NAME has those of any, /mirrors/NAME/groups its groups
//	/actors        page with the actors of all brokers
//	/access        page with all users and what they may do; below it are pages with limits and with the connected clients
//	/healthz       200 while the process runs
//	/readyz        200 while the broker serves clients, otherwise 503 with the reason
//	/insyncz       like /readyz, but 503 until the broker has caught up with the others after its start
//	/metrics       metrics for Prometheus; /metrics/kafka has Kafka's names for them, and /public_metrics those of Redpanda
//	/debug/pprof/  profiles of the Go runtime
//	/login         page where a user logs in; /logout ends the session
//	/chaos/kill    ends an actor, to test failures; off unless a token is configured
//	/chaos/faults  injects faults, with the same token; off unless Config.Faults is set
//
// If the broker has an authorizer, each page needs a permission: see Console.table. Users log in with the names and passwords
// that they use as Kafka clients. Scripts send the name and the password with each request (HTTP Basic).
//
// Without an authorizer, there is no login. So the port is on loopback by default. If the port of such a broker is not on
// loopback, the pages show no records, schemas or users, and change nothing.
//
// The operator's browser can also show pages of other sites. These pages can send requests to this server, even on loopback. So
// GET requests change nothing, and the server refuses all other requests from such pages. On loopback, the server accepts only
// requests for localhost or an IP address. This prevents DNS rebinding, in which another site points its own host name
// at 127.0.0.1 to read the pages of this server. A server in a container is not on loopback, so there Config.AllowedHosts turns
// this check on.
//
// The pages are HTML that works without scripts. One small script of this server updates the values on a visible page. All values
// in the pages are escaped, since clients choose the names of topics.
//
// The interface Source provides the state of the broker and of the cluster. Start reading with New; login.go identifies the
// sender of a request, page.go has the parts that all pages share, and the files page_*.go have the pages. Their
// templates are in assets.
package console

import (
	"context"
	"crypto/tls"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/schema"
	"github.com/troupe-mq/troupe/wire/web"
)

//go:embed assets
var assets embed.FS

// Source provides the state of the broker. Several goroutines call its methods concurrently.
type Source interface {
	// Ready returns nil while the broker serves clients, and otherwise the reason why it does not.
	Ready() error
	// BrokerID returns the id of this broker, or wire.NoBroker before it has one.
	BrokerID() wire.BrokerID
	// View returns the newest metadata, or nil if the broker has none yet.
	View() wire.View
	// Topics returns access to the topics of the cluster, or nil before this broker serves clients.
	Topics() Topics
	// Transactions returns access to the transactions of the cluster, or nil before this broker serves clients.
	Transactions() Transactions
	// Security returns access to users, ACLs, limits and clients, or nil before this broker serves clients.
	Security() Security
	// TopicConfigs returns the effective configuration of a topic.
	TopicConfigs(name string) []wire.ConfigEntry
	// DeadLetterTopic returns the topic for the records that a share group could not process, or "".
	DeadLetterTopic(group wire.GroupID) string
	// Observe returns a report about all brokers, topics and groups, or nil before this broker serves clients. The caller must not
	// change the report.
	Observe(ctx context.Context) *wire.ClusterReport
	// Trend returns the history of a topic or a group. It is empty before this broker serves clients.
	Trend(ctx context.Context, q *wire.TrendRequest) *wire.Trend
	// GroupProgress describes a group, and explains why it is behind. The result names only the resources for which the function
	// sees returns true.
	GroupProgress(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error)
	// WatchGroup is like GroupProgress, but its answer can be two seconds old: all browsers that show the group share one
	// answer.
	WatchGroup(ctx context.Context, id wire.GroupID, sees func(wire.Resource) bool) (*wire.GroupProgress, error)
	// AskGroup sends a request to the coordinator of the group that the request names.
	AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error)
	// ExplainBroker explains whether a broker and its disks work.
	ExplainBroker(ctx context.Context, id wire.BrokerID) (wire.Diagnosis, error)
	// ExplainPartition explains why a partition is offline, under-replicated or slow.
	ExplainPartition(ctx context.Context, topic string, partition int32) (wire.Diagnosis, error)
	// LeaderFailures says for each partition what happens if its leader fails now. The answer has one element for each partition.
	LeaderFailures(ctx context.Context, partitions []wire.TopicPartition) []wire.Outlook
	// BrokerFailure says what happens if a broker fails now. The result names only the topics for which the function sees
	// returns true.
	BrokerFailure(ctx context.Context, id wire.BrokerID, sees func(topic string) bool) wire.BrokerOutlook
	// Balance returns the shares of the brokers and the moves of the planner. The caller must not change the answer.
	Balance(ctx context.Context) (wire.Balance, error)
	// Backups describes the backups of the cluster, without the progress of running work.
	Backups() wire.BackupStatus
	// MirrorNames returns the names of the cluster's mirrors, sorted. It does not wait.
	MirrorNames() []string
	// MirrorOf returns the name of the mirror that copies a topic, or "" if the topic is writable. It does not wait.
	MirrorOf(topic string) string
	// DescribeMirrors returns the state of mirrors. It waits a few seconds at most, and for a source only with q.Groups.
	DescribeMirrors(ctx context.Context, q wire.DescribeMirrors) (wire.MirrorList, error)
	// ListActors lists actors of all brokers. The list is empty before this broker serves clients.
	ListActors(ctx context.Context, q *wire.ListActors) *wire.ActorList
	// KillActor makes an actor of a broker panic, if that broker allows it.
	KillActor(ctx context.Context, broker wire.BrokerID, q *wire.KillActor) error
}

// Topics reads and changes topics and their records, also if other brokers lead the partitions. Callers must check permissions
// themselves.
type Topics interface {
	wire.TopicBackend

	Browse(ctx context.Context, q *wire.Browse) []wire.BrowsedPartition
	ListOffsetsElsewhere(ctx context.Context, queries []wire.ListOffsets) []wire.ListedOffset
	Produce(p *wire.Produce)
	Validation() record.Registry
	AlterConfigs(ctx context.Context, changes []wire.AlterConfigs, validateOnly bool) []error
	AlterReassignments(ctx context.Context, req wire.AlterReassignments) ([]wire.PartitionOutcome, error)
}

// Transactions lists and ends transactions, also if other brokers coordinate them. Callers must check permissions themselves.
type Transactions interface {
	// OpenTransactions returns the open transactions. Unless fresh is true, the list can be two seconds old. The caller must not
	// change the list.
	OpenTransactions(ctx context.Context, fresh bool) wire.OpenTransactions
	AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error)
	WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers
}

// Schemas is the built-in schema registry, as package wire/registry serves it.
type Schemas interface {
	// Enabled reports whether the cluster has the registry.
	Enabled() bool
	// Call answers a request of Confluent's API. It checks the permissions of the client.
	Call(ctx context.Context, client rights.Client, q *wire.RegistryRequest) *wire.RegistryResponse
}

// Config has the settings of the console.
type Config struct {
	Version           string          // version of the broker, for the pages
	Warnings          func() []string // advice for operators, such as to close an open port; all pages show it
	ReadHeaderTimeout time.Duration   // time for the header of a request to arrive
	IdleTimeout       time.Duration   // time between two requests on a connection
	WriteTimeout      time.Duration   // time for one answer; a profile that takes longer fails

	// AllowedHosts has the host names that requests may have, besides localhost and IP addresses. If it is empty, a server that
	// is not on loopback accepts all names.
	AllowedHosts []string
	// InSync returns nil if the broker is ready and has caught up since its start, and otherwise the reason.
	InSync func(context.Context) error

	// Authorizer says whether the broker checks permissions. Pages that need a permission then return status 503 until
	// the broker has the ACLs.
	Authorizer bool
	// Monitoring says whether the probes and the metrics need the permission to describe the cluster, as most pages do.
	Monitoring bool
	Logins     *sasl.Server                                      // checks passwords (PLAIN); nil: no password is accepted
	Certified  func(tls.ConnectionState) (wire.Principal, error) // user of a TLS certificate; nil: certificates identify no user
	Audit      *rights.Log                                       // may be nil
	Now        func() time.Time

	// Registry has the schemas with which the pages decode records. If it is nil, they use Schemas.
	Registry *schema.Registry
	// Schemas is the built-in schema registry. It may be nil.
	Schemas Schemas

	// ChaosToken is a secret. Each request to end an actor must contain it. /chaos/kill is off without a token, or if Kill
	// is nil.
	ChaosToken string
	// Kill ends an actor of the broker. The argument "how" must be "panic" or "stop". The errors wrap a wire.ErrorCode.
	Kill func(actor, how string) error
	// Faults answers the requests to /chaos/faults that have the token. It may be nil.
	Faults http.Handler
}

// DefaultConfig returns timeouts that allow profiles of up to five minutes.
func DefaultConfig() Config {
	return Config{
		Version:           "unknown",
		Warnings:          func() []string { return nil },
		InSync:            func(context.Context) error { return errors.New("this broker does not check its replicas") },
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       time.Minute,
		WriteTimeout:      5 * time.Minute,
		Now:               time.Now, //nolint:forbidigo // only tests and small programs keep this default
	}
}

// Validate returns an error if a timeout is not positive. Without a timeout, clients could hold connections for ever.
func (c Config) Validate() error {
	if c.ReadHeaderTimeout <= 0 || c.IdleTimeout <= 0 || c.WriteTimeout <= 0 {
		return errors.New("console: every timeout must be more than 0")
	}
	return nil
}

const maxHeaderBytes = 16 << 10

// Console is the admin server.
type Console struct {
	config   Config
	source   Source
	sessions sessions
	loopback bool // whether only this machine can reach the port
	server   *http.Server
	log      *slog.Logger
	logins   web.Logins

	allSchemas *schema.Registry // see newAllSchemas

	searching   chan struct{} // one element for each running search by a field
	downloading chan struct{} // one element for each running download

	monitoringPaths []string // paths of the probes and the metrics
}

// New returns a console for a broker. The parameter "metrics" has the handlers of the pages for Prometheus, by path.
func New(source Source, metrics map[string]http.Handler, log *slog.Logger, config Config) (*Console, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	c := &Console{config: config, source: source, log: log, searching: make(chan struct{}, 1), downloading: make(chan struct{}, maxDownloads)}
	c.logins = web.Logins{Listener: Listener, Log: log, Now: config.Now}
	c.monitoringPaths = slices.AppendSeq([]string{healthPath, readyPath, inSyncPath}, maps.Keys(metrics))
	c.allSchemas = c.newAllSchemas()
	c.server = newServer(c.routes(metrics), log, config)
	return c, nil
}

func newServer(handler http.Handler, log *slog.Logger, config Config) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: config.ReadHeaderTimeout,
		ReadTimeout:       2 * config.ReadHeaderTimeout,
		WriteTimeout:      config.WriteTimeout,
		IdleTimeout:       config.IdleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// Serve serves the connections of listener until Shutdown, and then returns nil.
func (c *Console) Serve(listener net.Listener) error {
	c.loopback = wire.IsLoopback(wire.HostOf(listener.Addr()))
	c.server.Handler = c.checkHosts(c.server.Handler)
	if err := c.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("admin server: %w", err)
	}
	return nil
}

// Shutdown stops listening and waits until the requests in progress are answered. If ctx ends first, Shutdown closes their
// connections.
func (c *Console) Shutdown(ctx context.Context) error {
	if err := c.server.Shutdown(ctx); err != nil {
		return c.server.Close()
	}
	return nil
}

func (c *Console) routes(metrics map[string]http.Handler) http.Handler {
	files, err := fs.Sub(assets, "assets")
	if err != nil {
		panic(err) // the directory is embedded
	}
	mux := http.NewServeMux()
	for _, one := range c.table(metrics, http.FileServerFS(files)) {
		mux.Handle(one.pattern, c.guard(one.action, one.handler))
	}
	return safely(http.NewCrossOriginProtection().Handler(mux))
}

// route has a path, an action and a handler. Each visitor of the path needs the permission for this action. Many handlers
// check further permissions, for example to delete a topic.
type route struct {
	pattern string
	action  *rights.Action
	handler http.Handler
}

func (c *Console) table(metrics map[string]http.Handler, files http.Handler) []route {
	monitoring := rights.Free
	if c.config.Monitoring {
		monitoring = rights.SeeConsole
	}
	routes := []route{
		{"GET /{$}", rights.SeeConsole, http.HandlerFunc(c.overview)},
		{"GET /topics", rights.SeeConsole, http.HandlerFunc(c.topics)},
		{"POST /topics", rights.SeeConsole, http.HandlerFunc(c.createTopic)},
		{"GET /topics/{name}", rights.SeeConsole, http.HandlerFunc(c.topic)},
		{"POST /topics/{name}/config", rights.SeeConsole, c.changeTopic(c.alterConfig)},
		{"POST /topics/{name}/partitions", rights.SeeConsole, c.changeTopic(c.addPartitions)},
		{"POST /topics/{name}/delete", rights.SeeConsole, c.changeTopic(c.deleteTopic)},
		{"GET /topics/{name}/records", rights.SeeConsole, http.HandlerFunc(c.records)},
		{"GET /topics/{name}/records.jsonl", rights.SeeConsole, http.HandlerFunc(c.downloadRecords)},
		{"POST /topics/{name}/records", rights.SeeConsole, http.HandlerFunc(c.send)},
		{"GET /topics/{name}/records/{partition}/{offset}", rights.SeeConsole, http.HandlerFunc(c.record)},
		{"POST /topics/{name}/records/{partition}/{offset}", rights.SeeConsole, http.HandlerFunc(c.sendAgain)},
		{"GET /topics/{name}/records/{partition}/{offset}/{part}", rights.SeeConsole, http.HandlerFunc(c.recordPart)},
		{"GET /groups", rights.SeeConsole, http.HandlerFunc(c.groups)},
		{"GET /groups/show", rights.SeeConsole, http.HandlerFunc(c.group)},
		{"GET /groups/reset", rights.SeeConsole, http.HandlerFunc(c.previewReset)},
		{"POST /groups/reset", rights.SeeConsole, http.HandlerFunc(c.reset)},
		{"GET " + schemasPath, rights.SeeConsole, http.HandlerFunc(c.subjects)},
		{"GET " + schemasPath + "/show", rights.SeeConsole, http.HandlerFunc(c.subject)},
		{"GET /events", rights.SeeConsole, http.HandlerFunc(c.events)},
		{"GET /explain", rights.SeeConsole, http.HandlerFunc(c.explainPartition)},
		{"GET /brokers", rights.SeeConsole, http.HandlerFunc(c.brokers)},
		{"GET /brokers/balance", rights.Balance, http.HandlerFunc(c.balance)},
		{"GET /brokers/{id}", rights.SeeConsole, http.HandlerFunc(c.broker)},
		{"POST /brokers/reassignments/cancel", rights.SeeConsole, c.changeCluster(c.cancelReassignment)},
		{"POST /brokers/transactions/abort", rights.SeeConsole, c.changeCluster(c.abortTransaction)},
		{"GET " + mirrorsPath, rights.DescribeMirrors, http.HandlerFunc(c.mirror)},
		{"GET " + mirrorsPath + "/{name}", rights.DescribeMirrors, http.HandlerFunc(c.mirror)},
		{"GET " + mirrorsPath + "/{name}/groups", rights.DescribeMirrors, http.HandlerFunc(c.mirrorGroups)},
		{"GET /actors", rights.SeeConsole, http.HandlerFunc(c.actors)},
		{"POST /actors/kill", rights.KillActor, http.HandlerFunc(c.killActor)},
		{"GET " + accessPath, rights.DescribeACLs, http.HandlerFunc(c.access)},
		{"POST " + accessPath, rights.AlterCredentials, http.HandlerFunc(c.addUser)},
		{"GET " + accessPath + "/user", rights.DescribeACLs, http.HandlerFunc(c.user)},
		{"POST " + accessPath + "/password", rights.AlterCredentials, c.changeUser(c.changePassword, userURL)},
		{"POST " + accessPath + "/delete", rights.AlterCredentials, c.changeUser(c.deleteUser, func(string) string { return accessPath })},
		{"POST " + accessPath + "/grant", rights.CreateACLs, c.changeUser(c.grant, userURL)},
		{"POST " + accessPath + "/revoke", rights.DeleteACLs, c.changeUser(c.revoke, userURL)},
		{"GET " + limitsPath, rights.DescribeClientQuotas, http.HandlerFunc(c.limits)},
		{"POST " + limitsPath, rights.AlterClientQuotas, http.HandlerFunc(c.changeLimit)},
		{"GET " + clientsPath, rights.ListClients, http.HandlerFunc(c.clients)},
		{"GET " + healthPath, monitoring, http.HandlerFunc(c.healthz)},
		{"GET " + readyPath, monitoring, http.HandlerFunc(c.readyz)},
		{"GET " + inSyncPath, monitoring, http.HandlerFunc(c.insyncz)},
		{"GET /debug/pprof/{$}", rights.Profile, http.HandlerFunc(c.profiles)},
		{"GET /debug/pprof/", rights.Profile, http.HandlerFunc(pprof.Index)},
		{"GET /debug/pprof/cmdline", rights.Profile, http.HandlerFunc(commandLine)},
		{"GET /debug/pprof/profile", rights.Profile, http.HandlerFunc(pprof.Profile)},
		{"GET /debug/pprof/symbol", rights.Profile, http.HandlerFunc(pprof.Symbol)},
		{"GET /debug/pprof/trace", rights.Profile, http.HandlerFunc(pprof.Trace)},

		{"GET /console.css", rights.Free, files},
		{"GET /console.js", rights.Free, files},
		{"GET /console.svg", rights.Free, files},
		{"GET " + loginPath, rights.Free, http.HandlerFunc(c.showLogin)},
		{"POST " + loginPath, rights.Free, http.HandlerFunc(c.logIn)},
		{"POST /logout", rights.Free, http.HandlerFunc(c.logOut)},
	}
	for path, handler := range metrics {
		routes = append(routes, route{"GET " + path, monitoring, handler})
	}
	return append(routes, c.chaosRoutes()...)
}

// chaosRoutes returns the routes whose handlers check the token instead of a permission.
func (c *Console) chaosRoutes() (routes []route) {
	if c.config.Kill != nil && c.config.ChaosToken != "" {
		routes = append(routes, route{"POST /chaos/kill", rights.Free, c.withToken(c.serveKill)})
	}
	if c.config.Faults != nil && c.config.ChaosToken != "" {
		routes = append(routes, route{"POST /chaos/faults", rights.Free, c.withToken(c.config.Faults.ServeHTTP)})
	}
	return routes
}

// commandLine does the same as pprof.Cmdline, but hides the values of settings, which can be passwords.
func commandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(withoutSettings(os.Args), "\x00")) // an error means that the client has disconnected
}

func withoutSettings(args []string) []string {
	shown := slices.Clone(args)
	for i, arg := range args {
		const flag = "--set"
		setting, joined := strings.CutPrefix(arg, flag+"=")
		if key, _, found := strings.Cut(setting, "="); found && (joined || i > 0 && args[i-1] == flag) {
			shown[i] = strings.TrimSuffix(arg, setting) + key + "=hidden"
		}
	}
	return shown
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // an error means that the client has disconnected
}

// contentPolicy lets pages load only files of this server.
const contentPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// safely adds headers that forbid browsers to run scripts of other sites, guess content types, show the page in a
// frame, or cache it.
func safely(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("X-Frame-Options", "DENY")
		header.Set("Referrer-Policy", "same-origin") // with no-referrer, browsers hide the origin of forms from CrossOriginProtection
		header.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}
