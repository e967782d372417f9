package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/actors/tier"
	"github.com/troupe-mq/troupe/actors/twin"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Backups is this broker's part in the backups and restores of the cluster. All methods may be called from any goroutine.
type Backups struct {
	Config

	url    string // backup.url, or ""
	access objects.Access
	key    wire.Secret

	ctx      context.Context //nolint:containedctx // ends when the broker stops
	stop     context.CancelFunc
	director *actor.PID
	copier   copier
	filler   filler
	keeper   *archive.Keeper
	watch    *twin.Watch

	making         atomic.Pointer[maker]   // nil unless this broker makes a backup
	restoreProblem atomic.Pointer[trouble] // what keeps this broker from creating the topics of a restore, or nil
}

// Config lists what Backups needs.
type Config struct {
	Sys        *system.System
	Controller *controller.Client
	Partitions *replica.Partitions
	Tiers      *tier.Tiers
	Twins      *twin.Guard
	// SourceEnd asks the source of a mirrored partition for its high watermark.
	SourceEnd func(context.Context, wire.TopicPartition) (wire.Offset, error)
	// Halt stops or resumes the commits of the coordinators of transactions on this broker.
	Halt   func(context.Context, *wire.HaltTransactions) *wire.HaltedTransactions
	Static map[string]string // the broker's own configuration
	// OpenStore opens a store; nil: objects.Open.
	OpenStore func(url string, access objects.Access) (objects.Store, error)
}

// Place returns where a broker with the given configuration stores backups. The URL is "" if the configuration has none.
func Place(static map[string]string) (url string, access objects.Access) {
	return static[settings.KeyBackupURL], objects.Access{
		Endpoint: static[settings.KeyBackupEndpoint], Region: static[settings.KeyBackupRegion], Credentials: static[settings.KeyBackupCredentials],
		AccessKeyID: static[settings.KeyBackupAccessKeyID], SecretAccessKey: wire.NewSecret(static[settings.KeyBackupSecretKey]),
		SessionToken: wire.NewSecret(static[settings.KeyBackupToken]),
		Addressing:   static[settings.KeyBackupAddressing], KMSKeyID: static[settings.KeyBackupKMSKeyID],
	}
}

// Start starts the director, and registers the handlers for the requests of other brokers.
func Start(cfg Config) (b *Backups, err error) {
	if cfg.OpenStore == nil {
		cfg.OpenStore = objects.Open
	}
	b = &Backups{Config: cfg, key: wire.NewSecret(cfg.Static[settings.KeyBackupKey]), keeper: archive.NewKeeper()}
	if b.url, b.access = Place(cfg.Static); b.url != "" {
		if b.url, err = objects.ParseURL(b.url); err != nil {
			return nil, fmt.Errorf("%s: %w", settings.KeyBackupURL, err)
		}
	}
	b.ctx, b.stop = context.WithCancel(cfg.Sys.Lost())
	b.watch = cfg.Twins.Watch(b.ctx, twin.Place{
		Name: "backup", URL: b.url, Used: usesStore, Delay: expiryDelay,
		Open: func() (objects.Store, error) {
			store, err := b.OpenStore(b.url, b.access)
			return objects.Retrying(store), err
		},
	})
	b.copier = copier{backups: b, cuts: make(map[uint64]*localCut)}
	b.filler = filler{backups: b, loading: make(chan struct{}, 1), slots: make(chan struct{}, parallelFills)}
	handle(b, wire.KindHaltTransactions, b.Halt)
	handle(b, wire.KindCutPartitions, b.copier.cut)
	handle(b, wire.KindCopyRecords, b.copier.copy)
	handle(b, wire.KindBackupProgress, b.progress)
	b.director, err = cfg.Sys.SpawnVital("backups", func() actor.Actor { return &director{Backups: b} })
	return b, err
}

// Stop ends all work. The next controller takes it up again.
func (b *Backups) Stop() {
	b.stop()
	b.Sys.Send(b.director, &reconsider{})
	b.copier.endAll()
}

// ImageChanged wakes the director if it may have work. The broker actor calls ImageChanged after it has published an image.
func (b *Backups) ImageChanged(before, image *metadata.Local, delta *metadata.Delta) {
	if restore := image.Restore(); !restore.Runs() {
		b.filler.forget(restore.Number)
	}
	was, is := before.Backups(), image.Backups()
	backupChanged := was.Order.Number != is.Order.Number || was.Running != is.Running || isScheduled(before) != isScheduled(image)
	roleChanged := directs(before, b.Sys.Incarnation) != directs(image, b.Sys.Incarnation)
	if backupChanged || roleChanged || before.Restore().Number != image.Restore().Number || len(delta.Configs) > 0 {
		b.Sys.Send(b.director, &reconsider{})
	}
}

// open returns the archive at a URL, or at backup.url for "".
func (b *Backups) open(url string) (*archive.Archive, error) { return b.openPatiently(url, 0) }

// openPatiently is like open, but the archive waits for a store that fails; see objects.Patient.
func (b *Backups) openPatiently(url string, patience time.Duration) (*archive.Archive, error) {
	if url == "" {
		url = b.url
	}
	if url == "" {
		return nil, wire.Errorf(wire.InvalidConfig,
			"broker %d has no place for backups: set backup.url on all brokers, such as file:///mnt/backups or s3://bucket/prefix, and restart them",
			b.Sys.Self)
	}
	store, err := b.OpenStore(url, b.access)
	if err != nil {
		return nil, wire.Errorf(wire.InvalidConfig, "broker %d cannot use %s: %v", b.Sys.Self, url, err)
	}
	return archive.New(objects.Patient(store, patience), b.Sys.Now), nil
}

// message is the pointer to a message of type T.
type message[T any] interface {
	*T
	wire.Message
}

// handle registers the function that answers a kind of request from other brokers.
func handle[Q any, M message[Q], R wire.Message](b *Backups, kind wire.Kind, answer func(context.Context, M) R) {
	b.Sys.Forwards.Handle(kind, system.Answering(func(ctx context.Context, q M) (wire.Message, error) { return answer(ctx, q), nil }))
}

// ask sends a request to a broker. If that is this broker, ask calls the function "here" instead.
func ask[Q wire.Message, R any, M message[R]](
	ctx context.Context, b *Backups, to wire.BrokerID, kind wire.Kind, q Q, here func(context.Context, Q) M,
) (M, error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	if to == b.Sys.Self {
		return here(ctx, q), nil
	}
	peer, _ := b.Sys.Peer(to)
	reply := M(new(R))
	if err := b.Sys.Forwards.Call(ctx, peer, kind, q, reply); err != nil {
		return nil, fmt.Errorf("broker %d does not answer: %s", to, textOf(err))
	}
	return reply, nil
}

// forEach calls f for all brokers at the same time. It returns the error of the broker with the lowest id, or a fatal one.
func forEach[T any](work map[wire.BrokerID]T, f func(wire.BrokerID, T) error) error {
	ids := slices.Sorted(maps.Keys(work))
	errs := make([]error, len(ids))
	var calls sync.WaitGroup
	for i, id := range ids {
		calls.Go(func() { errs[i] = f(id, work[id]) })
	}
	calls.Wait()
	if i := slices.IndexFunc(errs, isFatal); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errs...)
}

// fatalError is an error after which a backup is not tried again.
type fatalError struct{ error }

func isFatal(err error) bool { return errors.As(err, new(fatalError)) }

// textOf returns the text of an error without the name of its code.
func textOf(err error) string {
	if coded, ok := err.(*wire.CodedError); ok { //nolint:errorlint // a wrapping error has more to say
		return coded.Message
	}
	return err.Error()
}

// refusal gives an error of the store a code, so that a client sees its text, and does not repeat the request.
func refusal(err error) error {
	switch {
	case err == nil || wire.Code(err) != wire.UnknownServerError:
		return err
	case errors.Is(err, archive.ErrNoBackup):
		return wire.Errorf(wire.ResourceNotFound, "%v", err)
	}
	return wire.Errorf(wire.InvalidRequest, "%v", err)
}

// trouble is why a restore does not go on.
type trouble struct {
	text    string
	lasting bool // an operator has to act
}

func troubleOf(b *Backups, err error) *trouble {
	lasting := archive.Permanent(err) || errors.Is(err, wire.InvalidConfig) || errors.Is(err, archive.ErrWrongKey) || errors.Is(err, errNoRoom)
	return &trouble{fmt.Sprintf("broker %d: %s", b.Sys.Self, textOf(err)), lasting}
}
