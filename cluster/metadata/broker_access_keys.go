package metadata

import "github.com/troupe-mq/troupe/wire"

// brokerAccessKeys are the broker keys that decide what clients may do. ValidateAccess checks their values. While
// authorizer.class.name is empty, the other keys have no effect, and the broker accepts every value of them.
var brokerAccessKeys = []ConfigKey{
	{
		Name: "authorizer.class.name", Type: wire.TypeString, Default: "",
		// Kafka: loads any Java class. Troupe runs no Java classes, and accepts only names that end in StandardAuthorizer or AclAuthorizer.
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
