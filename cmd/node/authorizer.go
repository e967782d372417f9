package node

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// auditLog returns the audit log that the listeners and the admin port share. When the broker stops, the audit log ends only after the
// listeners and the admin port have stopped.
func (n *Node) auditLog() *rights.Log {
	if n.audit == nil {
		n.audit = rights.NewLog(n.log)
		var ctx context.Context
		ctx, n.endAudit = context.WithCancel(context.WithoutCancel(n.life))
		n.tasks.Go(func() { n.audit.Run(ctx) })
	}
	return n.audit
}

// needsPasswords reports whether every listener asks for the password of a user that the cluster stores.
func needsPasswords(listeners []config.Listener) bool {
	return !slices.ContainsFunc(listeners, func(l config.Listener) bool {
		return l.SASL == nil || l.SASL.Tokens != nil || len(l.SASL.Passwords) > 0
	})
}

// warnOfLockout logs a warning if no client can log in, or if the authorizer refuses every request of every client.
func (n *Node) warnOfLockout() {
	if needsPasswords(n.cfg.Listeners) && len(n.broker.Users()) == 0 {
		n.log.Warn("no client can log in, because the cluster has no users",
			"remedy", "restart a broker with one more listener, such as PLAINTEXT://127.0.0.1:9092, "+
				"and add a user there with troupe user add; for a new cluster, set "+config.KeyFirstUser)
	}
	if !n.cfg.Authorizes() || n.cfg.Static[config.KeySuperUsers] != "" || n.cfg.Bool(config.KeyOpenWithoutACL, false) {
		return
	}
	if acls, _ := n.broker.DescribeACLs(wire.EveryACL); len(acls) == 0 {
		n.log.Warn("no client may do anything, because there are neither super users nor ACLs", "remedy", "set super.users, for example to User:admin")
	}
}

// reportFirstUser writes a log line if a first user is configured, but this broker has not just founded the cluster. The settings of
// the first user then have no effect.
func (n *Node) reportFirstUser() {
	name := n.cfg.FirstUser.Name
	switch {
	case name == "" || len(n.founding.Credentials.Users) > 0:
	case slices.Contains(n.broker.Users(), name):
		n.log.Info("first user is ignored, because the cluster exists already", "key", config.KeyFirstUser, "user", name)
	default:
		n.log.Warn("first user is not created, because the cluster exists already", "key", config.KeyFirstUser, "user", name, "remedy", "troupe user add")
	}
}
