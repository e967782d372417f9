package actors

import (
	"context"
	"strings"

	"github.com/troupe-mq/troupe/storage/objects"
)

// claimsApart keeps the claims of a cluster out of the store whose objects and requests a test counts. The tests of
// claims are in cmd/node/twins_test.go.
type claimsApart struct {
	objects.Store
	claims objects.Store
}

func (s claimsApart) of(keys ...string) objects.Store {
	if len(keys) > 0 && strings.Contains(keys[0], "/claims/") {
		return s.claims
	}
	return s.Store
}

func (s claimsApart) Put(ctx context.Context, key string, content []byte) error {
	return s.of(key).Put(ctx, key, content)
}

func (s claimsApart) List(ctx context.Context, prefix string) ([]objects.Object, error) {
	return s.of(prefix).List(ctx, prefix)
}

func (s claimsApart) Delete(ctx context.Context, keys ...string) error {
	return s.of(keys...).Delete(ctx, keys...)
}
