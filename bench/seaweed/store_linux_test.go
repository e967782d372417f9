package seaweed

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

func TestStore(t *testing.T) {
	server, access := StartServer(t)
	open := func(t *testing.T, url string, access objects.Access) objects.Store {
		store, err := objects.Open(url, access)
		must(t, err)
		return store
	}
	empty := func(t *testing.T) objects.Store { return open(t, "s3://backups/my tests/"+path.Base(t.Name()), access) }
	objectstest.Conformance(t, empty)

	t.Run("LargeObjectWithoutPrefix", func(t *testing.T) {
		store, content := open(t, "s3://backups", access), bytes.Repeat([]byte("0123456789abcdefg"), 1<<20)
		must(t, store.Put(t.Context(), "large", content))
		if got, err := objectstest.Read(t.Context(), store, "large", 5, -1); err != nil || !bytes.Equal(got, content[5:]) {
			t.Errorf("Get = %d bytes, %v; want the %d bytes that were put", len(got), err, len(content)-5)
		}
	})
	t.Run("MoreKeysThanOnePage", func(t *testing.T) {
		store, keys := empty(t), make([]string, 1100)
		var puts errgroup.Group
		puts.SetLimit(8)
		for i := range keys {
			keys[i] = fmt.Sprintf("a/%04d", i)
			puts.Go(func() error { return store.Put(t.Context(), keys[i], nil) })
		}
		must(t, puts.Wait())
		for _, want := range []int{len(keys), 0} {
			if found, err := store.List(t.Context(), "a/"); len(found) != want || err != nil {
				t.Errorf("List = %d objects, %v; want %d", len(found), err, want)
			}
			must(t, store.Delete(t.Context(), keys...))
		}
	})
	t.Run("WrongSecretAndMissingBucketAreRefused", func(t *testing.T) {
		wrong := access
		wrong.SecretAccessKey = wire.NewSecret("hunter2")
		for _, store := range []objects.Store{open(t, "s3://backups", wrong), open(t, "s3://missing", access)} {
			_, getErr := store.Get(t.Context(), "large", 0, -1)
			_, listErr := store.List(t.Context(), "")
			for _, err := range []error{getErr, listErr} {
				if !errors.Is(err, objects.ErrRefused) || strings.Contains(err.Error(), "hunter2") {
					t.Errorf("error = %v, want ErrRefused without the secret", err)
				}
			}
		}
		if err := open(t, "s3://backups", wrong).Put(t.Context(), "large", make([]byte, 16<<20)); !errors.Is(err, objects.ErrRefused) {
			t.Errorf("large Put with a wrong secret: %v, want ErrRefused", err)
		}
	})
	t.Run("ServerThatIsDownGivesCause", func(t *testing.T) {
		server.End(syscall.SIGKILL)
		if err := objects.Retrying(empty(t)).Put(t.Context(), "key", nil); !errors.Is(err, syscall.ECONNREFUSED) || objects.Permanent(err) {
			t.Errorf("Put: %v, want a refused connection", err)
		}
	})
}
