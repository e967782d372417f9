//go:build synctests

package virtual_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
)

const registryPort = "8081"

// schemaBook has every id that a registry has acknowledged. The clusters that descend from one another share a book.
type schemaBook struct {
	mu      sync.Mutex
	made    int
	entries schemas
}

// schemas has acknowledged schemas by id.
type schemas map[int]registeredSchema

type registeredSchema struct {
	text   string
	at     time.Time
	erased bool // a permanent deletion was requested
}

// registryClient returns a client that sends each request to the next of some brokers, which are named by their Kafka addresses.
func registryClient(w *virtual.World, addresses func() []string) *sr.Client {
	c, err := sr.NewClient(sr.URLs("http://127.0.0.1:"+registryPort), sr.HTTPClient(registryHTTP(w, addresses)))
	if err != nil {
		panic(err) // the options are wrong
	}
	return c
}

func registryHTTP(w *virtual.World, addresses func() []string) *http.Client {
	var mu sync.Mutex
	turn := 0
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		all := addresses()
		mu.Lock()
		turn++
		host, _, _ := net.SplitHostPort(all[turn%len(all)])
		mu.Unlock()
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		return w.Dial(ctx, network, net.JoinHostPort(host, registryPort))
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 3 * time.Second}
}

func addressesOf(brokers []*virtual.Broker) func() []string {
	return func() []string { return virtual.Addresses(brokers) }
}

// register registers a new schema, and reads it from the next broker. It deletes some schemas for good, while they have the highest id.
func (b *schemaBook) register(ctx context.Context, w *virtual.World, c *sr.Client) (id int, _ registeredSchema, _ error) {
	b.mu.Lock()
	b.made++
	n := b.made
	b.mu.Unlock()
	entry := registeredSchema{erased: n%7 == 0}
	entry.text = fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":"f%d","type":"int","default":0}]}`, n)
	subject := fmt.Sprint("subject-", n/10)
	if entry.erased {
		subject = fmt.Sprint("erased-", n)
	}
	id, err := c.RegisterSchema(ctx, subject, sr.Schema{Schema: entry.text}, -1, -1)
	if err != nil {
		return 0, entry, err
	}
	entry.at = time.Now()
	b.mu.Lock()
	if old, taken := b.entries[id]; taken {
		w.T.Errorf("%s safety: the schema id %d is given to %s, but has meant %s", clock(), id, entry.text, old.text)
	}
	b.entries[id] = entry
	b.mu.Unlock()
	if got, err := c.SchemaByID(ctx, id); isNotFound(err) || err == nil && got.Schema != entry.text {
		w.T.Errorf("%s safety: another broker has %q for the new schema id %d (%v), want %s", clock(), got.Schema, id, err, entry.text)
	}
	if entry.erased { // a failure leaves the schema, which no check minds
		_, _ = c.DeleteSubject(ctx, subject, sr.SoftDelete)
		_, _ = c.DeleteSubject(ctx, subject, sr.HardDelete)
	}
	return id, entry, nil
}

func isNotFound(err error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.StatusCode == http.StatusNotFound
}

// before returns the schemas that were acknowledged before a time.
func (b *schemaBook) before(t time.Time) schemas {
	b.mu.Lock()
	defer b.mu.Unlock()
	early := maps.Clone(b.entries)
	maps.DeleteFunc(early, func(_ int, s registeredSchema) bool { return s.at.After(t) })
	return early
}

// startRegistrars starts two clients that register schemas in the same subjects.
func (l *load) startRegistrars() {
	for i := range 2 {
		advanced := l.progress.add(fmt.Sprint("registrar ", i), 3)
		c := registryClient(l.World, func() (addresses []string) {
			l.locked(func() { addresses = l.addresses })
			return addresses
		})
		l.writers.Go(func() {
			for l.rest(l.writing) {
				if _, _, err := l.book.register(l.writing, l.World, c); !l.report("registrar", err) {
					advanced()
					l.rest(l.writing)
					l.rest(l.writing)
				}
			}
		})
	}
}

// compareSchemas returns an error if a broker lacks a wanted schema, or has another schema for an acknowledged id.
func (s *scenario) compareSchemas(brokers []*virtual.Broker, want schemas) error {
	c, acknowledged := registryClient(s.World, addressesOf(brokers)), s.load.book.before(time.Now())
	for range brokers {
		var all []sr.SubjectSchema
		s.Await("list the schemas", func(ctx context.Context) (err error) {
			all, err = c.AllSchemas(ctx)
			return err
		})
		missing := maps.Clone(want)
		for _, got := range all {
			if entry, ok := acknowledged[got.ID]; ok && entry.text != got.Schema.Schema {
				return fmt.Errorf("the schema id %d means %s, want %s", got.ID, got.Schema.Schema, entry.text)
			}
			delete(missing, got.ID)
		}
		for id, entry := range missing {
			if !entry.erased {
				return fmt.Errorf("the schema id %d from %s is missing", id, entry.at.Format(time.TimeOnly))
			}
		}
	}
	return nil
}

// addSchemas registers a few schemas.
func (s *scenario) addSchemas(brokers []*virtual.Broker) schemas {
	c, added := registryClient(s.World, addressesOf(brokers)), schemas{}
	for range 3 {
		s.Await("register a schema", func(ctx context.Context) error {
			id, entry, err := s.load.book.register(ctx, s.World, c)
			if err == nil {
				added[id] = entry
			}
			return err
		})
	}
	return added
}

// operateRegistry does what "troupe schema take-over" or "troupe schema release" does.
func (s *scenario) operateRegistry(command string) {
	s.note("schema %s", command)
	c := registryHTTP(s.World, addressesOf(s.members))
	s.Await("troupe schema "+command, func(context.Context) error {
		answer, err := c.Post("http://127.0.0.1:"+registryPort+"/troupe/"+command, "application/json", nil)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return errors.New(answer.Status)
		}
		return nil
	})
}
