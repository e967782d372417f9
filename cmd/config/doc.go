// Package config turns flags, environment variables and files into the Config that a broker starts with. It also understands
// a server.properties of Kafka, and the variables of Kafka's container images.
//
//	Sources --> one Setting for each key --> Config
//	    (load.go)                   (apply.go)
//
// Load returns an error for a setting that cannot work. A setting that would not do what the operator expects gets an Objection,
// and package node decides whether the broker starts with it. This package writes no data of a broker, and opens no port.
//
// The result:
//
//	config.go        Config, and the names of its keys; static.go: the values of other keys
//	objection.go     warnings and refusals; refusals.go, replication.go: the settings that get one
//
// The sources:
//
//	load.go          the precedence of the sources; begin here
//	properties.go    server.properties; yaml.go: YAML files; providers.go: references to variables and files in values
//	environ.go       TROUPE_ and KAFKA_ variables; defaults.go: the defaults of the image and of the Helm chart
//	images.go        the conventions of Kafka's images; bitnami.go, first_topics.go: those of single images
//	data.go          the volume for the records, with mount_*.go; upgraded.go: brokers that an earlier image has created
//
// The meaning of the settings:
//
//	apply.go         fills a Config; keys.go: checks one key; own_keys.go: the keys that package settings does not have
//	listeners.go     the ports for clients; address.go: hosts and ports
//	security.go      TLS and SASL of listeners; jaas.go: their login modules
//	access.go        the authorizer and open ports; first_user.go: the users of a new cluster
//	files.go         checks the certificates and keys without a broker
//	cluster.go       the connections to other brokers; quorum.go: the settings of Kafka's controllers
//	admin.go         the admin port; schema_registry.go: the registry of the console
//	registry_port.go the port of the built-in schema registry
//	stores.go        the stores for backups and tiered topics
//	temporary.go     log directories and stores that the system cleans, which the service of systemd refuses
//	secure_plan.go   the changes that close the open ports of a broker; secure_ports.go: free ports for them
package config
