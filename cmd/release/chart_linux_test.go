package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The test restarts the next pod as soon as the last one is ready, without the pauses that Kubernetes adds.
func TestChartUpdatesNextPodOnlyWhenLastIsInSync(t *testing.T) {
	for _, c := range []struct{ persistence, fromReleased bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			values := fmt.Sprintf("persistence: {enabled: %v}\nconfig:\n  min.insync.replicas: 2\n", c.persistence)
			k := newKubernetes(t, false)
			if c.fromReleased {
				values += "  listeners: PLAINTEXT://:9092\n  advertised.listeners: PLAINTEXT://kafka:9092\n" // without effect in that chart
				k.installReleased(values)
			} else {
				k.install(values)
			}
			k.awaitReady(0, 1, 2)
			k.client("", "cluster health --wait")
			k.client("", "topic create orders --partitions 12 --replication-factor 3")
			k.client(strings.Repeat(rand.Text()+strings.Repeat(" ", 10_000)+"\n", 3000), "produce orders")
			stopWriting := k.write("orders")

			before := k.template
			if k.rendered = render(t, values+"  num.partitions: 2\n", "--is-upgrade"); k.template == before {
				t.Fatal("a change of config has not changed the template of the pods, so Kubernetes would restart none")
			}
			for i := 2; i >= 0; i-- {
				k.pods[i].stop(syscall.SIGTERM)
				k.create(i)
				k.start(i)
				k.awaitReady(i)
				if _, err := k.pods[i].exec("", "cluster health"); err != nil {
					t.Errorf("a pod is ready, but the cluster is not healthy: %v", err)
				}
			}

			written := stopWriting()
			got := k.client("", "consume orders --from-beginning --exit-at-end")
			if n := strings.Count(got, "\n"); n != 3000+written {
				t.Errorf("records after the update = %d, want %d", n, 3000+written)
			}
		})
	}
}

// installReleased does the same as install, with the chart and the image of a released commit.
func (k *kubernetes) installReleased(values string) {
	defer func(chart, container string) { *chartPath, *containerDir = chart, container }(*chartPath, *containerDir)
	*chartPath, *containerDir = filepath.Join(*releasedDir, "helm", "troupe"), filepath.Join(*releasedDir, "container")
	k.install(values, "--is-upgrade") // only an upgrade keeps the values that older charts have ignored
}

// write produces records one after the other, until the returned function is called. That function returns their number.
func (k *kubernetes) write(topic string) (stop func() int) {
	ctx, cancel := context.WithCancel(k.t.Context())
	written, done, line := 0, make(chan struct{}), "produce "+topic+k.bootstrap()
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; written++ {
			if _, err := k.pods[maxPods-1].exec(strconv.Itoa(written), line); err != nil {
				k.t.Errorf("write during the update: %v", err)
				return
			}
		}
	}()
	stop = func() int {
		cancel()
		<-done
		return written
	}
	k.t.Cleanup(func() { stop() })
	return stop
}

func TestChartPodsThatStartTogetherBecomeReady(t *testing.T) {
	k := newKubernetes(t, false)
	k.install("externalAccess: {enabled: true}")
	k.awaitReady(0, 1, 2)
	for _, service := range []string{"Service/troupe-headless", "Service/troupe-0-external"} {
		if !k.objects[service].Spec.PublishNotReady {
			t.Errorf("%s leads only to ready pods, want all pods: a broker that catches up already has clients", service)
		}
	}
	wantTexts(t, "log", k.pods[1].log(), "PLAINTEXT://troupe-1."+podDomain+":9092,PLAINTEXT_EXTERNAL://10.0.0.1:32091")
	k.client("", "topic create orders --partitions 6 --replication-factor 3")
	k.client("", "topic create single --partitions 3 --replication-factor 1")
	k.client("1\n2\n3\n", "produce orders")

	for _, returning := range [][]int{{0, 1, 2}, {1, 2}} { // in the end, one broker is gone for ever
		for _, p := range k.pods {
			p.stop(syscall.SIGKILL)
		}
		first := returning[0]
		k.start(first)
		k.await("a broker that waits for the others is alive", func() bool { return k.passes(first, k.pod.Containers[0].Liveness) })
		if k.passes(first, k.pod.Containers[0].Readiness) {
			t.Error("a broker without a controller is ready")
		}
		for _, i := range returning[1:] {
			k.start(i)
		}
		k.awaitReady(returning...)
	}
	if got := k.client("", "consume orders --from-beginning --exit-at-end"); strings.Count(got, "\n") != 3 {
		t.Errorf("records = %q, want three", got)
	}
}

func TestChartSurvivesScalingDownAndUp(t *testing.T) {
	k := newKubernetes(t, false)
	k.install("replicaCount: 1")
	k.awaitReady(0)
	scale := func(replicas int) {
		t.Helper()
		before := k.rendered
		if k.rendered = render(t, fmt.Sprint("replicaCount: ", replicas)); k.template != before.template {
			t.Errorf("scaling from %d to %d brokers changes the template of the pods, so Kubernetes would restart all", before.replicas, replicas)
		}
		for i := before.replicas; i < replicas; i++ {
			k.create(i)
			k.start(i)
		}
	}
	scale(4)
	k.awaitReady(0, 1, 2, 3)
	k.client("", "topic create orders --partitions 4 --replication-factor 3")
	k.client("1\n2\n3\n", "produce orders")
	foreign := filepath.Join(k.pods[3].root, "data", "notes.txt")
	check(t, os.WriteFile(foreign, nil, 0o600))

	k.client("", "cluster remove-broker --yes "+regexp.MustCompile(`broker_id=(\d+)`).FindStringSubmatch(k.pods[3].log())[1])
	k.awaitEnd(3, "was removed from the cluster")
	k.start(3) // the container in the old pod must not join again
	k.awaitEnd(3, "use an empty directory")
	scale(3)

	scale(4)
	k.awaitEnd(3, "joins as a new broker")
	k.start(3)
	k.awaitReady(3)
	wantTexts(t, "log of the new pod", k.pods[3].log(), "broker_id=5")
	k.client("", "cluster health --wait")
	if got := k.client("", "consume orders --from-beginning --exit-at-end"); strings.Count(got, "\n") != 3 {
		t.Errorf("records = %q, want three", got)
	}
	if _, err := os.Stat(foreign); err != nil {
		t.Errorf("file of the operator on the volume: %v, want it kept", err)
	}
}

// newCertificate returns a secret for TLS. Its certificate has the names of all pods, and is its own authority.
func newCertificate(t *testing.T) map[string]string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "troupe"}, DNSNames: []string{"*." + podDomain}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(t, err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	return map[string]string{
		"tls.crt": certificate, "ca.crt": certificate, "tls.key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
	}
}

func TestChartRunsWithMutualTLSAndLoginsOnOpenShiftWithIPv6(t *testing.T) {
	const values = `
tls: {existingSecret: clients, clientAuth: required}
auth: {existingSecret: admin}
interBroker: {existingSecret: brokers, gossipSecret: gossip}
metrics: {login: true, serviceMonitor: {enabled: true}}
externalAccess: {enabled: true}`
	k := newKubernetes(t, true)
	k.secrets = map[string]map[string]string{
		"clients": newCertificate(t), "brokers": newCertificate(t), "admin": {"password": rand.Text()},
		"gossip": {"keys": base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16]))},
	}
	k.install(values, "--api-versions", "security.openshift.io/v1")
	if k.pod.Security.User != 0 || k.pod.Security.Group != 0 {
		t.Errorf("ids that the pods ask for on OpenShift = %+v, want none", k.pod.Security)
	}
	if got := k.objects["ServiceMonitor/troupe"].Spec.Endpoints[0].Scheme; got != "https" {
		t.Errorf("scheme for Prometheus = %q, want https", got)
	}
	k.awaitReady(0, 1, 2)
	log := k.pods[2].log()
	wantTexts(t, "log", log, "SASL_SSL://troupe-2."+podDomain+":9092,SASL_SSL_EXTERNAL://[fd29::1]:32092", "gossip sees a broker")
	if strings.Contains(log, "without authentication") {
		t.Errorf("the broker warns of an open port:\n%s", log)
	}

	notes, err := runHelm(t, "install", values, "--dry-run=client")
	check(t, err)
	health := regexp.MustCompile(`exec troupe-0 -- troupe (.*) FILE`).FindStringSubmatch(notes)[1]
	k.pods[0].write(t, "etc", map[string]string{
		"without": "security.protocol=SASL_SSL",
		"with":    "security.protocol=SASL_SSL\nssl.keystore.location=/run/secrets/troupe/tls/tls.crt,/run/secrets/troupe/tls/tls.key",
	})
	for _, line := range []string{health + " /etc/with", "broker --is-ready --config /etc/troupe/server.properties"} {
		if _, err := k.pods[0].exec("", line); err != nil {
			t.Error(err)
		}
	}
	if _, err := k.pods[0].exec("", health+" /etc/without --timeout 3s"); err == nil {
		t.Error("a client without a certificate was served")
	}
}

func TestChartGivesWayToListenersOfUser(t *testing.T) {
	const values = "config:\n  listeners: SASL_SSL://:9093\n  sasl.enabled.mechanisms: [SCRAM-SHA-512, SCRAM-SHA-256]\n"
	k := newKubernetes(t, false)
	k.install(values)
	for i := range k.replicas {
		k.awaitEnd(i, "ssl.keystore.location")
	}

	certificate := newCertificate(t)
	block := func(text string) string { return strings.ReplaceAll("|\n"+text, "\n", "\n    ") }
	k.install(values + "  ssl.keystore.type: PEM\n  ssl.keystore.key: " + block(certificate["tls.key"]) +
		"\n  ssl.keystore.certificate.chain: " + block(certificate["tls.crt"]))
	k.awaitReady(0, 1, 2)
	if got := k.port("kafka"); got != "9093" {
		t.Errorf("port to which the service leads = %s, want 9093", got)
	}
	for _, p := range k.pods[:k.replicas] {
		wantTexts(t, "log", p.log(), "ready kafka="+p.name+"."+podDomain+":9093 ")
		if c, err := new(net.Dialer).DialContext(t.Context(), "tcp", p.ip+":9092"); err == nil {
			t.Errorf("%s listens on the chart's port without TLS", p.name)
			check(t, c.Close())
		}
	}
}

func TestChartPassesValuesOfEveryKindToBroker(t *testing.T) {
	k := newKubernetes(t, false)
	k.install(`
replicaCount: 1
console: {allowedHosts: [console.example.com]}
extraEnvVars: [{name: KAFKA_NUM_PARTITIONS, value: "7"}]
config:
  num.partitions: 2
  admin.listener: 0.0.0.0:8080
  advertised.listeners: PLAINTEXT://$(POD_NAME).` + podDomain + `:9092
  broker.rack: rack-$(POD_INDEX)
  log.retention.bytes: 10737418240
  log.message.timestamp.before.max.ms: 9223372036854775807
  log.cleaner.min.cleanable.ratio: 0.25
  log.cleanup.policy: [compact, delete]
  log: {segment: {bytes: 2000000}}
  auto.create.topics.enable: false
  super.users: ["User:a", "User:b\\\\,c"]
  compression.type: |
    zs\
      td
`)
	k.awaitReady(0)
	wantTexts(t, "server.properties", k.objects["ConfigMap/troupe"].Data["server.properties"],
		"\nlog.retention.bytes=10737418240\n", "\nlog.segment.bytes=2000000\n", "max.ms=9223372036854775807\n")
	settings := strings.Join(strings.Fields(k.client("", "cluster config list")), " ")
	wantTexts(t, "settings", settings, "num.partitions 7 ", "broker.rack rack-0 ", "log.cleaner.min.cleanable.ratio 0.25 ",
		"log.cleanup.policy compact,delete ", "auto.create.topics.enable false ", `super.users User:a;User:b\,c `, "compression.type zstd ")
	admin := "http://" + k.pods[0].ip + ":" + k.port("admin")
	for _, c := range []struct {
		host, path string
		want       int
	}{
		{"console.example.com", "/", http.StatusOK},
		{"troupe.test.svc:9644", "/", http.StatusOK},
		{"other.example.com", "/", http.StatusMisdirectedRequest},
		{"other.example.com", "/metrics", http.StatusOK},
	} {
		if got := k.status(admin+c.path, c.host); got != c.want {
			t.Errorf("status of %s%s = %d, want %d", c.host, c.path, got, c.want)
		}
	}
}

func TestChartAgreesWithBrokerOnVolumeAndPort(t *testing.T) {
	needHelm(t)
	r := render(t, `config: {advertised.listeners: "$(POD_NAME).example.com:443"}`)
	if got := r.port("kafka"); got != "9092" {
		t.Errorf("port with an advertised address that names no listener = %s, want that of the default listener, 9092", got)
	}
	if env := r.pod.Containers[0].Env; !slices.Contains(env, variable{Name: "TROUPE_IMAGE_ROOT"}) {
		t.Errorf("variables = %v, want an empty TROUPE_IMAGE_ROOT, so that a volume at /kafka gets no records", env)
	}
}

func TestChartOpensSchemaRegistryOnlyIfAsked(t *testing.T) {
	needHelm(t)
	const enabled = "schemaRegistry: {enabled: true}\n"
	for values, want := range map[string][]string{
		enabled:                                  {"0.0.0.0:8081", "containerPort: 8081", "port: 8081, targetPort: registry"},
		enabled + "tls: {existingSecret: s}":     {"https://0.0.0.0:8081"},
		enabled + "auth: {existingSecret: s}":    {"schemaRegistry with auth needs tls.existingSecret"},
		`config: {schema.registry.listen: ":9"}`: {"{name: registry, containerPort: 9}", "targetPort: registry"},
	} {
		out, _ := runHelm(t, "template", values) // the output has the error
		wantTexts(t, values, out, want...)
	}
	if out, err := runHelm(t, "template", "schemaRegistry: null"); err != nil || strings.Contains(strings.ToLower(out), "registry") {
		t.Errorf("chart without the registry = %v, %s; want no mention of it", err, out)
	}
}

func TestChartRefusesValuesThatCannotWorkByName(t *testing.T) {
	needHelm(t)
	const sameAddress = `config: {advertised.listeners: "PLAINTEXT://kafka:9092"}`
	for values, want := range map[string]string{
		sameAddress:                                    "config.advertised.listeners gives all brokers the same address",
		"tls: {enabled: true}":                         "tls.enabled is not a value",
		"tls: {clientAuth: required}":                  "tls.clientAuth needs tls.existingSecret",
		`config: {probe.listener: "off"}`:              "probe.listener=off",
		"config: {log.retention.ms: 9007199254740995}": "config.log.retention.ms: Helm loses digits",
	} {
		if out, err := runHelm(t, "template", values); err == nil || !strings.Contains(out, want) {
			t.Errorf("helm template with %s = %v, %.300s; want an error with %q", values, err, out, want)
		}
	}
	// With --reuse-values, an upgrade also lacks the defaults of the values that the earlier chart did not have.
	upgraded := render(t, sameAddress+"\ntls: null\nauth: null\ninterBroker: null\nconsole: null", "--is-upgrade")
	if got := upgraded.objects["ConfigMap/troupe"].Data["server.properties"]; strings.Contains(got, "kafka:9092") {
		t.Errorf("server.properties after an upgrade = %q, want no address that all brokers share", got)
	}
}
