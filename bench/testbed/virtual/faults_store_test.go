//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

// disturbStores causes any fault of the stores.
func (s *scenario) disturbStores() (mend func()) {
	return pick(s.rng, s.delayStores, s.fakeStores, s.swapStores)()
}

// delayStores makes the stores slow, hang, fail, or lose their answers.
func (s *scenario) delayStores() (mend func()) {
	how := pick(s.rng, "are slow", "hang", "are down", "lose their answers")
	s.note("the stores %s", how)
	unavailable := func(string, string) error { return objects.ErrBusy }
	set := func(before, after objectstest.Fault) {
		for _, url := range []string{tierURL, backupURL} {
			s.Store(url).SetFault(before)
			s.Store(url).SetFaultAfter(after)
		}
	}
	mended := make(chan struct{})
	switch how {
	case "are slow":
		set(func(string, string) error { time.Sleep(3 * time.Second); return nil }, nil)
	case "hang":
		set(func(string, string) error { <-mended; return nil }, nil)
	case "are down":
		set(unavailable, nil)
	default:
		set(nil, unavailable)
	}
	return func() {
		set(nil, nil)
		close(mended)
	}
}

// forgetful is a store that confirms writes, and drops them.
type forgetful struct{ objects.Store }

func (forgetful) Put(context.Context, string, []byte) error { return nil }

// gateway answers each request with success and a web page.
type gateway struct{ forgetful }

func (gateway) Get(context.Context, string, int64, int64) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("<html><body>Please sign in</body></html>")), nil
}

// fakeStores makes the stores lie to some brokers.
func (s *scenario) fakeStores() (mend func()) {
	if s.oneIn(2) {
		return s.mount("drop all writes", func(url string) objects.Store { return forgetful{s.Store(url)} })
	}
	return s.mount("are a web page", func(string) objects.Store { return gateway{forgetful{objectstest.NewMemory()}} })
}

// swapStores shows empty stores to some brokers, as if a share were not mounted. Their content is lost afterwards.
func (s *scenario) swapStores() (mend func()) {
	if s.Tiering { // until then, one empty store is as right as another
		s.Await("the cluster uses its store", func(ctx context.Context) error { return s.hasFreed(ctx, tieredTopic) })
	}
	shared := map[string]objects.Store{tierURL: objectstest.NewMemory(), backupURL: objectstest.NewMemory()}
	how, storeAt := "are empty", func(url string) objects.Store { return shared[url] }
	if s.oneIn(2) {
		how, storeAt = "are empty and differ", func(string) objects.Store { return objectstest.NewMemory() }
	}
	var empty []objects.Store
	unmount := s.mount(how, func(url string) objects.Store {
		empty = append(empty, storeAt(url))
		return empty[len(empty)-1]
	})
	return func() {
		unmount()
		for _, store := range empty {
			found, err := store.List(s.T.Context(), "")
			s.expect("list a store", err)
			s.misplaced = append(s.misplaced, found...)
		}
	}
}

// isMisplaced reports whether a backup was finished in a store that is gone.
func (s *scenario) isMisplaced(b backup) bool {
	return slices.ContainsFunc(s.misplaced, func(o objects.Object) bool {
		return strings.Contains(o.Key, b.id) && strings.Contains(o.Key, "manifest")
	})
}

// hasFreed returns an error unless the first records of a topic have left the disk of their leader.
func (s *scenario) hasFreed(ctx context.Context, topic string) error {
	s.load.hurry()
	start, _, err := s.admin.ListOffset(ctx, topic, 0, wire.EarliestLocalTimestamp)
	if err == nil && start == 0 {
		return errors.New("the disk has all records")
	}
	return err
}

// mount replaces the stores of all brokers, or of some.
func (s *scenario) mount(how string, storeAt func(url string) objects.Store) (mend func()) {
	one := pick(s.rng, s.members...)
	brokers := pick(s.rng, s.members, s.members, s.others(one), []*virtual.Broker{one})
	s.note("for %v, the stores %s", brokers, how)
	var unmounts []func()
	for _, b := range brokers {
		unmounts = append(unmounts, b.Mount(tierURL, storeAt(tierURL)), b.Mount(backupURL, storeAt(backupURL)))
	}
	return func() {
		s.note("the stores are right again")
		s.mendAll(unmounts, 300*time.Millisecond)
	}
}
