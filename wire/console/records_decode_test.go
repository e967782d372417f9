package console

import (
	"encoding/binary"
	"html"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema"
	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

// shop is a broker with the records of withRecords, and with a registry that has an Avro schema.
type shop struct {
	*fakeBroker

	t        *testing.T
	registry *schematest.Registry
	id       int32
	config   Config
}

func newShop(t *testing.T) *shop {
	t.Helper()
	s := &shop{fakeBroker: withRecords(), t: t, registry: schematest.New(t), config: DefaultConfig()}
	s.id = s.registry.Add("orders-value", "avro", `{"type":"record","name":"Order","fields":[{"name":"note","type":"string"},{"name":"n","type":"long"}]}`)
	var err error
	if s.config.Registry, err = schema.NewRegistry(schema.RegistryConfig{URL: s.registry.URL()}); err != nil {
		t.Fatal(err)
	}
	var readings atomic.Int64 // the clock is so fast that each page of a search covers one piece of each partition
	s.config.Now = func() time.Time { return time.Now().Add(time.Duration(readings.Add(1)) * downloadPatience / 3) }
	return s
}

// open starts the console, and returns the address of the page of records.
func (s *shop) open() string {
	listener := listen(s.t)
	serveOn(s.t, listener, s.fakeBroker, s.config)
	return "http://" + listener.Addr().String() + "/topics/orders/records"
}

func (s *shop) partition(number int32) *wire.BrowsedPartition {
	return s.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}, Partition: number}]
}

// set replaces the value of a record, and returns the record.
func (s *shop) set(partition int32, offset int, value string) *wire.BrowsedRecord {
	r := &s.partition(partition).Records[offset-10]
	r.Value, r.ValueBytes = []byte(value), int32(len(value))
	return r
}

// order returns a value in Avro.
func (s *shop) order(note string, n int64) string {
	return string(binary.AppendVarint(append(binary.AppendVarint(schematest.Prefix(s.id), int64(len(note))), note...), n))
}

// wantPage checks the text of a page.
func (s *shop) wantPage(address string, texts ...string) {
	s.t.Helper()
	_, _, body := get(s.t, request(s.t, http.MethodGet, address))
	if strings.Contains(body, "<script>") {
		s.t.Errorf("%s has the markup of a record", address)
	}
	for _, text := range texts {
		if !strings.Contains(html.UnescapeString(body), text) {
			s.t.Errorf("%s lacks %q:\n%s", address, text, body)
		}
	}
}

func TestPagesShowDecodedKeysAndValues(t *testing.T) {
	s := newShop(t)
	r := s.set(0, 69, s.order("<script>\u0085", 7))
	r.Key = []byte(s.order("key", 8))
	r.KeyBytes = int32(len(r.Key))
	s.set(0, 68, s.order(strings.Repeat("long ", shownBytes), 9))
	s.set(0, 67, s.order("broken", 1)[:8])
	address := s.open()
	s.wantPage(address, `\u0085","n":7}`, `{"note":"key","n":8}`, `{"note":"long long`, "schema 1, not decoded</span> 0x00000000010c6272")
	s.wantPage(address+"/0/69", "Key, Avro, schema 1", "Value, Avro, schema 1", `"n": 7`)
	s.wantPage(address+"/0/68", `"n": 9`)
	s.wantPage(address+"/0/67", "Not decoded. ", "00 00 00 00 01 0c 62 72")
}

func TestPagesShowSchemaIDAndFieldNumbersWithoutRegistry(t *testing.T) {
	s := newShop(t)
	s.config.Registry = nil
	s.set(0, 69, string(schematest.Prefix(42, 0, 0x08, 0x96, 0x01)))
	s.set(0, 68, "\x18\x05")
	address := s.open()
	s.wantPage(address, `schema 42, not decoded</span> {"1":150}`, "schema.registry.url")
	s.wantPage(address+"/0/68", "by field numbers", `"3": 5`)
}

func TestPageAsksRegistryThatIsDownOnce(t *testing.T) {
	s := newShop(t)
	var requests atomic.Int64
	s.registry.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		requests.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	for offset := 50; offset < 70; offset++ {
		s.set(0, offset, string(schematest.Prefix(int32(offset), 1)))
	}
	s.wantPage(s.open(), "schema 50, not decoded", "schema 69, not decoded")
	if got := requests.Load(); got != 1 {
		t.Errorf("requests for 20 schemas = %d, want 1", got)
	}
}

func TestListHasColumnsOnlyForKeysAndHeadersThatExist(t *testing.T) {
	s := newShop(t)
	for offset := 10; offset < 70; offset++ {
		r := s.set(1, offset, "v")
		r.Key, r.KeyBytes, r.Headers = nil, -1, []wire.BrowsedHeader{{Key: "a", Value: []byte("b")}}
	}
	address := s.open()
	s.wantPage(address+"?partition=0", `Key</span> <span class="value">Value</span></p>`)
	s.wantPage(address+"?partition=1", `offset</span> <span class="value">Value</span> <span class="headers">Headers`,
		`1:69</span> <code class="value">v</code> <span class="headers">a: b`)
}
