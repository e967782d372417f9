package engines

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// longestWaitInUpdate limits the wait of a record while Kubernetes replaces or adds pods, even if DNS caches their addresses.
const longestWaitInUpdate = 5 * time.Second

const awaitPods = "kubectl rollout status statefulset/troupe"

// inNamespace lets the commands of the pages work in the namespace of the test, with its image and its file values.yaml.
const inNamespace = `
kubectl() { command kubectl --namespace "$NAME" "$@"; }
helm() {
    [ "$1" != install ] || set -- "$@" --values values.yaml --set image.repository="$NAME",image.pullPolicy=Never
    command helm --namespace "$NAME" "$@"
}`

// createSecrets creates all secrets that the chart can use. Each certificate is its own authority.
const createSecrets = `
for secret in clients brokers; do
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 365 -subj /CN=$secret -keyout tls.key -out tls.crt \
        -addext "subjectAltName=DNS:troupe.$NAME.svc.cluster.local,DNS:*.troupe-headless.$NAME.svc.cluster.local"
    kubectl create secret generic $secret --from-file tls.crt --from-file tls.key --from-file ca.crt=tls.crt
done
kubectl create secret generic admin --from-literal password=only-for-checks
kubectl create secret generic gossip --from-literal keys="$(openssl rand -base64 32)"`

const securedValues = `
tls: {existingSecret: clients}
auth: {existingSecret: admin}
interBroker: {existingSecret: brokers, gossipSecret: gossip}
`

// chart is a shell for one release of the Helm chart, in a namespace of its own.
type chart struct{ *shell }

// newChart returns a shell whose "helm install" has the values. Kubernetes has the image of this version.
func newChart(t *testing.T, values string) chart {
	t.Helper()
	c := chart{newShell(t)}
	t.Parallel() // the tests mostly wait for Kubernetes
	c.need("Kubernetes", "kubectl version")
	c.need("Helm", "helm version --short")
	c.need("OpenSSL", "openssl version")
	c.write("values.yaml", values)
	c.write("functions", inNamespace)
	c.env = append(c.env, "BASH_ENV="+c.directory+"/functions")
	c.loadImage(newRelease, "1.2.0")
	c.run(`kubectl create namespace "$NAME"`)
	// Without their grace period, the last brokers would first look for others that can take over.
	c.atEnd(`kubectl delete statefulset --all --cascade=orphan; kubectl delete pod --all --grace-period=1; kubectl delete namespace "$NAME"`)
	c.onFailure(`kubectl get pods,pvc; kubectl get events | tail -20; for pod in $(kubectl get pods --output name); do kubectl logs --prefix --tail 15 $pod; done`)
	c.await("kubectl get serviceaccount default")
	return c
}

func (c chart) loadImage(r release, version string) {
	c.t.Helper()
	image := c.name + ":" + version
	c.run(fmt.Sprintf(`docker build --quiet --tag %s "$PREPARED/%s/dist/container"`, image, r))
	c.atEnd("docker rmi " + image)
	c.load(image)
}

// want ends the test unless the output of a script has all texts.
func (c chart) want(script string, texts ...string) {
	c.t.Helper()
	output := c.run("exec 2>&1; " + script)
	for _, text := range texts {
		if !strings.Contains(output, text) {
			c.t.Fatalf("output of %s = %s\nwant %q in it", script, output, text)
		}
	}
}

// wantRefusal ends the test unless a command fails and names the key.
func (c chart) wantRefusal(command, key string) {
	c.t.Helper()
	c.want("if "+command+"; then exit 1; fi", key)
}

// wantSame ends the test if the steps change the output of a script.
func (c chart) wantSame(script string, steps func()) {
	c.t.Helper()
	before := c.run(script)
	steps()
	if after := c.run(script); after != before {
		c.t.Fatalf("output of %s = %s\nwant it unchanged: %s", script, after, before)
	}
}

// runNotes runs the commands in the notes of the release.
func (c chart) runNotes() {
	c.t.Helper()
	c.want("helm get notes troupe | grep '^  kubectl ' >notes; . ./notes", "healthy")
}

// checkPods runs troupe without flags in each pod.
func (c chart) checkPods(count int) {
	c.t.Helper()
	for i := range count {
		troupe := fmt.Sprintf("kubectl exec troupe-%d -- troupe ", i)
		c.await(troupe + "cluster health")
		c.want(troupe+"doctor --only cluster", "nothing needs mending")
		output, err := c.try(troupe + "doctor --json")
		var report struct {
			Checked  []string
			Findings []struct {
				Subject, Problem string
				Advice           bool
			}
		}
		if json.Unmarshal([]byte(output), &report) != nil || !slices.Equal(report.Checked, []string{"machines", "cluster"}) {
			c.t.Fatalf("doctor in pod %d = %s, %v; want a report on the machines and the cluster", i, output, err)
		}
		for _, f := range report.Findings {
			ofMachine := strings.HasSuffix(f.Subject, "clock") || strings.HasSuffix(f.Subject, "/data") // these problems can be real
			if !f.Advice && !ofMachine {
				c.t.Errorf("doctor in pod %d finds %s: %s; want no problem", i, f.Subject, f.Problem)
			}
		}
	}
}

// brokerID returns the id in the log of a pod.
func (c chart) brokerID(pod string) string {
	c.t.Helper()
	return c.await("kubectl logs " + pod + ` | sed -n 's/^ready .* broker_id=\([0-9]*\).*/\1/p' | grep .`)
}

// startTrafficPod starts traffic in a pod, with TLS and the login.
func (c chart) startTrafficPod() *traffic {
	c.t.Helper()
	image := c.trafficImage()
	c.load(image)
	c.write("traffic.yaml", fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: traffic}
spec:
  restartPolicy: Never
  containers:
    - name: traffic
      image: %s
      imagePullPolicy: Never
      args: [-bootstrap, "troupe.%s.svc.cluster.local:9092", -replicas, "3", -ca, /tls/ca.crt, -user, admin, -password, only-for-checks]
      stdin: true
      stdinOnce: true
      volumeMounts: [{name: tls, mountPath: /tls}]
  volumes: [{name: tls, secret: {secretName: clients}}]`, image, c.name))
	c.run("kubectl create --filename traffic.yaml; kubectl wait --for condition=Ready --timeout 5m pod/traffic")
	return c.startTraffic("kubectl attach --stdin --quiet traffic")
}

// upgrade runs the page's commands for an upgrade, with further flags for Helm.
func (c chart) upgrade(flags string) {
	c.t.Helper()
	c.run(strings.Replace(c.fromPage(operatingPage, "helm upgrade"), "\n", " "+flags+"\n", 1))
}

// upgradeCommand returns the page's command for an upgrade, without the wait for the pods.
func (c chart) upgradeCommand() string {
	c.t.Helper()
	command, _, _ := strings.Cut(c.fromPage(operatingPage, "helm upgrade"), "\n")
	return command
}

func (c chart) rollbackCommand(revision string) string {
	c.t.Helper()
	return strings.Replace(c.fromPage(operatingPage, "helm rollback"), "REVISION", revision, 1)
}

// revision returns the newest revision of the release, also if it has failed.
func (c chart) revision() string {
	c.t.Helper()
	return c.run("helm history troupe --max 1 | awk 'END { print $1 }'")
}

// firstPods is a script whose output changes when one of the first three brokers restarts.
const firstPods = `kubectl get pods troupe-0 troupe-1 troupe-2 --output 'jsonpath={..containerID}'`

func TestChartKeepsRecordsThroughUpgradeMistakesAndScaling(t *testing.T) {
	c := newChart(t, securedValues+"schemaRegistry: {enabled: true}")
	c.run(createSecrets)
	c.loadImage(oldRelease, "1.1.0")
	c.run(`helm install troupe "$PREPARED/old/dist/troupe-1.1.0.tgz"; ` + awaitPods)
	tr := c.startTrafficPod()

	c.upgrade("")
	tr.check("the upgrade")
	c.runNotes()
	c.want(c.fromPage(operatingPage, "-- troupe cluster finish-upgrade"), "the metadata version is")
	c.want("kubectl exec troupe-0 -- troupe cluster finish-upgrade --dry-run", "nothing to raise")
	c.run(`kubectl exec --stdin troupe-1 -- troupe schema register orders-value - --type avro <<<'"string"'`)
	tr.check("finish-upgrade")

	c.checkWrongSettings()
	tr.check("wrong settings")

	c.upgrade("--set config.num.partitions=5")
	if wait := tr.check("a rolling update"); wait > longestWaitInUpdate {
		t.Errorf("longest wait of a record in a rolling update = %v, want at most %v", wait, longestWaitInUpdate)
	}
	c.want("kubectl exec troupe-0 -- troupe cluster config list | tr -s ' '", "num.partitions 5 ")

	id := c.brokerID("troupe-1")
	c.run(c.fromPage(operatingPage, "kubectl delete pvc"))
	c.await("kubectl wait --for condition=Ready pod/troupe-1")
	if got := c.brokerID("troupe-1"); got != id {
		t.Errorf("id of the broker with a new volume = %s, want %s", got, id)
	}
	tr.check("a lost volume")

	c.wantSame(firstPods, func() { c.checkScaling(tr) })
	c.checkPods(3)
	c.checkRegistry()
	tr.check("all steps")
}

// checkWrongSettings shows that no wrong setting reaches the brokers, and that a rollback mends one that has skipped the check.
func (c chart) checkWrongSettings() {
	const misspelt = " --set config.log.retention.huors=24"
	upgrade := c.upgradeCommand()
	good := c.revision()
	c.wantSame(firstPods+"; kubectl get configmap/troupe statefulset/troupe --output 'jsonpath={..data} {..generation}'", func() {
		c.wantRefusal(upgrade+" --set config.num.partitions=many", "num.partitions")
		c.wantRefusal(upgrade+" --set config.ssl.keystore.location=/missing", "ssl.keystore.location")
		c.wantRefusal(upgrade+misspelt, "log.retention.huors")
		c.want(c.fromPage(operatingPage, "kubectl logs troupe-check"), "log.retention.huors")
		c.wantRefusal(c.rollbackCommand(c.revision()), "log.retention.huors")
		c.run(c.rollbackCommand(good))
	})

	c.run(upgrade + misspelt + " --no-hooks")
	c.await("kubectl logs troupe-2 | grep log.retention.huors")
	c.run(c.rollbackCommand(good))
	c.await("kubectl wait --for condition=Ready pod/troupe-2")
	c.run(awaitPods)
}

// checkScaling adds a fourth broker, gives it replicas, and removes it. It does so twice, since the volume of the pod remains.
func (c chart) checkScaling(tr *traffic) {
	const troupe = "kubectl exec troupe-0 -- troupe "
	removed := ""
	for range 2 {
		c.upgrade("--set replicaCount=4")
		id := c.brokerID("troupe-3")
		if id == removed {
			c.t.Fatalf("id of the broker on the volume of a removed one = %s, want a new id", id)
		}
		c.run(troupe + "topic reassign traffic --yes --brokers 1,2,3," + id)
		if wait := tr.check("a fourth broker"); wait > longestWaitInUpdate {
			c.t.Errorf("longest wait of a record while a broker is added = %v, want at most %v", wait, longestWaitInUpdate)
		}
		c.run(troupe + "cluster remove-broker --yes " + id)
		c.await("kubectl logs troupe-3 | grep 'use an empty directory'") // the restarted container must not join again
		c.upgrade("--set replicaCount=3")
		c.await("kubectl wait --for delete pod/troupe-3")
		tr.check("the removal of the fourth broker")
		removed = id
	}
}

// checkRegistry reads a schema at the address in the notes, with TLS and the login.
func (c chart) checkRegistry() {
	url := regexp.MustCompile(`https://\S+`).FindString(c.run("helm get notes troupe"))
	c.write("registry.properties", "basic.auth.user.info=admin:only-for-checks\nschema.registry.ssl.truststore.location=/run/secrets/troupe/tls/ca.crt")
	c.want("kubectl exec --stdin troupe-2 -- troupe schema list --command-config /dev/stdin <registry.properties --schema-registry "+url, "orders-value")
}

func TestChartInstallsAsPageSaysAndSurvivesLossOfAllPods(t *testing.T) {
	c := newChart(t, "")
	install := c.fromPage(operatingPage, "helm install")
	command, _, _ := strings.Cut(install, "\n")
	c.wantRefusal(command+" --set config.log.retention.huors=24", "log.retention.huors")
	c.run(`[ -z "$(kubectl get statefulsets,pvc --output name)" ]; helm uninstall troupe`)

	c.want(install, "healthy")
	c.runNotes()
	c.checkPods(3)

	c.run("seq 1000 | kubectl exec --stdin troupe-0 -- troupe produce numbers")
	c.run("kubectl delete pod troupe-0 troupe-1 troupe-2 --grace-period=1")
	c.await("kubectl wait --for condition=Ready pod/troupe-0 pod/troupe-1 pod/troupe-2")
	c.run(`[ "$(kubectl exec troupe-1 -- troupe consume numbers --from-beginning --exit-at-end | sort -n)" = "$(seq 1000)" ]`)
}

const valuesOfEveryKind = `
replicaCount: 1
tls: {existingSecret: clients, clientAuth: required}
auth: {existingSecret: admin}
extraEnvVars: [{name: KAFKA_NUM_PARTITIONS, value: "7"}]
config:
  listeners: SASL_SSL://:9093
  num.partitions: 2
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
`

func TestChartPassesValuesOfEveryKindToBroker(t *testing.T) {
	c := newChart(t, valuesOfEveryKind)
	c.run(createSecrets)
	c.run("helm install troupe dist/troupe-1.2.0.tgz")
	c.runNotes()
	c.checkPods(1)
	c.want("kubectl logs troupe-0", "ready kafka=troupe-0.troupe-headless."+c.name+".svc.cluster.local:9093 ")
	c.want("kubectl exec troupe-0 -- troupe cluster config list | tr -s ' '", "num.partitions 7 ", "broker.rack rack-0 ",
		"log.cleaner.min.cleanable.ratio 0.25 ", "log.cleanup.policy compact,delete ", "auto.create.topics.enable false ",
		`super.users User:a;User:b\,c `, "compression.type zstd ")
	c.want("kubectl get configmap troupe --output 'jsonpath={.data.server\\.properties}'",
		"\nlog.retention.bytes=10737418240\n", "\nlog.segment.bytes=2000000\n", "max.ms=9223372036854775807\n")
	c.run("kubectl exec troupe-0 -- troupe broker --is-ready --config /etc/troupe/server.properties")
	c.wantRefusal(`kubectl exec troupe-0 -- troupe topic list --command-config "" --tls-ca /run/secrets/troupe/tls/ca.crt `+
		`--bootstrap troupe-0.troupe-headless.$NAME.svc.cluster.local:9093`, "certificate")

	// A new broker refuses this key, but a broker of a cluster only warns of it.
	c.want(c.upgradeCommand()+" --set config.sasl.enabled.mechanism=PLAIN", "sasl.enabled.mechanism ", "stops_new_broker=true")

	// The older image cannot check settings, which must not keep it from running.
	c.loadImage(oldRelease, "1.1.0")
	c.run("helm uninstall troupe --wait; kubectl delete pvc --all") // that version cannot open the data of this one
	c.want("helm install troupe dist/troupe-1.2.0.tgz --set image.tag=1.1.0", "the settings were not checked")
	c.runNotes()
	c.want("kubectl exec troupe-0 -- troupe version", "v1.1.0")
}
