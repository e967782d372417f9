package nativetest

import (
	"context"
	"fmt"
	"strings"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// security has the users, ACLs and quotas of the cluster. They follow the same rules as in a real cluster.
type security struct {
	image  *metadata.Image
	index  uint64            // number of the last change
	static map[string]string // configuration of the brokers
}

func newSecurity() security {
	s := security{image: metadata.NewImage()}
	s.decide(metadata.FoundCluster{ClusterID: "cluster"})
	return s
}

// decide carries out a command and returns its reply.
func (s *security) decide(command metadata.Command) any {
	d := command.Decide(s.image, metadata.Env{})
	if len(d.Records) > 0 {
		s.index++
		next, _, err := s.image.Apply(s.index, d.Records)
		if err != nil {
			panic(fmt.Sprintf("nativetest: cannot apply the records of %T: %v", command, err))
		}
		s.image = next
	}
	return d.Reply
}

// decide carries out a command and returns its reply. Several goroutines may call it at the same time.
func (c *cluster) decide(command metadata.Command) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.security.decide(command)
}

func (c *cluster) local(self wire.BrokerID) *metadata.Local {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.security.image.Local(self, c.security.static)
}

// Authorize makes CheckAccess answer as if the brokers had an authorizer with these super users. The brokers still serve every
// request, whatever the ACLs say.
func (b *Broker) Authorize(superUsers ...string) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.security.static = map[string]string{"authorizer.class.name": "StandardAuthorizer", "super.users": strings.Join(superUsers, ";")}
}

// Credentials implements wire.View.
func (c *cluster) Credentials() wire.Credentials { return c.local(0).Credentials() }

// Users returns the names of the users.
func (b *Broker) Users() []string { return b.cluster.local(b.id).Users() }

// AlterCredentials changes the credentials of users.
func (b *Broker) AlterCredentials(_ context.Context, users []wire.AlterCredentials) []error {
	return b.cluster.decide(metadata.AlterCredentials{Users: users, Secret: wire.NewSecret("0123456789abcdef")}).([]error)
}

// DescribeACLs returns the ACLs that a filter selects.
func (b *Broker) DescribeACLs(f wire.ACLFilter) ([]wire.ACL, error) {
	return b.cluster.local(b.id).ACLs(f)
}

// CreateACLs creates ACLs.
func (b *Broker) CreateACLs(_ context.Context, acls []wire.ACL) []error {
	return b.cluster.decide(metadata.CreateACLs{ACLs: acls}).([]error)
}

// DeleteACLs deletes the ACLs that filters select.
func (b *Broker) DeleteACLs(_ context.Context, filters []wire.ACLFilter) []wire.DeletedACLs {
	return b.cluster.decide(metadata.DeleteACLs{Filters: filters}).([]wire.DeletedACLs)
}

// CheckAccess says what a client may do.
func (b *Broker) CheckAccess(q *wire.CheckAccess) (wire.CheckedAccess, error) {
	return b.cluster.local(b.id).CheckAccess(q)
}

// DescribeQuotas returns the limits of the entities that a filter selects.
func (b *Broker) DescribeQuotas(f wire.QuotaFilter) []wire.QuotaEntry {
	return b.cluster.local(b.id).QuotaEntries(f)
}

// AlterQuotas changes the limits of entities.
func (b *Broker) AlterQuotas(_ context.Context, changes []wire.AlterQuotas, validateOnly bool) []error {
	return b.cluster.decide(metadata.AlterQuotas{Changes: changes, ValidateOnly: validateOnly}).([]error)
}

// LocksOut reports whether, after a change, no user could change users and ACLs any more.
func (b *Broker) LocksOut(change wire.AccessChange) bool {
	return b.cluster.local(b.id).LocksOut(change)
}
