package kafka

import (
	"cmp"
	"context"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// foundedCluster returns the metadata of a new cluster whose brokers have no authorizer.
func foundedCluster() *metadata.Local {
	img := metadata.NewImage()
	next, _, err := img.Apply(1, metadata.FoundCluster{ClusterID: "cluster"}.Decide(img, metadata.Env{}).Records)
	if err != nil {
		panic(err)
	}
	return next.Local(1, nil)
}

func (v *fakeView) Access() wire.Access           { return cmp.Or(v.access, v.security.Access()) }
func (v *fakeView) Credentials() wire.Credentials { return v.security.Credentials() }
func (v *fakeView) Quotas() wire.Quotas           { return cmp.Or(v.quotas, v.security.Quotas()) }

// authorize gives the broker an authorizer. All clients of the test are super users.
func (b *fakeBackend) authorize() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.static = map[string]string{"authorizer.class.name": "StandardAuthorizer", "super.users": string(wire.Anonymous)}
	b.publish(b.view.security.Image)
}

func (b *fakeBackend) publish(img *metadata.Image) {
	fresh := *b.view // views are immutable
	fresh.security = img.Local(1, b.static)
	b.view = &fresh
}

// decide carries out a command with the rules of a real controller, and returns the reply.
func (b *fakeBackend) decide(c metadata.Command) any {
	b.mu.Lock()
	defer b.mu.Unlock()
	img := b.view.security.Image
	d := c.Decide(img, metadata.Env{})
	next, _, err := img.Apply(img.Index()+1, d.Records)
	if err != nil {
		panic(fmt.Sprintf("apply the records of %T: %v", c, err))
	}
	b.publish(next)
	return d.Reply
}

func (b *fakeBackend) image() *metadata.Local {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view.security
}

func (b *fakeBackend) DescribeACLs(f wire.ACLFilter) ([]wire.ACL, error) { return b.image().ACLs(f) }

func (b *fakeBackend) CreateACLs(_ context.Context, acls []wire.ACL) []error {
	return b.decide(metadata.CreateACLs{ACLs: acls}).([]error)
}

func (b *fakeBackend) DeleteACLs(_ context.Context, filters []wire.ACLFilter) []wire.DeletedACLs {
	return b.decide(metadata.DeleteACLs{Filters: filters}).([]wire.DeletedACLs)
}

func (b *fakeBackend) DescribeQuotas(f wire.QuotaFilter) []wire.QuotaEntry {
	return b.image().QuotaEntries(f)
}

func (b *fakeBackend) AlterQuotas(_ context.Context, changes []wire.AlterQuotas, validateOnly bool) []error {
	return b.decide(metadata.AlterQuotas{Changes: changes, ValidateOnly: validateOnly}).([]error)
}

func (b *fakeBackend) Users() []string { return b.image().Users() }

func (b *fakeBackend) AlterCredentials(_ context.Context, users []wire.AlterCredentials) []error {
	return b.decide(metadata.AlterCredentials{Users: users, Secret: wire.NewSecret("0123456789abcdef")}).([]error)
}
