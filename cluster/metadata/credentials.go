package metadata

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// credentials is an immutable set of SCRAM credentials. The zero value has none. It implements wire.Credentials.
type credentials struct {
	// secret has random bytes. It is nil until the first user is created. From these bytes, brokers derive fake
	// credentials for unknown users, so that clients cannot find out which users exist.
	secret []byte
	all    sorted[*userCredential] // by mechanism and user
}

// userCredential is the credential of a user for one mechanism. It never changes, because several sets may share it.
type userCredential struct {
	user       string
	mechanism  wire.ScramMechanism
	credential wire.ScramCredential
}

var _ wire.Credentials = (*credentials)(nil)

func atCredential(user string, m wire.ScramMechanism) position[*userCredential] {
	return func(c *userCredential) int {
		return cmp.Or(cmp.Compare(c.mechanism, m), strings.Compare(c.user, user))
	}
}

// Credential implements wire.Credentials.
func (c *credentials) Credential(user string, m wire.ScramMechanism) (wire.ScramCredential, bool) {
	one, found := c.all.find(atCredential(user, m))
	if !found {
		return wire.ScramCredential{}, false
	}
	return one.credential, true
}

// Example implements wire.Credentials: it returns some user's credential for the mechanism.
func (c *credentials) Example(m wire.ScramMechanism) (wire.ScramCredential, bool) {
	one, found := c.all.find(func(c *userCredential) int { return cmp.Compare(c.mechanism, m) })
	if !found {
		return wire.ScramCredential{}, false
	}
	return one.credential, true
}

// Secret implements wire.Credentials.
func (c *credentials) Secret() []byte { return c.secret }

// WithoutCredentials returns the image without the credentials of its users and its mirrors.
func (img *Image) WithoutCredentials() *Image {
	public := *img
	public.users = new(credentials)
	public.mirrors = img.changedMirrors(func(m *mirror.Mirror) { m.Login = wire.MirrorLogin{} })
	return &public
}

// users returns the names of all users, sorted.
func (c *credentials) users() []string {
	names := make([]string, 0, c.all.len())
	for one := range c.all.all() {
		names = append(names, one.user)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
