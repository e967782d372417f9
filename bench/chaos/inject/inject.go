// Package inject lets a running broker disturb its own disks and its connections to other brokers. So tests of faults
// need neither root nor features of the kernel.
//
//	inject.go  an Order says which faults are on; clients with the chaos token send it to the admin port
//	links.go   connections to other brokers: cut, slow or lossy
//	disk.go    disks: slow, full or failing
//	power.go   a power cut: the broker dies, and its disk loses writes that were not synced
//
// Command troupe uses the package only for brokers with --chaos-token-file. If a broker was started without this flag, no
// order can switch faults on. The faults are in the broker, and not in a proxy or a file system, for three reasons. The
// same faults work on a laptop and in an operator's cluster. Gossip (UDP) that passes a proxy would arrive from the
// wrong address. A power cut must lose exactly the unsynced writes, which only the broker knows.
//
// Each order has a time limit. If the program that sent the order dies, the faults still end.
package inject

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Order says which faults are on. Each Order replaces the previous one, so an empty Order ends all faults.
type Order struct {
	ForMillis int64  `json:"for_ms"` // the faults end after this time
	Disk      Disk   `json:"disk"`
	Links     []Link `json:"links"`

	// PowerCut ends the process at once, and there is no answer. The disk loses a part of the writes that were not synced.
	PowerCut bool `json:"power_cut"`
	// ClockMillis is added to the time of the broker's clock, from the next start of the broker on.
	ClockMillis *int64 `json:"clock_ms"`
}

// Counts says which broker answers, and how much the faults have disturbed it since the previous Order.
type Counts struct {
	Broker  int32  `json:"broker"`  // broker id, or -1 before the broker serves clients
	Kafka   string `json:"kafka"`   // address for clients
	Cluster string `json:"cluster"` // address for other brokers

	Links int64 `json:"links"` // reads, writes and packets that were held back, delayed or dropped
	Disk  int64 `json:"disk"`  // writes and syncs that failed or were delayed
}

const (
	maxOrderBytes = 64 << 10
	maxOrderTime  = 10 * time.Minute
	maxClockError = 24 * time.Hour
)

// Injector injects faults into the broker of this process.
type Injector struct {
	directory string        // first log directory
	clock     time.Duration // difference between this process's clock and the real time

	mu     sync.Mutex
	saved  saved       // state for the next start of the broker
	ending *time.Timer // ends the faults of the current order

	links *links
	disk  *faultyDisk

	linksHit, diskHit atomic.Int64
	self              atomic.Pointer[Counts] // only the id and the addresses of the broker
}

// Serves sets the broker id and the addresses for Counts. The broker calls it once it serves clients.
func (i *Injector) Serves(broker int32, kafka, cluster string) {
	i.self.Store(&Counts{Broker: broker, Kafka: kafka, Cluster: cluster})
}

// saved is the content of the file that carries the effects of faults over to the next start of the broker.
type saved struct {
	PowerCuts   int   `json:"power_cuts"` // number of simulated power cuts, which is part of the boot id
	ClockMillis int64 `json:"clock_ms"`
}

const savedFile = "injected-faults.json"

// New returns an Injector without faults. directory is the first log directory of the broker.
func New(directory string) (*Injector, error) {
	i := &Injector{directory: directory}
	text, err := os.ReadFile(i.savedFile())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if err == nil {
		if err := json.Unmarshal(text, &i.saved); err != nil {
			return nil, fmt.Errorf("%s: %w; remove the file, which only injected faults need", i.savedFile(), err)
		}
	}
	i.clock = time.Duration(i.saved.ClockMillis) * time.Millisecond
	i.self.Store(&Counts{Broker: -1})
	i.links = newLinks(&i.linksHit)
	i.disk = newFaultyDisk(&i.diskHit)
	return i, nil
}

func (i *Injector) savedFile() string { return filepath.Join(i.directory, savedFile) }

func (i *Injector) save() error {
	text, err := json.Marshal(i.saved)
	if err != nil {
		return err
	}
	return os.WriteFile(i.savedFile(), text, 0o600)
}

// Now returns the time of the broker's clock. The difference from the real time stays the same while the broker runs. So a wrong clock
// does not change how fast time passes.
func (i *Injector) Now() time.Time {
	return time.Now().Add(i.clock)
}

// BootID returns the id of the current boot of the machine, which changes with each simulated power cut.
func (i *Injector) BootID() string {
	id := disk.BootID()
	if id != "" && i.saved.PowerCuts > 0 {
		id += fmt.Sprintf(" after %d simulated power cuts", i.saved.PowerCuts)
	}
	return id
}

// ServeHTTP carries out an Order, and answers with the Counts of the previous one. The caller has checked the chaos token.
func (i *Injector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var order Order
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOrderBytes))
	body.DisallowUnknownFields()
	err := body.Decode(&order)
	if err == nil && body.Decode(&struct{}{}) != io.EOF {
		err = errors.New("more than one value")
	}
	if err == nil {
		err = order.validate()
	}
	if err != nil {
		http.Error(w, "invalid faults: "+err.Error(), http.StatusBadRequest)
		return
	}
	counts, err := i.Inject(order)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(counts) // fails only if the client has gone
}

func (o *Order) validate() error {
	lasts := len(o.Links) > 0 || o.Disk != (Disk{})
	switch limit := maxOrderTime.Milliseconds(); {
	case lasts && (o.ForMillis <= 0 || o.ForMillis > limit):
		return fmt.Errorf("for_ms is %d, want a number from 1 to %d", o.ForMillis, limit)
	case o.ClockMillis != nil && (*o.ClockMillis < -maxClockError.Milliseconds() || *o.ClockMillis > maxClockError.Milliseconds()):
		return fmt.Errorf("clock_ms is %d, want at most a day", *o.ClockMillis)
	}
	for _, l := range o.Links {
		if err := l.validate(); err != nil {
			return err
		}
	}
	return o.Disk.validate()
}

// Inject carries out a valid Order.
func (i *Injector) Inject(o Order) (Counts, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	counts := *i.self.Load()
	counts.Links, counts.Disk = i.linksHit.Swap(0), i.diskHit.Swap(0)
	if i.ending != nil {
		i.ending.Stop()
	}
	i.apply(o.Links, o.Disk)
	if len(o.Links) > 0 || o.Disk != (Disk{}) {
		i.ending = time.AfterFunc(time.Duration(o.ForMillis)*time.Millisecond, func() { i.apply(nil, Disk{}) })
	}
	if o.ClockMillis != nil {
		i.saved.ClockMillis = *o.ClockMillis
		if err := i.save(); err != nil {
			return counts, err
		}
	}
	if o.PowerCut {
		return counts, i.cutPower()
	}
	return counts, nil
}

func (i *Injector) apply(l []Link, d Disk) {
	i.links.set(l)
	i.disk.faults.Store(&d)
}
