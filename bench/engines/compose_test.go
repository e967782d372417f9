package engines

import (
	"strings"
	"testing"
	"time"
)

// maxPause limits the wait for an acknowledgement during an upgrade without an outage.
const maxPause = 5 * time.Second

// newCompose returns a shell in which the old release runs with a compose file. The project and the images have the name $NAME.
func newCompose(t *testing.T, file string) *shell {
	t.Helper()
	sh := newShell(t)
	sh.need("Docker Compose", "docker compose version")
	sh.env = append(sh.env, "COMPOSE_FILE=dist/container/"+file)
	const names = "docker compose config | grep -E '^ *(name|source|target):'"
	got := sh.run(names)
	sh.unpack(oldRelease)
	if want := sh.run(names); got != want {
		t.Errorf("project and volumes = %q, want those of the old release: %q", got, want)
	}

	sh.env = append(sh.env, "COMPOSE_PROJECT_NAME="+sh.name)
	sh.unpackForCompose(oldRelease)
	sh.atEnd("docker compose down --volumes --timeout 0; docker image ls --quiet --filter label=com.docker.compose.project=$NAME | xargs -r docker rmi --force")
	sh.onFailure("docker compose ps --all; docker compose logs --tail 40")
	sh.run("docker compose up --wait --pull never")
	return sh
}

func (sh *shell) unpackForCompose(r release) {
	sh.t.Helper()
	sh.unpack(r)
	sh.run(`sed -i "s/image: troupe/image: $NAME/" $COMPOSE_FILE`)
}

// checkNoRestart fails if a script restarts a broker.
func (sh *shell) checkNoRestart(script string) {
	sh.t.Helper()
	const starts = "docker inspect --format '{{.Name}} {{.State.StartedAt}}' $(docker compose ps --quiet) | sort"
	want := sh.run(starts)
	sh.run(script)
	if got := sh.run(starts); got != want {
		sh.t.Errorf("starts after %s:\n%s\nwant:\n%s", script, got, want)
	}
}

// loseVolume removes a broker with its volume.
func (sh *shell) loseVolume(service, volume string) {
	sh.t.Helper()
	sh.run("docker compose kill " + service + " && docker compose rm --stop --force " + service + " && docker volume rm ${NAME}_" + volume)
}

func TestComposeBrokerSurvivesUpgradeKillAndLostVolume(t *testing.T) {
	sh := newCompose(t, "compose.yaml")
	up := sh.fromPage(readmePage, "compose.yaml up")
	traffic := sh.startTraffic(hostTraffic)

	sh.unpackForCompose(newRelease)
	sh.run(up)
	traffic.check("the upgrade")
	sh.checkCommands("docker compose exec -T broker", "upgraded")
	sh.checkNoRestart(up)

	sh.run("docker compose kill")
	sh.run(up)
	traffic.check("a kill")
	traffic.stop()

	sh.loseVolume("broker", "data")
	sh.run(up)
	sh.startTraffic(hostTraffic) // fails unless the broker is empty
}

func TestComposeClusterSurvivesUpgradeKillAndLostVolume(t *testing.T) {
	sh := newCompose(t, "compose-cluster.yaml")
	// The loop of the page only ends after a failure, which the user sees.
	up := strings.Replace(sh.fromPage(operatingPage, "compose-cluster.yaml\n"), "|| break", "|| exit", 1)
	outside := sh.startTraffic(hostTraffic + " -replicas 3 -bootstrap localhost:9092,localhost:9192,localhost:9292")
	inside := sh.startTraffic("docker run --rm --interactive --network ${NAME}_default " + sh.trafficImage() +
		" -replicas 3 -topic inside -bootstrap broker-1:29092,broker-2:29092,broker-3:29092")
	// Only the wait on this machine shows the pause of the brokers. The name and the address of a stopped container do not answer,
	// so a client in another container may wait for its own timeouts.
	check := func(step string) time.Duration {
		t.Helper()
		inside.check(step)
		return outside.check(step)
	}

	sh.unpackForCompose(newRelease)
	sh.run(up)
	if longest := check("the upgrade"); longest > maxPause {
		t.Errorf("longest wait in the upgrade = %v, want at most %v", longest, maxPause)
	}
	for _, broker := range []string{"broker-1", "broker-2", "broker-3"} {
		sh.checkCommands("docker compose exec -T "+broker, broker)
	}
	sh.checkDoctor("docker compose exec -T broker-2 troupe doctor --bootstrap localhost:9192")
	sh.checkNoRestart(up + "\ndocker compose up --wait")
	sh.run(sh.fromPage(operatingPage, "exec broker-1 troupe cluster finish-upgrade") + " --yes")

	sh.run("docker compose kill broker-2")
	check("a kill")
	sh.run(up)

	sh.loseVolume("broker-1", "data-1") // this broker has founded the cluster, and must not found another one
	check("the loss of a volume")
	sh.run(up)
	sh.run("docker compose kill broker-3") // the cluster now needs the new copies
	check("a kill after the loss of a volume")
}
