package sim

import (
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// lateLimit is how long after its beginning a call can take effect.
const lateLimit = 4 * time.Second

var (
	errBucket   = errors.New("the bucket does not answer")
	errNotFound = errors.New("no such object")
	errLater    = errors.New("the partition has changed")
)

// bucket is the store of objects.
type bucket struct {
	objects   map[objectKey]*object
	keys      []objectKey // in the order of their puts, since the order of a map differs between runs
	downUntil time.Duration
}

type objectKey struct {
	partition int
	tier.Name
}

// object is a manifest, a page, which has only entries, or a data object, which has only chunks.
type object struct {
	tier.Manifest
	chunks []chunk // by Entry.Position
}

// chunk has batches, and the aborted transactions with records among them.
type chunk struct {
	batches []batch
	aborted []abortedTransaction
}

// folder reads the objects of a partition.
type folder func(tier.Name) (*object, error)

// folder returns a folder that answers at once and without faults.
func (b *bucket) folder(partition int) folder {
	return func(name tier.Name) (*object, error) {
		if o := b.objects[objectKey{partition, name}]; o != nil {
			return o, nil
		}
		return nil, errNotFound
	}
}

func (f folder) manifest(name tier.Name) (*tier.Manifest, error) {
	if name == (tier.Name{}) {
		return new(tier.Manifest), nil
	}
	o, err := f(name)
	if err != nil {
		return nil, err
	}
	return &o.Manifest, nil
}

func (f folder) pages(page tier.Entry) ([]tier.Entry, error) {
	o, err := f(page.Object)
	if err != nil {
		return nil, err
	}
	return o.Entries, nil
}

// chunk returns the batches of an entry that have records in [from, to).
func (f folder) chunk(e tier.Entry, from, to wire.Offset) (chunk, error) {
	o, err := f(e.Object)
	if err != nil {
		return chunk{}, err
	}
	c := o.chunks[e.Position]
	c.batches = between(c.batches, from, min(to, e.To))
	return c, nil
}

// between returns the batches with records in [from, to).
func between(batches []batch, from, to wire.Offset) []batch {
	if from >= to {
		return nil
	}
	return batches[indexOf(batches, from):min(indexOf(batches, to-1)+1, len(batches))]
}

// job takes the place of a goroutine that waits for the bucket. It is a coroutine, which runs only within events.
type job struct {
	*tiers
	owner   *play.Process // nil if the job never dies
	suspend func(struct{}) bool
	resume  func() (struct{}, bool)
	stop    func()
}

// repeat starts a job that does some work again and again, with random pauses up to the given length.
func (t *tiers) repeat(owner *play.Process, pause time.Duration, work func(*job) error) {
	j := &job{tiers: t, owner: owner}
	j.resume, j.stop = iter.Pull(func(suspend func(struct{}) bool) {
		for j.suspend = suspend; j.sleep(t.w.Between(pause/10, pause)); {
			_ = work(j) // the next round tries again
		}
	})
	t.jobs = append(t.jobs, j)
	j.resume()
}

func (t *tiers) stopJobs() {
	for _, j := range t.jobs {
		j.stop()
	}
}

// sleep lets simulated time pass. It returns false at the end of the simulation.
func (j *job) sleep(d time.Duration) bool {
	j.w.At(d, j.owner, func() { j.resume() })
	return j.suspend(struct{}{})
}

// call sends a request to the bucket, and waits for the answer. After an error, the request may still take effect.
func (j *job) call(effect func()) (err error) {
	w, recoveries := j.w, j.stats.Recoveries
	arrives, arrival := true, w.Between(time.Millisecond, 10*time.Millisecond)
	answer := arrival + w.Between(time.Millisecond, 10*time.Millisecond)
	switch bad := w.FaultOccurs(true, j.profile.BadCalls); {
	case j.bucket.downUntil > w.Now() || bad && w.Chance(30):
		j.stats.FailedCalls++
		arrives, err = false, errBucket
	case bad && w.Chance(40):
		j.stats.LostAnswers++
		err = errBucket
	case bad && w.Chance(70):
		arrival, err = w.Between(0, lateLimit), errBucket
	case bad:
		j.stats.HungCalls++
		answer = w.Between(answer, lateLimit)
		arrival = w.Between(0, answer)
	}
	w.At(arrival, nil, func() {
		// A real recovery takes so long that no call from before it is still on its way.
		if arrives = arrives && recoveries == j.stats.Recoveries; !arrives {
			return
		}
		if effect(); j.owner != nil && j.owner.Dead {
			j.stats.CallsOfDead++
		}
	})
	if !j.sleep(answer) || !arrives {
		return errBucket
	}
	return err
}

// downloads returns a folder that calls the bucket once for each object.
func (j *job) downloads(partition int) folder {
	cache := make(map[tier.Name]*object)
	return func(name tier.Name) (*object, error) {
		o := cache[name]
		if o != nil {
			return o, nil
		}
		var missing error
		if err := j.call(func() { o, missing = j.bucket.folder(partition)(name) }); err != nil {
			return nil, err
		}
		cache[name] = o
		return o, missing
	}
}

func (j *job) put(key objectKey, o *object) error {
	return j.call(func() {
		j.w.note(nil, "bucket: put %v", key)
		j.bucket.objects[key], j.bucket.keys = o, append(j.bucket.keys, key)
	})
}

func (j *job) list(partition int, ids ...tier.ID) (names []tier.Name, err error) {
	err = j.call(func() {
		for _, key := range j.bucket.keys {
			if key.partition == partition && slices.Contains(ids, key.Tier) {
				names = append(names, key.Name)
			}
		}
	})
	return names, err
}

// delete deletes objects with one call, which can fail for single ones.
func (j *job) delete(partition int, names []tier.Name) (err error) {
	for len(names) > 0 && j.w.FaultOccurs(true, j.profile.BadCalls) {
		i := j.w.Random.IntN(len(names))
		names, err = slices.Delete(names, i, i+1), errBucket
	}
	return errors.Join(err, j.call(func() {
		for _, name := range names {
			key := objectKey{partition, name}
			j.w.note(nil, "bucket: delete %v", key)
			j.stats.Deletions++
			j.checkDeletion(key)
			delete(j.bucket.objects, key)
			j.bucket.keys = slices.DeleteFunc(j.bucket.keys, func(other objectKey) bool { return other == key })
		}
	}))
}
