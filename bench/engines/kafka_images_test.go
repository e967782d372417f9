package engines

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/certs"
)

// The files in testdata/images have the variables of compose files for the images of Apache, Confluent, Bitnami and
// wurstmeister. Their containers have the host names kafka-0, kafka-1 and kafka-2.
func TestImageRunsComposeFilesOfKafkaImages(t *testing.T) {
	sh := newShell(t)
	sh.run("docker build --tag $NAME dist/container && docker network create $NAME")
	sh.atEnd("docker rmi --force $NAME && docker network rm $NAME")
	run := func(name string, check func(*shell)) {
		t.Run(name, func(t *testing.T) {
			own := *sh
			own.t = t
			own.atEnd("docker rm --force --volumes $NAME-{0,1,2} && docker volume rm --force $NAME-{0,1,2}")
			own.onFailure("for i in 0 1 2; do docker logs --tail 40 $NAME-$i; done")
			check(&own)
		})
	}
	for _, family := range []struct{ name, volume, data string }{
		{"apache", "", "/tmp/kraft-combined-logs"},
		{"confluent", "/var/lib/kafka/data", "/var/lib/kafka/data"},
		{"confluent-kraft", "/var/lib/kafka", "/var/lib/kafka/data"},
		{"bitnami", "/bitnami", "/bitnami/kafka/data"},
		{"wurstmeister", "/kafka", "/kafka/kafka-logs"},
	} {
		run(family.name, func(sh *shell) {
			c := kafkaContainer{family: family.name, volume: family.volume}
			sh.startContainers(c)
			sh.expectLog(c, " data="+family.data+" ")
			sh.keepsRecords("", c)
			if family.name == "wurstmeister" { // KAFKA_CREATE_TOPICS
				sh.run(c.troupe("topic describe users") + " && " + c.troupe("consume orders --partition 2 --exit-at-end"))
			}
		})
	}
	run("port that is published under another number", func(sh *shell) {
		c := kafkaContainer{family: "bitnami", flags: "--env KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092"}
		sh.startContainers(c)
		sh.keepsRecords("", c)
	})
	run("cluster with the hosts file of Debian", (*shell).runsCluster)
	run("certificates and users of Bitnami", (*shell).securesAsBitnami)
	run("users in a JAAS file", (*shell).readsJAASFile)
	run("upgrade with data in the default directory", (*shell).keepsDefaultDirectory)
	run("volumes that the broker cannot use", (*shell).refusesVolumes)
}

func (sh *shell) runsCluster() {
	var all []kafkaContainer
	for i := range 3 {
		hosts := fmt.Sprint("hosts-", i)
		sh.write(hosts, fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 kafka-%d\n", i))
		all = append(all, kafkaContainer{
			index: i, family: "bitnami", volume: "/bitnami/kafka",
			flags: mount(hosts, "/etc/hosts") + fmt.Sprint(" --env KAFKA_CFG_NODE_ID=", i) + " --env KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3" +
				" --env KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka-0:9093,1@kafka-1:9093,2@kafka-2:9093",
		})
	}
	sh.startContainers(all...)
	for _, c := range all {
		sh.run(c.troupe("cluster health --wait")) // succeeds only in a cluster of all three
		sh.expectLog(c, "announced="+sh.run("docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "+c.name()))
	}
	sh.keepsRecords("", all...)
}

func (sh *shell) securesAsBitnami() {
	authority, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		sh.t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Request{Name: "kafka-0", Hosts: []string{"kafka-0"}}, time.Now())
	if err != nil {
		sh.t.Fatal(err)
	}
	const prefix = "/opt/bitnami/kafka/config/certs/kafka."
	c := kafkaContainer{family: "bitnami", volume: "/bitnami/kafka", flags: "--env-file secured.env"}
	for name, pem := range map[string][]byte{"keystore.pem": issued.Certificate, "keystore.key": issued.Key, "truststore.pem": authority.Certificate()} {
		sh.write(name, string(pem))
		c.flags += mount(name, prefix+name)
	}
	sh.write("secured.env", `KAFKA_CFG_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093
KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://:9092
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL
KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
KAFKA_INTER_BROKER_USER=broker
KAFKA_INTER_BROKER_PASSWORD=other
KAFKA_TLS_TYPE=PEM
KAFKA_CLIENT_USERS=shop,billing
KAFKA_CLIENT_PASSWORDS=pa"ss\word,second
`)
	const encrypted = " --tls-ca " + prefix + "truststore.pem"
	shop := sh.login(&c, "SASL_SSL", "PLAIN", "shop", `pa"ss\\word`) + encrypted
	billing := sh.login(&c, "SASL_SSL", "SCRAM-SHA-512", "billing", "second") + encrypted
	byDefault := sh.login(&c, "SASL_SSL", "PLAIN", "user", "bitnami") + encrypted
	sh.startContainers(c)
	sh.keepsRecords(shop, c)
	sh.run(c.troupe("topic list" + billing))
	sh.expectFailure(c.troupe("topic list"+byDefault), "password")
}

func (sh *shell) readsJAASFile() {
	sh.write("jaas.conf", `KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_shop="right"; };`)
	c := kafkaContainer{
		family: "confluent", volume: "/var/lib/kafka/data",
		flags: mount("jaas.conf", "/etc/kafka/jaas.conf") + " --env KAFKA_SASL_ENABLED_MECHANISMS=PLAIN" +
			" --env KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:SASL_PLAINTEXT" +
			" --env 'KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=/etc/kafka/jaas.conf'",
	}
	right := sh.login(&c, "SASL_PLAINTEXT", "PLAIN", "shop", "right")
	wrong := sh.login(&c, "SASL_PLAINTEXT", "PLAIN", "shop", "wrong")
	sh.startContainers(c)
	sh.keepsRecords(right, c)
	sh.expectFailure(c.troupe("topic list"+wrong), "password")
}

func (sh *shell) keepsDefaultDirectory() {
	c := kafkaContainer{family: "wurstmeister", volume: "/data"}
	sh.startContainers(c)
	sh.write("server.properties", "log.dirs=/var/lib/kafka/data\n")
	c.flags = mount("server.properties", "/mnt/shared/config/server.properties")
	sh.keepsRecords("", c)
	sh.expectLog(c, "keeps its data in /data")
	sh.expectLog(c, `"setting is overridden" key=log.dirs`)
}

func (sh *shell) refusesVolumes() {
	for want, prepare := range map[string]string{
		"has the data of Apache Kafka": "mkdir orders-0 orders-1.0a-delete && touch meta.properties orders-0/0.log && chmod -R 777 .",
		"user 65532 cannot write":      "chmod 755 .",
	} {
		const list = `find volume -printf '%p %s %T@\n' | sort`
		sh.run("rm -rf volume && mkdir volume && cd volume && " + prepare)
		before := sh.run(list)
		sh.expectFailure(`docker run --rm --volume "$PWD/volume:/var/lib/kafka/data" $NAME`, want)
		if after := sh.run(list); after != before {
			sh.t.Errorf("volume after the refusal:\n%s\nwant:\n%s", after, before)
		}
	}
}

// kafkaContainer is a container with the variables of a compose file for one of Kafka's images.
type kafkaContainer struct {
	index  int
	family string // name of a file in testdata/images
	volume string // path of its named volume, or ""
	flags  string // further flags of "docker run"
}

func (c kafkaContainer) name() string { return fmt.Sprint("$NAME-", c.index) }

// troupe returns a script that runs troupe in the container.
func (c kafkaContainer) troupe(arguments string) string {
	return "docker exec --interactive " + c.name() + " troupe " + arguments
}

// mount returns the flag of "docker run" that mounts a file of the shell.
func mount(name, path string) string { return ` --volume "$PWD/` + name + ":" + path + `:ro"` }

// login adds a file with the settings of a client to a container, and returns the flag of troupe that names it.
func (sh *shell) login(c *kafkaContainer, protocol, mechanism, user, password string) string {
	sh.t.Helper()
	name := fmt.Sprintf("%s-%x.properties", user, password)
	sh.write(name, fmt.Sprintf("security.protocol=%s\nsasl.mechanism=%s\nsasl.username=%s\nsasl.password=%s\n", protocol, mechanism, user, password))
	c.flags += mount(name, "/"+name)
	return " --command-config /" + name
}

// startContainers starts containers, and waits until all pass the health check of the image. It replaces a stopped container with a
// volume, so that only the volume keeps records.
func (sh *shell) startContainers(containers ...kafkaContainer) {
	sh.t.Helper()
	for _, c := range containers {
		variables, err := os.ReadFile("testdata/images/" + c.family + ".env")
		if err != nil {
			sh.t.Fatal(err)
		}
		sh.write("family.env", string(variables))
		create := fmt.Sprintf("docker create --name %s --hostname kafka-%d --network $NAME --network-alias kafka-%[2]d --env-file family.env %s",
			c.name(), c.index, c.flags)
		if c.volume == "" {
			sh.run("docker container inspect " + c.name() + " || " + create + " $NAME")
		} else {
			sh.run("docker rm --force --volumes " + c.name() + " && " + create + " --volume " + c.name() + ":" + c.volume + " $NAME")
		}
		sh.run("docker start " + c.name())
	}
	for _, c := range containers {
		sh.await(c.troupe("broker --is-ready"))
	}
}

// keepsRecords writes a record, restarts the containers, writes another record, and reads both in a group. Then doctor runs in each
// container. The flags are for troupe.
func (sh *shell) keepsRecords(flags string, containers ...kafkaContainer) {
	sh.t.Helper()
	first := containers[0]
	sh.run(first.troupe("topic create kept --partitions 1" + flags))
	sh.run("echo before | " + first.troupe("produce kept"+flags))
	for _, c := range containers {
		sh.run("docker stop " + c.name())
	}
	sh.startContainers(containers...)
	sh.run("echo after | " + first.troupe("produce kept"+flags))
	if got := sh.run(first.troupe("consume kept --group readers --from-beginning --exit-at-end" + flags)); got != "before\nafter" {
		sh.t.Errorf("records = %q, want before and after", got)
	}
	for _, c := range containers {
		sh.await(c.troupe("cluster health" + flags))
		sh.checkDoctor(c.troupe("doctor" + flags))
	}
}

// expectLog waits for a text in the log of a container.
func (sh *shell) expectLog(c kafkaContainer, text string) {
	sh.t.Helper()
	sh.await("docker logs " + c.name() + " 2>&1 | grep -F '" + text + "'")
}

// expectFailure checks that a script fails with a text in its output.
func (sh *shell) expectFailure(script, text string) {
	sh.t.Helper()
	if output, err := sh.try(script + " 2>&1"); err == nil || !strings.Contains(output, text) {
		sh.t.Errorf("%s: output = %q, want a failure with %q", script, output, text)
	}
}
