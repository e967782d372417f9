// Package tier moves the old records of tiered partitions into the store, and deletes them there. The rules are in
// cluster/tier, and the objects in storage/remote.
//
//	image --> scheduler actor --a goroutine for each job--> visit --put, list, delete--> store
//	  ^                                                       |
//	  '------------- controller <------AdvanceTier------------'
//
// A partition has at most one job at a time. Jobs have slots of their own, so a store that hangs delays neither
// replicas nor readers of the disk.
//
//	tiers.go      what the other parts of the broker call
//	scheduler.go  the actor: which partition gets a job, and when
//	visit.go      the steps of a leader; upload.go and sweep.go have the long ones
//	dropped.go    deletes the tiers of deleted topics, on the controller's broker
//	witness.go    proves that the store is the right one, and has the records
//	detached.go   finds the tiers that a recovery has lost
//	transfers.go  limits the rates
//	offload.go    uploads for a replica that a restore fills
//	status.go     what operators see, with collector.go and probe.go; collector.go sums it up, and probe.go tests the store
package tier

import (
	"context"
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/actors/twin"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// Tiers is this broker's part in tiered storage. All methods may be called from any goroutine.
type Tiers struct {
	Config
	url      string
	store    objects.Store // fails every call with storeErr, if that is not nil
	storeErr error
	cache    *remote.Cache
	watch    *twin.Watch

	ctx               context.Context //nolint:containedctx // ends when the broker stops
	stop              context.CancelFunc
	scheduler         *actor.PID
	copying, fetching pacer
	buffers           sync.Pool     // *[]byte for data objects
	proofs            chan struct{} // has an element for each running proof
	identity          identity
	search            search

	mu       sync.Mutex
	led      map[wire.TopicPartition]*partition // only the scheduler changes the map
	counters map[wire.TopicID]*Counters
	total    Counters
}

// Config lists what Tiers needs.
type Config struct {
	Sys        *system.System
	Controller *controller.Client
	Partitions *replica.Partitions
	Twins      *twin.Guard
	Static     map[string]string // the broker's own configuration
	// OpenStore opens a store; nil: objects.Open.
	OpenStore func(url string, access objects.Access) (objects.Store, error)
	// ProbeAll makes all brokers test their stores, with the patience of an upload.
	ProbeAll func(context.Context) []wire.StoreProbe
	// Kept returns which keys of the store the complete backups need. The sweeper calls it after it has seen an image
	// without a running backup. If Kept is nil, they need none.
	Kept func(context.Context) (func(key string) bool, error)
}

// Place returns the store of a broker with the given configuration. The URL is "" if the configuration has none.
func Place(static map[string]string) (url string, access objects.Access) {
	return static[settings.KeyTierURL], objects.Access{
		Endpoint: static[settings.KeyTierEndpoint], Region: static[settings.KeyTierRegion],
		Credentials: static[settings.KeyTierCredentials], AccessKeyID: static[settings.KeyTierAccessKeyID],
		SecretAccessKey: wire.NewSecret(static[settings.KeyTierSecretKey]),
		SessionToken:    wire.NewSecret(static[settings.KeyTierToken]),
		Addressing:      static[settings.KeyTierAddressing], KMSKeyID: static[settings.KeyTierKMSKeyID],
	}
}

// Start starts the scheduler. It does not contact the store.
func Start(cfg Config) (t *Tiers, err error) {
	t = &Tiers{Config: cfg, led: make(map[wire.TopicPartition]*partition), counters: make(map[wire.TopicID]*Counters)}
	if t.storeErr = t.open(); t.storeErr != nil {
		t.store = unavailable{t.storeErr}
	}
	t.ctx, t.stop = context.WithCancel(cfg.Sys.Lost())
	t.watch = cfg.Twins.Watch(t.ctx, twin.Place{
		Name: "tier", URL: t.url, Open: t.Store, Used: (*metadata.Local).UsesTierStore, Delay: (*metadata.Local).DeleteDelay,
	})
	t.proofs, t.identity.turn = make(chan struct{}, parallelProofs), make(chan struct{}, 1)
	t.copying = newPacer(cfg.Sys, func() int64 { return t.settings().CopyRate })
	t.fetching = newPacer(cfg.Sys, func() int64 { return t.settings().FetchRate })
	t.cache = remote.NewCache(remote.CacheConfig{
		Context: t.ctx, Now: cfg.Sys.Now, Transfer: t.download,
		Limits: func() remote.Limits {
			s := t.settings()
			return remote.Limits{Bytes: s.CacheBytes, Downloads: s.Readers, Patience: s.ListTimeout}
		},
	})
	if t.url != "" {
		cfg.Sys.Go(t.watchStore)
	}
	t.scheduler, err = cfg.Sys.SpawnVital("tiers", func() actor.Actor { return &scheduler{Tiers: t} })
	return t, err
}

func (t *Tiers) open() (err error) {
	url, access := Place(t.Static)
	if url == "" {
		return fmt.Errorf("broker %d has no %s: give it the value that the other brokers have, and restart it", t.Sys.Self, settings.KeyTierURL)
	}
	if t.url, err = objects.ParseURL(url); err != nil {
		return err
	}
	if t.OpenStore == nil {
		t.OpenStore = objects.Open
	}
	store, err := t.OpenStore(t.url, access)
	t.store = objects.Retrying(store)
	return err
}

// Stop ends all jobs and downloads. The next leaders take the work up again.
func (t *Tiers) Stop() {
	t.stop()
	t.Sys.Stop(t.scheduler)
}

// URL returns remote.storage.url, or "".
func (t *Tiers) URL() string { return t.url }

// Store returns the store, or the reason why this broker has none.
func (t *Tiers) Store() (objects.Store, error) { return t.store, t.storeErr }

// Reader returns a reader for the records of a head.
func (t *Tiers) Reader(tp wire.TopicPartition, head *tier.Head) remote.Reader {
	return remote.Reader{Cache: t.cache, Folder: t.folder(tp), Head: head}
}

// Trim sends a leader's deletion of records to the controller.
func (t *Tiers) Trim(ctx context.Context, order metadata.TrimTier) error {
	return t.Controller.AskForError(ctx, order)
}

// ImageChanged informs the scheduler of what concerns it. The broker actor calls it after it has published an image.
func (t *Tiers) ImageChanged(before, image *metadata.Local, delta *metadata.Delta) {
	if t.Searching() && t.registered(image) {
		t.search.begin.Do(func() { t.Sys.Go(t.searchDetached) })
	}
	changed := &partitionsChanged{}
	for _, d := range delta.Topics {
		first := wire.TopicPartition{Topic: d.ID}
		_, was := before.Tier(first)
		if _, is := image.Tier(first); was || is {
			changed.topics = append(changed.topics, d)
		}
	}
	if len(changed.topics) > 0 || before.Controller() != image.Controller() || len(delta.Brokers) > 0 {
		t.Sys.Send(t.scheduler, changed)
	}
}

func (t *Tiers) settings() metadata.TierSettings { return t.Sys.Image.Load().TierSettings() }

func (t *Tiers) folder(tp wire.TopicPartition) remote.Folder {
	return remote.Folder{Store: t.store, Cluster: t.Sys.Image.Load().ClusterID(), TopicPartition: tp}
}

// registered reports whether an image has this process. A starting broker first applies older images.
func (t *Tiers) registered(image *metadata.Local) bool {
	r, ok := image.Registration(image.Self)
	return ok && r.Incarnation == t.Sys.Incarnation
}
