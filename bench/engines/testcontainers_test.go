package engines

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/troupe-mq/troupe/wire/certs"
)

// driver is a small program in the directory testcontainers. Its arguments are an image and a mode. It starts the image with the
// Kafka module of its language, prints "ready CONTAINER ADDRESS", and lets the module end the container when its input ends.
type driver struct {
	source  string // file with the call
	pins    string // file with the version of the module
	version string // script that prints the version of the language
	command string // script that runs the driver, in which $DRIVERS is the directory that .ci/run prepare has filled
}

// drivers has the driver for each row of the table in cmd/manual/TESTING.md.
var drivers = map[string]driver{
	"Java":   {"java/Driver.java", "java/pom.xml", "java --version", `java -cp "$DRIVERS/java:$DRIVERS/java/*" Driver`},
	"Go":     {"go/main.go", "go/go.mod", `go version "$DRIVERS/go"`, `"$DRIVERS/go"`},
	"Python": {"python/driver.py", "python/requirements.txt", `"$DRIVERS/python/bin/python" --version`, `"$DRIVERS/python/bin/python" "$DRIVERS/python/driver.py"`},
	"Node":   {"node/driver.js", "node/package.json", `"$DRIVERS/node/node" --version`, `"$DRIVERS/node/node" "$DRIVERS/node/driver.js"`},
}

// The tags of the image with a shell. Some modules read them as Confluent's version.
const (
	builtTag     = "8.0.0"   // from the page's docker build
	publishedTag = "8.1.2.0" // of a release
	zooKeeperTag = "1.2.0"   // the other tag of a release, for which Node's module starts ZooKeeper
)

// moduleCase is one way to use a module.
type moduleCase struct {
	language, mode, tag string
	inside              string // address for other containers, if the driver creates a network
}

var moduleCases = []moduleCase{
	{language: "Java", mode: "apache", tag: builtTag},
	{language: "Java", mode: "confluent", tag: publishedTag, inside: "kafka:19092"},
	{language: "Java", mode: "zookeeper", tag: builtTag},
	{language: "Java", mode: "kraft", tag: publishedTag},
	{language: "Go", mode: "plain", tag: builtTag},
	{language: "Go", mode: "network", tag: publishedTag, inside: "kafka:9092"},
	{language: "Python", mode: "zookeeper", tag: builtTag},
	{language: "Python", mode: "kraft", tag: publishedTag},
	{language: "Node", mode: "plain", tag: builtTag},
	{language: "Node", mode: "plain", tag: zooKeeperTag},
	{language: "Node", mode: "login", tag: publishedTag},
	{language: "Node", mode: "login", tag: zooKeeperTag},
}

func TestDriversHaveCallsAndVersionsOfPageOnTestcontainers(t *testing.T) {
	read := func(name string) string {
		content, err := os.ReadFile(name)
		succeed(t, err)
		return string(content)
	}
	for language, d := range drivers {
		row := regexp.MustCompile(`\| ` + language + " ([0-9.]+) \\| `([^`]+)`").FindStringSubmatch(read(testingPage))
		if row == nil {
			t.Fatalf("%s has no row for %s", testingPage, language)
		}
		for file, want := range map[string]string{d.pins: row[1], d.source: row[2]} {
			if !strings.Contains(read("testcontainers/"+file), want) {
				t.Errorf("testcontainers/%s lacks %s, which the page has", file, want)
			}
		}
	}
}

func TestTestcontainersModulesStartAndEndImageWithShell(t *testing.T) {
	sh := newShell(t)
	buildShellImage(sh)
	// Ryuk and the checks of Java's module would pull images.
	sh.env = append(sh.env, "DRIVERS="+*prepared+"/testcontainers", "TESTCONTAINERS_RYUK_DISABLED=true", "TESTCONTAINERS_CHECKS_DISABLE=true")
	trafficImage := sh.trafficImage()
	login := writeKeyStore(sh)
	for _, c := range moduleCases {
		t.Run(c.language+"/"+c.mode+"/"+c.tag, func(t *testing.T) {
			sh := &shell{t: t, directory: sh.directory, env: sh.env, name: sh.name}
			sh.need(c.language, drivers[c.language].version)
			removeShellContainers(sh)
			container, address, end := startDriver(sh, c)

			options := []kgo.Opt{kgo.SeedBrokers(address)}
			flags := ""
			if c.mode == "login" {
				options = append(options, login...)
				flags = " -ca ca.pem -user app -password 'top secret'"
			}
			commitAndReadInGroup(t, options)
			if c.inside != "" {
				restartUnderTraffic(sh, container, trafficImage+" -bootstrap "+c.inside)
			} else {
				sh.startTraffic(`"$PREPARED/traffic" -bootstrap ` + address + flags) // its clients stay connected until the end
			}
			failedCommand := regexp.MustCompile(`.*(not found|No such file|Permission denied).*`)
			log := sh.run("docker logs " + container + " 2>&1")
			if line := failedCommand.FindString(log); line != "" {
				t.Errorf("the log has %q, want no failed command in the module's script", line)
			}

			if c.language == "Go" { // only this module waits for the broker's stop; the others kill the container
				checkQuickEnd(sh, container, end)
			} else {
				stopCleanly(sh, container)
				end()
			}
			sh.run("! docker inspect " + container)
		})
	}
}

func TestImageWithShellRunsWithoutTestcontainers(t *testing.T) {
	sh := newShell(t)
	buildShellImage(sh)
	removeShellContainers(sh)
	image := "$NAME:" + builtTag
	const started = "Transitioning from RECOVERY to RUNNING"

	container := sh.run("docker run --detach " + image)
	sh.await("docker logs " + container + " | grep '" + started + "'")
	sh.startTraffic("docker run --rm --interactive --network container:" + container + " " + sh.trafficImage()).stop()
	stopCleanly(sh, container)

	// Node's module can add its user before the broker is ready.
	sh.run("docker run " + image + ` sh -c '(sleep 1; /etc/kafka/docker/run) & kafka-configs --alter --zookeeper localhost:2181 ` +
		`--entity-type users --entity-name app --add-config "SCRAM-SHA-512=[password=top secret]"'`)

	// A module must notice at once that the broker has failed.
	log, err := sh.try("docker run --env KAFKA_NUM_PARTITIONS=many " + image + " sh -c 'sleep 1000 & /etc/kafka/docker/run' 2>&1")
	if err == nil || !strings.Contains(log, "many") || strings.Contains(log, started) {
		t.Errorf("log after a wrong setting = %q, error = %v; want a failure that names the value, and no line %q", log, err, started)
	}
	got := sh.run("echo input | docker run --interactive " + image + ` sh -c 'cat; echo "$0"; exit 7' 'an argument' || echo $?`)
	if got != "input\nan argument\n7" {
		t.Errorf("output and exit code of sh -c = %q, want those of a plain shell", got)
	}
}

// buildShellImage builds the image $NAME with all tags. Its containers inherit a label, by which the check finds them.
func buildShellImage(sh *shell) {
	sh.t.Helper()
	build := sh.fromPage(testingPage, "Dockerfile.shell")
	sh.run(strings.Replace(build, "--tag troupe-shell:", "--label troupe-check=$NAME --tag $NAME:", 1))
	sh.atEnd(`docker rmi $(docker images --format '{{.Repository}}:{{.Tag}}' "$NAME")`)
	for _, tag := range []string{publishedTag, zooKeeperTag} {
		sh.run("docker tag $NAME:" + builtTag + " $NAME:" + tag)
	}
}

// removeShellContainers removes the containers of the image at the end of the test. After a failure, it first shows their logs.
func removeShellContainers(sh *shell) {
	const each = "docker ps --all --quiet --filter label=troupe-check=$NAME | xargs -r -n 1 "
	sh.atEnd(each + "docker rm --force --volumes")
	sh.onFailure(each + "docker logs")
}

// startDriver returns once the module has started the container. The function end returns once the module has removed it.
func startDriver(sh *shell, c moduleCase) (container, address string, end func()) {
	t := sh.t
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	var log strings.Builder
	command := sh.command(ctx, "exec "+drivers[c.language].command+" $NAME:"+c.tag+" "+c.mode)
	command.Stderr = &log
	input, err := command.StdinPipe()
	succeed(t, err)
	output, err := command.StdoutPipe()
	succeed(t, err)
	succeed(t, command.Start())
	end = sync.OnceFunc(func() {
		_ = input.Close() // Wait has the result
		if err := command.Wait(); err != nil {
			t.Errorf("driver: %v\n%s", err, &log)
		}
	})
	t.Cleanup(end)
	line, _ := bufio.NewReader(output).ReadString('\n') // without a line, end reports the reason
	if _, err := fmt.Sscanf(line, "ready %s %s", &container, &address); err != nil {
		t.Fatalf("output of the driver = %q, want the container and its address", line)
	}
	sh.onFailure("docker logs " + container) // before the module removes it
	return container, address, end
}

// commitAndReadInGroup writes a record to a new topic in a transaction, and reads it in a new group. Both need internal topics, whose
// settings the modules choose.
func commitAndReadInGroup(t *testing.T, options []kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	name := rand.Text()
	client, err := kgo.NewClient(slices.Concat(options, []kgo.Opt{kgo.AllowAutoTopicCreation(), kgo.TransactionalID(name)})...)
	succeed(t, err)
	defer client.Close()
	succeed(t, client.BeginTransaction())
	succeed(t, client.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("hello")}).FirstErr())
	succeed(t, client.EndTransaction(ctx, kgo.TryCommit))
	consumer, err := kgo.NewClient(slices.Concat(options, []kgo.Opt{kgo.ConsumerGroup(name), kgo.ConsumeTopics(name)})...)
	succeed(t, err)
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != "hello" {
		t.Errorf("records = %v, error = %v, want one record with hello", got, fetches.Err())
	}
}

// restartUnderTraffic stops and starts a container. The program traffic runs in its network, since the published port changes.
func restartUnderTraffic(sh *shell, container, imageAndFlags string) {
	sh.t.Helper()
	network := sh.run("docker inspect --format '{{range $name, $_ := .NetworkSettings.Networks}}{{$name}}{{end}}' " + container)
	tr := sh.startTraffic("docker run --rm --interactive --network " + network + " " + imageAndFlags)
	defer tr.stop()
	stopCleanly(sh, container)
	sh.run("docker start " + container)
	tr.check("docker stop and docker start")
}

// stopCleanly runs docker stop. The broker must close its logs within a second of the signal.
func stopCleanly(sh *shell, container string) {
	sh.t.Helper()
	signalled := checkQuickEnd(sh, container, func() { sh.run("docker stop " + container) })
	last := sh.run("docker logs --timestamps --tail 1 " + container + " 2>&1")
	stamp, _, _ := strings.Cut(last, " ")
	stopped, err := time.Parse(time.RFC3339Nano, stamp)
	if err != nil || !strings.Contains(last, "msg=stopped") || stopped.Sub(signalled) > time.Second {
		sh.t.Errorf("last line of the log = %q, want that the broker has stopped within a second of %v", last, signalled.UTC())
	}
}

// longestEnd limits the time from the signal to Docker's report of the end. Most of that time is Docker's own work, which depends on
// the load of the machine. Docker kills a container after 10 s.
const longestEnd = 5 * time.Second

// checkQuickEnd checks that stop ends a container without a kill, and returns the time of the signal. Docker's events have the times,
// also after the container is removed.
func checkQuickEnd(sh *shell, container string, stop func()) time.Time {
	sh.t.Helper()
	const now = "docker info --format '{{.SystemTime}}'" // the engine may run in a virtual machine
	since := sh.run(now)
	stop()
	events := sh.run("docker events --since " + since + " --until $(" + now + ") --filter container=" + container +
		" --filter event=kill --filter event=die --format '{{.TimeNano}} {{.Action}}:{{.Actor.Attributes.signal}}'")
	var signalled, ended int64
	_, err := fmt.Sscanf(events, "%d kill:15\n%d die", &signalled, &ended)
	took := time.Duration(ended - signalled)
	if err != nil || took > longestEnd {
		sh.t.Fatalf("events of the container, in nanoseconds =\n%s\nwant SIGTERM, and the end within %v", events, longestEnd)
	}
	sh.t.Logf("the container has ended after %v", took.Round(time.Millisecond))
	return time.Unix(0, signalled)
}

// writeKeyStore writes the files broker.p12 and ca.pem for Node's mode "login", and returns the options of its clients.
func writeKeyStore(sh *shell) []kgo.Opt {
	t := sh.t
	t.Helper()
	authority, err := certs.NewAuthority("test", time.Now())
	succeed(t, err)
	// Within a container, the module reaches published ports at the gateway.
	gateway := sh.run("docker network inspect --format '{{(index .IPAM.Config 0).Gateway}}' bridge")
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: strings.Fields("localhost 127.0.0.1 " + gateway)}, time.Now())
	succeed(t, err)
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	succeed(t, err)
	store, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, "store")
	succeed(t, err)
	sh.write("broker.p12", string(store))
	sh.write("ca.pem", string(authority.Certificate()))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Certificate())
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: "app", Pass: "top secret"}.AsSha512Mechanism())}
}

// succeed ends the test if there is an error.
func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
