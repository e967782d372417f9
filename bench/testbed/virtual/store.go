package virtual

import (
	"context"
	"io"

	"github.com/troupe-mq/troupe/storage/objects"
)

// Mount makes this broker find another store at a URL than World.Store, also in its later processes, until unmount is called.
func (b *Broker) Mount(url string, store objects.Store) (unmount func()) {
	b.mounts.Store(url, store)
	return func() { b.mounts.Delete(url) }
}

// storeClient sends each request of a process to the store that is at a URL at that moment. A dead process cannot change the store
// any more, but requests on their way still arrive.
type storeClient struct {
	broker *Broker
	url    string
	reach  context.Context
}

func (c storeClient) store() objects.Store {
	mounted, _ := c.broker.mounts.Load(c.url)
	if store, ok := mounted.(objects.Store); ok {
		return store
	}
	return c.broker.world.Store(c.url)
}

func (c storeClient) Put(ctx context.Context, key string, content []byte) error {
	if err := c.reach.Err(); err != nil {
		return err
	}
	return c.store().Put(ctx, key, content)
}

func (c storeClient) Delete(ctx context.Context, keys ...string) error {
	if err := c.reach.Err(); err != nil {
		return err
	}
	return c.store().Delete(ctx, keys...)
}

func (c storeClient) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	return c.store().Get(ctx, key, position, length)
}

func (c storeClient) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	return c.store().List(ctx, prefix)
}

func (c storeClient) Folders(ctx context.Context, prefix string) ([]string, error) {
	return c.store().Folders(ctx, prefix)
}
