package config

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// FirstUser is the user that is created together with a new cluster. Without a first user, an operator must add the
// users through a listener that needs no password. The first entry of the metadata log creates the first user, before
// any client can connect.
type FirstUser struct {
	Name         string // without "User:"; "" if the cluster begins without users
	PasswordFile string // only the broker that founds the cluster reads this file
}

func (u FirstUser) validate() error {
	switch {
	case u == FirstUser{}:
		return nil
	case u.Name == "":
		return fmt.Errorf("%s has no effect without a user: add %s, for example admin", KeyFirstUserPassword, KeyFirstUser)
	case u.PasswordFile == "":
		return fmt.Errorf("user %q needs a password: write it into a file, and set %s to that file", u.Name, KeyFirstUserPassword)
	case u.Name == "*" || strings.TrimSpace(u.Name) != u.Name || strings.ContainsFunc(u.Name, unicode.IsControl):
		return fmt.Errorf("%s: %q is no name for a user; write for example admin", KeyFirstUser, u.Name)
	}
	return nil
}

// Founding returns the users and the ACLs that a new cluster begins with. It reads the password of the first user.
func (c Config) Founding() (metadata.FoundCluster, error) {
	f, err := c.foundingUser()
	if err == nil {
		err = c.addScramUsers(&f)
	}
	return f, err
}

// foundingUser returns the credentials and the ACLs of the first user of a new cluster. It derives the credentials from the user's password.
func (c Config) foundingUser() (f metadata.FoundCluster, err error) {
	user := c.FirstUser
	if user.Name == "" {
		return f, nil
	}
	text, err := input.ReadFile(user.PasswordFile, input.MaxPasswordFile)
	if err != nil {
		return f, fmt.Errorf("%s: cannot read the password: %w", KeyFirstUserPassword, err)
	}
	password, err := input.Password(text)
	if err != nil {
		return f, fmt.Errorf("%s: %s: %w", KeyFirstUserPassword, user.PasswordFile, err)
	}
	credentials, err := sasl.NewCredentials(wire.NewSecret(password))
	if err != nil {
		return f, fmt.Errorf("%s: %s: %s", KeyFirstUserPassword, user.PasswordFile, wire.Sentence(err))
	}
	f.Credentials = metadata.AlterCredentials{
		Secret: actors.NewCredentialSecret(), Users: []wire.AlterCredentials{{User: user.Name, Set: credentials}},
	}
	f.ACLs = c.aclsOf(wire.UserPrincipal(user.Name))
	return f, nil
}

// aclsOf returns the ACLs that allow everything to a user. The ACLs have a side effect: every resource then has an ACL, so
// allow.everyone.if.no.acl.found no longer gives other users any access. A super user needs no ACLs, so aclsOf returns none for a super user.
func (c Config) aclsOf(user wire.Principal) (acls []wire.ACL) {
	cluster := &wire.CheckAccess{Principal: user, Operation: wire.OperationAlter, Resource: wire.ClusterResource}
	if checked, _ := metadata.NewImage().Local(wire.NoBroker, c.Static).CheckAccess(cluster); checked.Explanation.Reason == wire.BySuperUser {
		return nil
	}
	for t := wire.ResourceTopic; t <= wire.ResourceUser; t++ {
		name := "*"
		if t == wire.ResourceCluster {
			name = wire.ClusterResource.Name
		}
		acls = append(acls, wire.ACL{
			Resource: t, Name: name, Pattern: wire.PatternLiteral, Principal: user, Host: "*", Operation: wire.OperationAll, Permission: wire.PermissionAllow,
		})
	}
	return acls
}
