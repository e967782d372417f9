package config

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
)

// The start scripts of Kafka's container images do more than write variables into a server.properties. This file does
// the same, or refuses the variable. bitnami.go has the security of Bitnami's image, data.go the volumes,
// and first_topics.go KAFKA_CREATE_TOPICS.

// imageRootVariable is set in the container image. It names the directory below which the broker looks for volumes and
// files at the paths of Kafka's images. Without the variable, the broker looks for none.
const imageRootVariable = EnvironmentPrefix + "IMAGE_ROOT"

const keyZooKeeper = "zookeeper.connect"

// variable returns the value of a variable, or "", and takes the variable off the list of unknown ones.
func (l *loader) variable(name string) string {
	l.used = append(l.used, name)
	value, _ := lookupVariable(l.environ, name)
	return strings.TrimSpace(value)
}

// oldSetting returns the variable for a key that Kafka 3.0 has removed, such as ADVERTISED_PORT.
func (l *loader) oldSetting(name string) Setting {
	for _, variable := range []string{kafkaPrefix + bitnamiPrefix + name, kafkaPrefix + name} {
		if value := strings.Trim(l.variable(variable), `"'`); value != "" {
			return Setting{Value: value, Origin: variable}
		}
	}
	return Setting{}
}

// findInImage returns the first of some paths that exists in the container, or "".
func (l *loader) findInImage(paths ...string) string {
	for _, path := range paths {
		path = filepath.Join(l.root, path)
		if _, err := os.Stat(path); l.root != "" && err == nil {
			return path
		}
	}
	return ""
}

// mountedFile returns the server.properties that is mounted where the images of Apache and Bitnami read it, or "".
func (l *loader) mountedFile() string {
	return cmp.Or(l.findInImage("/mnt/shared/config/server.properties"), l.bitnamiFile("server.properties"))
}

// objectToScripts refuses the variables and files with which Kafka's images run commands of the shell.
func (l *loader) objectToScripts() {
	const remedy = "remove it, and set the result directly"
	for _, name := range []string{
		"HOSTNAME_COMMAND", "PORT_COMMAND", "RACK_COMMAND", "BROKER_ID_COMMAND", "CUSTOM_INIT_SCRIPT",
		"KAFKA_BROKER_ID_COMMAND", "KAFKA_NODE_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND",
	} {
		if l.root != "" && l.variable(name) != "" {
			l.refuse(name, "the image has no shell, and does not run the command", remedy)
		}
	}
	const scripts = "/docker-entrypoint-initdb.d"
	if entries, _ := os.ReadDir(l.findInImage(scripts)); len(entries) > 0 { // after an error, there are no entries
		l.refuse(scripts, "the image has no shell, and does not run the scripts", "remove the volume, and run the scripts in another container")
	}
}

// applyOldAddresses makes listeners out of the variables for host.name, port, advertised.host.name and advertised.port.
// As in Kafka 2, "listeners" and "advertised.listeners" take precedence. The parameter is the default of "listeners".
func (l *loader) applyOldAddresses(byDefault Setting) {
	host, port := l.oldSetting("ADVERTISED_HOST_NAME"), l.oldSetting("ADVERTISED_PORT")
	origin := cmp.Or(host.Origin, port.Origin)
	if origin == "" { // without them, KAFKA_PORT is more often meant for clients
		return
	}
	if given, found := l.settings[KeyAdvertise]; found {
		l.noteOverride(Setting{Key: KeyAdvertise, Origin: origin}, given)
		return
	}
	ownHost, ownPort := l.oldSetting("HOST_NAME").Value, l.oldSetting("PORT").Value
	if _, err := strconv.Atoi(ownPort); err != nil { // Kubernetes sets KAFKA_PORT to tcp://HOST:PORT
		ownPort = defaultPort
	}
	given, listens := l.settings[KeyListen]
	listen := cmp.Or(given.Value, wire.DefaultListener+"://"+net.JoinHostPort(ownHost, ownPort))
	_, plain := findEntry(l.names().entries(listen), wire.DefaultListener)
	// Port 0 stands for the port of the listener.
	address := net.JoinHostPort(strings.Trim(cmp.Or(host.Value, ownHost, l.hostName), "[]"), cmp.Or(port.Value, "0"))
	switch _, err := parseAdvertised(address); {
	case err != nil:
		l.refuse(origin, err.Error(), "set KAFKA_ADVERTISED_LISTENERS instead")
	case !listens && byDefault.Value != "": // the default may have TLS, logins and several listeners
		l.refuse(origin, "the variable has no effect on the listeners in "+byDefault.Origin, "set KAFKA_ADVERTISED_LISTENERS instead")
	case !plain:
		l.refuse(origin, "the variable applies to the listener PLAINTEXT, which does not exist", "set KAFKA_ADVERTISED_LISTENERS instead")
	default:
		l.add(Setting{Key: KeyAdvertise, Value: wire.DefaultListener + "://" + address, Origin: origin})
		if !listens {
			l.add(Setting{Key: KeyListen, Value: listen, Origin: origin})
		}
		if !listens && port.Value == "" && l.findInImage("/var/run/docker.sock") != "" {
			l.warn(origin, "the broker advertises port "+ownPort+", and does not ask Docker for the published port",
				"publish the port under the same number, or set KAFKA_ADVERTISED_PORT")
		}
	}
}

// advertiseHostName puts the name of the machine into advertised listeners without a host, such as PLAINTEXT://:9092,
// as Kafka does.
func (l *loader) advertiseHostName() {
	advertised := l.settings[KeyAdvertise]
	entries := splitList(advertised.Value)
	for i, entry := range entries {
		if name, port, found := strings.Cut(entry, "://:"); found && !l.names().isController(name) {
			entries[i] = name + "://" + l.hostName + ":" + port
			advertised.Value = strings.Join(entries, ",")
			l.settings[KeyAdvertise] = advertised
		}
	}
}

// objectToZooKeeper objects to a broker that would find the other brokers through ZooKeeper. Each of these brokers would
// found a cluster of its own. A single broker works, so the objection is a refusal only if the settings imply others.
func (l *loader) objectToZooKeeper(c Config) {
	if l.settings[keyZooKeeper].Value == "" || len(c.Join) > 0 || len(c.Quorum.Voters) > 0 {
		return
	}
	const (
		problem = "Troupe does not use ZooKeeper, so this broker finds no other brokers and forms a cluster of its own"
		remedy  = "give all brokers the same " + KeyJoin + " (TROUPE_CLUSTER_JOIN=host1:7946,host2:7946 and " +
			"TROUPE_CLUSTER_LISTENER=0.0.0.0:7946); for a single broker, remove " + keyZooKeeper
	)
	if sign := l.signOfOtherBrokers(c); sign != "" {
		l.refuse(keyZooKeeper, problem+", although "+sign+" implies several brokers", remedy)
	} else {
		l.warn(keyZooKeeper, problem, remedy)
	}
}

// signOfOtherBrokers returns a setting that a single broker would not have, or "".
func (l *loader) signOfOtherBrokers(c Config) string {
	for _, key := range []string{
		"default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor",
		"transaction.state.log.replication.factor", "transaction.state.log.min.isr",
	} {
		if n, err := strconv.Atoi(strings.Trim(l.settings[key].Value, `"'`)); err == nil && n > 1 {
			return fmt.Sprintf("%s=%d", key, n)
		}
	}
	if slices.ContainsFunc(c.FirstTopics, func(t wire.NewTopic) bool { return t.ReplicationFactor > 1 }) {
		return TopicsVariable
	}
	// Operators count brokers from 0 or 1, and Kafka generates ids from 1001.
	if id, set := c.NodeID(); set && id > 1 && id != 1001 {
		return fmt.Sprintf("the broker id %d", id)
	}
	return ""
}

// secretVariable returns the value of a variable of Bitnami's image. NAME_FILE may name a file with the value.
func (l *loader) secretVariable(name string) string {
	value, path := l.variable(name), l.variable(name+"_FILE")
	if path == "" {
		return value
	}
	text, err := input.ReadFile(path, input.MaxPasswordFile)
	if err != nil {
		l.refuse(name+"_FILE", err.Error(), "mount the file, and let the user of the broker read it")
	}
	return strings.TrimSpace(text)
}
