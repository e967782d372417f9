package client_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func TestAwaitBackupOutlastsBrokerThatIsDownOrBehind(t *testing.T) {
	for _, tc := range []struct {
		name    string
		end     wire.BackupStatus
		failure string
	}{
		{"success", wire.BackupStatus{LastNumber: 2, Last: wire.Backup{ID: "new"}}, ""},
		{"success, and the next one has failed", wire.BackupStatus{LastNumber: 2, Last: wire.Backup{ID: "new"}, Failed: wire.FailedBackup{Number: 3}}, ""},
		{"failure", wire.BackupStatus{LastNumber: 1, Failed: wire.FailedBackup{Number: 2, Why: "the store is full"}}, "the store is full"},
	} {
		inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
			c := n.client()
			defer func() { _ = c.Close() }()
			b.SetBackupStatus(wire.BackupStatus{Failed: wire.FailedBackup{Number: 1}})
			go func() {
				time.Sleep(time.Second)
				b.SetBackupStatus(wire.BackupStatus{Running: wire.RunningBackup{Number: 2, Copied: 7}})
				time.Sleep(time.Second)
				n.kill("b1")
				time.Sleep(5 * time.Minute)
				b.SetBackupStatus(tc.end)
				n.restart("b1")
			}()
			var copied int64
			got, err := c.AwaitBackup(t.Context(), 2, func(r client.RunningBackup) { copied = r.Copied })
			if tc.failure == "" && (err != nil || got.ID != "new") ||
				tc.failure != "" && (!errors.Is(err, client.ErrBackupFailed) || !strings.Contains(err.Error(), tc.failure)) {
				t.Errorf("%s: AwaitBackup = %+v, %v", tc.name, got, err)
			}
			if copied != 7 {
				t.Errorf("%s: reported progress = %d bytes, want 7", tc.name, copied)
			}
		})
	}
}

func TestBeginBackupReturnsAtOnceWhileAnotherRuns(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		c := n.client()
		defer func() { _ = c.Close() }()
		b.SetBackupStatus(wire.BackupStatus{Running: wire.RunningBackup{Number: 1}})
		began := time.Now()
		if _, err := c.BeginBackup(t.Context(), client.NewBackup{}); !errors.Is(err, client.ErrBackupRuns) || time.Since(began) > time.Second {
			t.Errorf("BeginBackup = %v after %v, want ErrBackupRuns at once", err, time.Since(began))
		}
	})
}

// forgetfulBroker loses its answer to the next deletion or restore once lose is set.
type forgetfulBroker struct {
	*nativetest.Broker
	network *network
	lose    *atomic.Bool
}

func (b forgetfulBroker) answer() {
	if b.lose.Swap(false) {
		b.network.cut()
	}
}

func (b forgetfulBroker) DeleteBackup(ctx context.Context, q wire.BackupRef) (wire.DeletedBackup, error) {
	defer b.answer()
	return b.Broker.DeleteBackup(ctx, q)
}

func (b forgetfulBroker) RestoreBackup(ctx context.Context, q wire.RestoreBackup) (wire.BegunRestore, error) {
	defer b.answer()
	return b.Broker.RestoreBackup(ctx, q)
}

func TestRestoreAndDeletionSucceedOnceIfAnswerIsLost(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		var lose atomic.Bool
		n.replace("b1:9092", forgetfulBroker{b, n, &lose})
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.BeginBackup(t.Context(), client.NewBackup{}); err != nil {
			t.Fatal(err)
		}
		restore := client.NewRestore{Topic: "t", As: "copy"}
		lose.Store(true)
		if begun, err := c.BeginRestore(t.Context(), restore); err != nil || begun.Number != 1 || begun.Backup.ID != "backup-1" {
			t.Errorf("restore with a lost answer = %+v, %v; want restore 1 of backup-1", begun, err)
		}
		lose.Store(true)
		if _, err := c.BeginRestore(t.Context(), restore); !errors.Is(err, client.ErrTopicExists) {
			t.Errorf("second restore with a lost answer = %v, want ErrTopicExists", err)
		}
		lose.Store(true)
		if _, err := c.DeleteBackup(t.Context(), "backup-1"); err != nil {
			t.Errorf("deletion with a lost answer = %v, want success", err)
		}
		if _, err := c.DeleteBackup(t.Context(), "backup-1"); !errors.Is(err, wire.ResourceNotFound) {
			t.Errorf("second deletion = %v, want RESOURCE_NOT_FOUND", err)
		}
	})
}

// slowVerifier counts the requests to verify, and needs ten seconds for each.
type slowVerifier struct {
	*nativetest.Broker
	requests *atomic.Int32
}

func (b slowVerifier) VerifyBackup(context.Context, wire.VerifyBackup) (wire.VerifiedBackup, error) {
	b.requests.Add(1)
	time.Sleep(10 * time.Second)
	return wire.VerifiedBackup{}, nil
}

func TestOnlyOneBrokerVerifiesBackup(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, b1, b2, b3 *nativetest.Broker) {
		var requests atomic.Int32
		for addr, b := range map[string]*nativetest.Broker{"b1:9092": b1, "b2:9092": b2, "b3:9092": b3} {
			n.replace(addr, slowVerifier{b, &requests})
		}
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.DescribeTopics(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.VerifyBackup(t.Context(), "", ""); err != nil || requests.Load() != 1 {
			t.Errorf("VerifyBackup = %v after %d requests, want success after 1", err, requests.Load())
		}
	})
}

// oldConn changes the kinds for backups and mirrors in requests to one that no broker knows.
type oldConn struct{ net.Conn }

func (c oldConn) Write(b []byte) (int, error) {
	for kind := wire.KindBackupStatus; kind <= wire.KindSchemaRegistry; kind++ {
		b = bytes.ReplaceAll(b, []byte{0xcc, byte(kind)}, []byte{0xcc, 254}) // msgpack's uint8
	}
	return c.Conn.Write(b)
}

// pickyBroker refuses the arguments of each backup.
type pickyBroker struct{ *nativetest.Broker }

func (pickyBroker) CreateBackup(context.Context, wire.CreateBackup) (wire.BegunBackup, error) {
	return wire.BegunBackup{}, wire.Errorf(wire.InvalidRequest, "wrong pattern")
}

func TestBrokerWithoutBackupsIsToldFromWrongArgument(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		n.replace("b1:9092", pickyBroker{b})
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.BeginBackup(t.Context(), client.NewBackup{}); !errors.Is(err, wire.InvalidRequest) {
			t.Errorf("BeginBackup with a wrong argument = %v, want INVALID_REQUEST", err)
		}
		old, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := n.dial(ctx, network, addr)
			return oldConn{conn}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = old.Close() }()
		_, status := old.BackupStatus(t.Context())
		_, begin := old.BeginBackup(t.Context(), client.NewBackup{})
		if !errors.Is(status, client.ErrUnsupportedVersion) || !errors.Is(begin, client.ErrUnsupportedVersion) {
			t.Errorf("at an old broker: BackupStatus = %v, BeginBackup = %v; want ErrUnsupportedVersion", status, begin)
		}
	})
}

// slowStore needs ten seconds for each of a number of requests before it lists the backups. Then it may hang.
type slowStore struct {
	*nativetest.Broker
	requests int
	hangs    bool
}

func (b slowStore) ListBackups(ctx context.Context) (wire.BackupList, error) {
	for range b.requests {
		time.Sleep(10 * time.Second)
		wire.NoteProgress(ctx)
	}
	if b.hangs {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return wire.BackupList{}, wire.RequestTimedOut
	}
	return b.Broker.ListBackups(ctx)
}

func TestRequestAboutBackupsFailsOnlyAfterTimeWithoutProgress(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
			n.replace("b1:9092", slowStore{b, 12, hangs})
			c := n.client()
			defer func() { _ = c.Close() }()
			began := time.Now()
			want := 2 * time.Minute
			if hangs {
				want += 30 * time.Second
			}
			_, err := c.ListBackups(t.Context())
			if took := time.Since(began).Truncate(time.Second); took != want || (err != nil) != hangs {
				t.Errorf("the store hangs at the end: %v: ListBackups = %v after %v, want an answer after %v", hangs, err, took, want)
			}
		})
	}
}
