package client_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// outcomes stores the arguments of producer callbacks.
type outcomes struct {
	mu      sync.Mutex
	records []client.Record
	errs    []error
}

func (o *outcomes) done(r client.Record, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.records = append(o.records, r)
	o.errs = append(o.errs, err)
}

func (o *outcomes) values() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	var values []string
	for _, r := range o.records {
		values = append(values, string(r.Value))
	}
	return values
}

func (o *outcomes) err() error { return errors.Join(o.errs...) }

func numbered(n int) []string {
	values := make([]string, n)
	for i := range values {
		values[i] = fmt.Sprintf("record %d", i)
	}
	return values
}

func TestProducerWritesAndCallsBackInOrder(t *testing.T) {
	b := nativetest.New()
	b.CreateTopic("t", 1)
	c := connect(t, serve(t, b))
	p, err := c.NewProducer(client.WithBatchBytes(1000))
	if err != nil {
		t.Fatal(err)
	}
	var o outcomes
	want := numbered(2000)
	for _, v := range want {
		if err := p.Produce(t.Context(), client.Record{Topic: "t", Value: []byte(v)}, o.done); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := o.err(); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(b.Values("t", 0), want) {
		t.Error("log differs from the produced records, want the same in order")
	}
	if !slices.Equal(o.values(), want) {
		t.Error("callbacks differ from the produced records, want the same in order")
	}
	for i, r := range o.records {
		if r.Offset != client.Offset(i) {
			t.Fatalf("offset of record %d = %d, want %d", i, r.Offset, i)
		}
	}
	if n := b.Batches("t", 0); n < 30 || n > 200 {
		t.Errorf("batches = %d, want 30 to 200", n)
	}
	got, err := c.Fetch(t.Context(), "t", 0, 1990, client.FetchOptions{})
	if err != nil || len(got.Records) != 10 || string(got.Records[0].Value) != want[1990] {
		t.Errorf("Fetch = %+v, %v, want the last 10 records", got, err)
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	if err := p.Produce(t.Context(), client.Record{Topic: "t"}, nil); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Produce after Close = %v, want ErrClosed", err)
	}
}
