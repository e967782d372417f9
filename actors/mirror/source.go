package mirror

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// Source is a client of the cluster that a mirror follows. It writes nothing there. Package cluster/source implements it.
// Any goroutine may call the methods. An error code of the source is a wire.ErrorCode, and no error contains a secret.
type Source interface {
	// Survey lists the selected topics with their leaders. With details, it also reads their settings, and last their bounds.
	Survey(ctx context.Context, selects func(topic string) bool, details bool) (*mirror.Survey, error)
	// Bounds asks the leaders of the places, in their epochs. The result is parallel to the places.
	Bounds(ctx context.Context, places []mirror.Place) []mirror.Bounds
	// Fetch asks one broker, which waits up to the given time for a batch. The result is parallel to the fetches. If the
	// answer cannot have all batches, later calls prefer the other partitions. There is at most one call for a broker at a
	// time. If the connection was replaced since the last call, all fetches fail, so that the logs are compared again.
	Fetch(ctx context.Context, broker wire.BrokerID, fetches []mirror.Fetch, wait time.Duration) []mirror.Fetched

	// Groups lists the groups that can have committed offsets, sorted. With an error, the list may be incomplete.
	Groups(ctx context.Context) ([]wire.GroupID, error)
	// Offsets reads all committed offsets of groups. The result is parallel to the ids.
	Offsets(ctx context.Context, ids []wire.GroupID, stable bool) []mirror.Group
	ACLs(ctx context.Context) ([]wire.ACL, error)
	Quotas(ctx context.Context) ([]wire.QuotaEntry, error)
	// Users lists the users with SCRAM credentials.
	Users(ctx context.Context) ([]string, error)
	// Missing lists the permissions that the login lacks for a mirror, such as "Read on topic orders".
	Missing(ctx context.Context, m *mirror.Mirror) ([]string, error)

	Close()
}

// OpenSource returns a Source without connecting to it. Its error says what is wrong with the addresses or the login.
// The Source refuses every cluster but that with the given id, unless the id is "".
type OpenSource func(addresses []string, login wire.MirrorLogin, clusterID string) (Source, error)
