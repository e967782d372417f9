package config

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// objectionsOf returns the objections as lines that begin with "refused" or "warning".
func objectionsOf(objections []Objection) string {
	var lines []string
	for _, o := range objections {
		lines = append(lines, map[bool]string{true: "refused ", false: "warning "}[o.Refusal]+o.Key+": "+o.Problem+"; "+o.Remedy)
	}
	return strings.Join(lines, "\n")
}

func TestSettingsAreHarmlessOrObjectedToByName(t *testing.T) {
	const (
		java, kafka = "Troupe cannot run Java classes", "org.apache.kafka.common.security."
		own         = "listener.name.plaintext."
		others      = "\ncluster.join=127.0.0.1:1\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,INSIDE:SASL_SSL"
	)
	for settings, want := range map[string]struct{ kind, text string }{
		"ssl.enabled.protocol=TLSv1.3":                 {"refused", "did you mean ssl.enabled.protocols?"},
		"sasl.enabled.mechanism=PLAIN":                 {"refused", "did you mean sasl.enabled.mechanisms?"},
		"security.inter.broker.protcol=SSL":            {"refused", "did you mean security.inter.broker.protocol?"},
		"ssl.keystore.pasword=hunter2":                 {"refused", "did you mean ssl.keystore.password?"},
		"controller.quorum.voter=1@host:9093":          {"refused", "did you mean controller.quorum.voters?"},
		own + "ssl.cipher.suite=x":                     {"refused", "did you mean " + own + "ssl.cipher.suites?"},
		own + "plain.connections.max.reauth=1":         {"refused", "did you mean " + own + "plain.connections.max.reauth.ms?"},
		"listener.name.sasl.ssl.ssl.cipher.suites=x":   {"refused", "write __ for a _"},
		"listener.name.plaintxt.ssl.cipher.suites=x":   {"warning", "no listener has the name PLAINTXT"},
		"group.max.session.timout.ms=1":                {"warning", "did you mean group.max.session.timeout.ms?"},
		"alter.config.policy.class.name=com.example.P": {"refused", java},
		"principal.builder.class=com.example.P":        {"refused", java},
		own + "principal.builder.class=com.example.P":  {"refused", java},

		own + "plain.sasl.server.callback.handler.class=com.example.PlainServerCallbackHandler":                                        {"refused", java},
		own + "scram.sha.512.sasl.login.callback.handler.class=com.example.Login":                                                      {"warning", java},
		"sasl.server.callback.handler.class=" + kafka + "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler": {"refused", java},
		"sasl.oauthbearer.jwt.validator.class=com.example.Validator":                                                                   {"refused", java},
		"authorizer.class.name=com.example.LdapAclAuthorizer":                                                                          {"refused", java},
		"authorizer.class.name=com.example.StandardAuthorizer":                                                                         {"refused", java},

		"group.share.assignors=simple,com.example.A":         {"warning", java},
		"delegation.token.secret.key=hunter2":                {"warning", "no delegation tokens"},
		"log.cleaner.enable=false":                           {"refused", "always compacts"},
		"remote.log.storage.system.enable=true":              {"warning", "set remote.storage.url"},
		"log.message.timestamp.difference.max.ms=1000":       {"refused", "log.message.timestamp.before.max.ms"},
		"quota.producer.default=1000":                        {"refused", "troupe quota set"},
		"zookeeper.metadata.migration.enable=true":           {"refused", "MirrorMaker"},
		"confluent.value.schema.validation=true":             {"refused", "Confluent"},
		"confluent.authorizer.access.rule.providers=X":       {"refused", "Confluent"},
		"confluent.security.event.router.config={}":          {"refused", "Confluent"},
		"confluent.security.event.logger.enable=true":        {"refused", "Confluent"},
		"security.inter.broker.protocol=SSL" + others:        {"refused", "set cluster.tls.cert"},
		"inter.broker.listener.name=INSIDE" + others:         {"refused", "SASL_SSL between brokers"},
		"inter.broker.listener.name=SASL_PLAINTEXT" + others: {"warning", "set cluster.tls.cert"},

		"inter.broker.listener.name=PLAINTEXT" + others: {},
		"security.inter.broker.protocol=SSL":            {}, // a single broker
		"create.topic.policy.class.name=":               {},
		`log.cleaner.enable="TRUE"`:                     {},
		"security.protocol=PLAINTEXT":                   {},
		"zookeeper.set.acl=true":                        {},
		"control.plane.listener.name=CONTROL":           {},
		"metric.reporters=com.example.Reporter":         {},
		"confluent.security.event.logger.enable=false":  {},
		"confluent.schema.registry.url=http://registry": {},
		"listener.name.sasl.ssl.ssl.keystore.type=PEM":  {},
		own + "gssapi.connections.max.reauth.ms=1":      {},

		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer":                                                     {},
		"principal.builder.class=" + kafka + "authenticator.DefaultKafkaPrincipalBuilder":                                   {},
		own + "oauthbearer.sasl.server.callback.handler.class=" + kafka + "oauthbearer.OAuthBearerValidatorCallbackHandler": {},
		own + "oauthbearer.sasl.login.callback.handler.class=" + kafka + "oauthbearer.OAuthBearerLoginCallbackHandler":      {},
	} {
		got := objectionsOf(load(t, Sources{File: writeConfig(t, "server.properties", settings)}).Objections)
		key, _, _ := strings.Cut(settings, "=")
		right := got == ""
		if want.kind != "" {
			right = strings.HasPrefix(got, want.kind+" "+key+": ") && strings.Contains(got, want.text) && !strings.Contains(got, "\n")
		}
		if !right || strings.Contains(got, "hunter2") {
			t.Errorf("objections to %q = %q, want %q with %q, and no secret", settings, got, want.kind, want.text)
		}
	}
}

func TestVariableOfConfluentIsJudgedLikeItsKey(t *testing.T) {
	config := load(t, Sources{Environ: []string{"KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1", "KAFKA_CONFLUENT_VALUE_SCHEMA_VALIDATION=true"}})
	if got := objectionsOf(config.Objections); len(config.Objections) != 1 || !strings.HasPrefix(got, "refused confluent.value.schema.validation: ") {
		t.Errorf("objections = %q, want only a refusal of confluent.value.schema.validation", got)
	}
}

func TestShippedServerPropertiesAreNotRefused(t *testing.T) {
	files, err := filepath.Glob("testdata/shipped/*.properties")
	if err != nil || len(files) == 0 {
		t.Fatalf("files = %q, %v; want some", files, err)
	}
	for _, file := range append(files, writeConfig(t, "kafka-4.properties", kafkaDefault)) {
		if got := objectionsOf(load(t, Sources{File: file}).Objections); strings.Contains("\n"+got, "\nrefused ") {
			t.Errorf("objections to %s = %q, want no refusal", file, got)
		}
	}
}

func TestFilesOfUsersAreReadOrRefused(t *testing.T) {
	for file, want := range map[string]string{
		"typo.properties":        "refused ssl.client.auht: this is no key of Kafka or Troupe, so it has no effect; did you mean ssl.client.auth?",
		"policy.properties":      "refused create.topic.policy.class.name: Troupe cannot run Java classes",
		"retention-0.properties": "Set at least 1, or -1",
		"octal.yaml":             "hours=10 ",
		"utf16.properties":       "hours=72 rack=Zürich",
	} {
		config, err := Load(Sources{File: "testdata/inputs/" + file})
		got := objectionsOf(config.Objections) + " hours=" + config.Static["log.retention.hours"] + " rack=" + config.Static[KeyRack]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("result of %s = %q, want %q", file, got, want)
		}
	}
}

func TestRunningBrokerIsCheckedByItsDescription(t *testing.T) {
	entries := []wire.ConfigEntry{
		{Name: "cluster.listener", Value: new("host:7946"), Source: wire.SourceStaticBroker},
		{Name: "ssl.provider", Value: new("Conscrypt"), Source: wire.SourceDynamicBroker},
		{Name: "create.topic.policy.class.name", Value: new("com.example.P"), Source: wire.SourceStaticBroker},
		{Name: "min.insync.replicas", Value: new("1"), Source: wire.SourceDefault},
		{Name: "num.partitions", Value: new("1"), Source: wire.SourceDefault},
		{Name: "unclean.leader.election.enable", Value: new("true"), Source: wire.SourceDynamicDefaultBroker},
	}
	config := Config{Static: map[string]string{"min.insync.replicas": "2", "unclean.leader.election.enable": "true", "num.partitions": "3"}}
	got := strings.Split(objectionsOf(slices.Concat(ObjectToRunning(entries), config.ObjectToClusterValues(entries))), "\n")
	want := []string{
		"warning ssl.provider: Troupe has only Go's implementation of TLS; troupe cluster config remove ssl.provider",
		"refused create.topic.policy.class.name: ",
		"warning min.insync.replicas: the configuration of the broker has 2, but the cluster has 1",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("objections = %q, want them to begin with %q", got, want)
	}
}
