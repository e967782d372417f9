package settings

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// IsKafkaAuthorizer reports whether a class is one of Kafka's own authorizers, which decide by ACLs as Troupe does.
func IsKafkaAuthorizer(class string) bool {
	return slices.Contains([]string{
		"org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer",
		"kafka.security.auth.SimpleAclAuthorizer", "StandardAuthorizer", "AclAuthorizer",
	}, class)
}

// brokerAccessKeys are the broker keys that decide what clients may do. metadata.ValidateAccess checks their values. While
// authorizer.class.name is empty, the other keys have no effect, and the broker accepts every value of them.
var brokerAccessKeys = []Key{
	{
		Name: "authorizer.class.name", Type: wire.TypeString, Default: "",
		// Kafka: loads any Java class. Troupe runs no Java classes, and accepts only the names of IsKafkaAuthorizer.
		// Earlier versions accepted every name that ends like one of them, so a broker of a cluster still starts with such a name.
		Doc: "Whether the broker checks ACLs. Without a value, every client may do everything. " +
			"With org.apache.kafka.metadata.authorizer.StandardAuthorizer, ACLs decide what a client may do.",
	},
	{
		Name: "super.users", Type: wire.TypeString, Unset: true,
		Doc: "The users that may do everything if the broker checks ACLs, such as User:admin, separated by semicolons.",
	},
	{
		Name: "allow.everyone.if.no.acl.found", Type: wire.TypeString, Default: "false",
		Doc: "Whether every client may use a resource that no ACL names, if the broker checks ACLs: true or false.",
	},
}
