package bucket

import (
	"context"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
)

func start(t *testing.T) (*Server, objects.Store) {
	s, err := Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	client, err := s.Dial()
	if err != nil {
		t.Fatal(err)
	}
	return s, client
}

func (s *Server) has(ctx context.Context, key string) bool {
	_, err := objectstest.Read(ctx, s.Objects, key, 0, -1)
	return err == nil
}

func TestFailedPutMayTakeEffect(t *testing.T) {
	s, client := start(t)
	end := s.Fail(100)
	for i := 0; i < 100 && !s.has(t.Context(), "a.data"); i++ {
		if err := client.Put(t.Context(), "a.data", []byte("records")); err == nil || objects.Permanent(err) {
			t.Fatalf("Put during the fault = %v, want a temporary error", err)
		}
	}
	if _, err := objectstest.Read(t.Context(), client, "a.data", 0, -1); err == nil {
		t.Error("Get during the fault succeeds, want an error")
	}
	end()
	if got, err := objectstest.Read(t.Context(), client, "a.data", 2, 4); string(got) != "cord" || s.Downloads.Load() != 1 {
		t.Errorf("Get after the fault = %q, %v, with %d downloads; want cord and 1", got, err, s.Downloads.Load())
	}
}

func TestForgottenObjectKeepsOnlyItsSize(t *testing.T) {
	s, client := start(t)
	s.Forgets.Store(true)
	if err := client.Put(t.Context(), "tier/a.data", []byte("records")); err != nil {
		t.Fatal(err)
	}
	if listed, err := client.List(t.Context(), "tier/"); len(listed) != 1 || listed[0].Bytes != 7 {
		t.Errorf("List = %v, %v; want one object of 7 bytes", listed, err)
	}
	if got, err := objectstest.Read(t.Context(), client, "tier/a.data", 0, 2); string(got) != "\x00\x00" {
		t.Errorf("Get = %q, %v; want zeros", got, err)
	}
}

func TestHangingPutTakesEffectAfterItsClientHasGone(t *testing.T) {
	s, client := start(t)
	end := s.Hang()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for s.Disturbed.Load() == 0 && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		cancel()
	}()
	if err := client.Put(ctx, "late", []byte("records")); err == nil || s.has(t.Context(), "late") {
		t.Errorf("Put during the fault = %v, want an error and no object", err)
	}
	end()
	if err := s.server.Shutdown(t.Context()); err != nil || !s.has(t.Context(), "late") { // waits for the request
		t.Errorf("the object is missing after the fault; error of the shutdown: %v", err)
	}
}
