//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// The tests in this file stop the store at one request, so they do not depend on a seed. Each must fail with one bug of package planted.

// playTiered calls f with a cluster without load. The written records are in the tiered topic, and have left the disks.
func playTiered(t *testing.T, f func(s *scenario, tiered topic, written records)) {
	virtual.Run(t, func(w *virtual.World) {
		chosen := plain(3)
		chosen.Tiering = true
		chosen.BackupsBesideTiers = true
		s := newScenario(w, chosen, rand.New(rand.NewPCG(0, 1)))
		s.found()
		topics := s.topics()
		tiered := topics[slices.IndexFunc(topics, func(t topic) bool { return t.name == tieredTopic })]
		s.createTopic(tiered)
		written := s.fillTopic(tiered)
		s.Await("tiering frees the disk", func(ctx context.Context) error { return s.hasFreed(ctx, tieredTopic) })
		time.Sleep(10 * time.Second) // the followers free their disks too
		f(s, tiered, written)
	})
}

// stallPuts makes the puts of some keys wait until resume gives them their outcome. It calls cause, and returns once such a put waits.
func (s *scenario) stallPuts(wanted func(key string) bool, cause func()) (resume func(outcome error)) {
	var stalled atomic.Bool
	var result error
	waiting, cancel := context.WithCancel(s.T.Context())
	s.Store(tierURL).SetFault(func(op, key string) error {
		if op != objectstest.Put || !wanted(key) {
			return nil
		}
		stalled.Store(true)
		<-waiting.Done()
		return result
	})
	cause()
	s.Await("a put stalls", func(context.Context) error {
		if !stalled.Load() {
			return errors.New("no such put has begun")
		}
		return nil
	})
	return func(outcome error) {
		s.Store(tierURL).SetFault(nil)
		result = outcome
		cancel()
	}
}

func isInTier(key string) bool { return strings.Contains(key, "/tiers/") }

// The planted bug is head-before-objects.
func TestTierStaysReadableIfLeaderDiesBeforeManifestIsStored(t *testing.T) {
	playTiered(t, func(s *scenario, tiered topic, written records) {
		s.lead(tieredTopic, 1, 2, 3)
		isManifest := func(key string) bool { return isInTier(key) && strings.HasSuffix(key, ".manifest") }
		resume := s.stallPuts(isManifest, func() { maps.Copy(written, s.fillTopic(tiered)) })
		start := s.kill(s.member(1))
		time.Sleep(progressLimit)
		resume(objects.ErrBusy)
		start()
		s.expect("the tiered topic", s.read(s.members, tiered).equal(written))
	})
}

// The planted bug is sweep-during-backup.
func TestNoObjectOfTierIsDeletedWhileBackupRuns(t *testing.T) {
	playTiered(t, func(s *scenario, _ topic, written records) {
		ended := make(chan error, 1)
		isManifest := func(key string) bool { return !isInTier(key) && strings.Contains(key, "manifest") }
		resume := s.stallPuts(isManifest, func() {
			go func() { ended <- s.load.backUp(s.T.Context(), s.admin, client.NewBackup{}) }()
		})
		time.Sleep(10 * time.Second) // a sweep from before the backup may still finish
		store := s.Store(tierURL)
		before := slices.DeleteFunc(store.Keys(""), func(key string) bool { return !isInTier(key) })
		s.Must("delete the records", func(ctx context.Context) error {
			_, err := s.admin.DeleteRecords(ctx, tieredTopic, 0, wire.Offset(len(written)))
			return err
		})
		time.Sleep(30 * time.Second) // many rounds of the sweeper
		for _, key := range before {
			if store.Content(key) == nil {
				s.expect("the tier during a backup", fmt.Errorf("%s was deleted", key))
			}
		}
		resume(nil)
		s.expect("the backup", <-ended)
		s.beginRestore(s.admin, client.NewRestore{Topic: tieredTopic, As: "restored"})()
		got := records{}
		for at, r := range s.read(s.members, topic{name: "restored"}) {
			at.Topic = tieredTopic
			got[at] = r
		}
		s.expect("the restore", got.equal(written))
	})
}
