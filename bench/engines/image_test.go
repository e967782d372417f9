package engines

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// hostTraffic runs on this machine, and reaches the brokers at their published ports.
const hostTraffic = `"$PREPARED/traffic"`

// imageCommands returns the two commands of the page that build and run the image. The image and the container have the name $NAME.
func (sh *shell) imageCommands() (build, start string) {
	sh.t.Helper()
	own := strings.NewReplacer("--tag troupe", "--tag $NAME", "--name broker", "--name $NAME", "troupe-data:", "$NAME:", "600 troupe", "600 $NAME")
	build, start, _ = strings.Cut(own.Replace(sh.fromPage(operatingPage, "docker run --detach")), "\n")
	if strings.Contains(build+start, "troupe") {
		sh.t.Fatalf("commands = %q and %q, want only names of this check", build, start)
	}
	return build, start
}

// shellImageCommand returns the command of the page that builds the image with a shell, under the name $NAME.
func (sh *shell) shellImageCommand() string {
	sh.t.Helper()
	return strings.Replace(sh.fromPage(testingPage, "--file dist/container/Dockerfile.shell"), "troupe-shell:8.0.0", "$NAME", 1)
}

func TestImagesSurviveUpgradeKillAndLostVolume(t *testing.T) {
	t.Run("without a shell", func(t *testing.T) {
		sh := newShell(t)
		build, _ := sh.imageCommands()
		sh.checkImage(build)
	})
	t.Run("with a shell", func(t *testing.T) {
		sh := newShell(t)
		sh.checkImage(sh.shellImageCommand())
	})
}

func (sh *shell) checkImage(build string) {
	const remove = "docker stop $NAME && docker rm $NAME"
	_, start := sh.imageCommands()
	sh.atEnd("docker rm --force $NAME; docker volume rm --force $NAME; docker rmi --force $NAME $NAME:old")
	sh.onFailure("docker logs --tail 50 $NAME")
	sh.unpack(oldRelease)
	sh.run(build + " && docker tag $NAME $NAME:old")
	sh.run(start)
	traffic := sh.startTraffic(hostTraffic)

	sh.unpack(newRelease)
	sh.run(build)
	sh.run(remove)
	sh.run(start)
	traffic.check("the upgrade")
	sh.checkCommands("docker exec --interactive $NAME", "upgraded")
	sh.run("docker exec $NAME troupe cluster finish-upgrade --yes")

	sh.run("docker kill $NAME && docker wait $NAME && docker start $NAME")
	traffic.check("a kill")
	traffic.stop()

	sh.run(remove + " && docker volume rm $NAME")
	sh.run(start)
	sh.startTraffic(hostTraffic) // fails unless the broker is empty
}

// checkCommands runs troupe and its doctor in a container, which must have the new release. The parameter "exec" is the start of a
// command that runs a program there. The topic must be new.
func (sh *shell) checkCommands(exec, topic string) {
	sh.t.Helper()
	if version := sh.run(exec + " troupe version"); !strings.Contains(version, "v1.2.0") {
		sh.t.Errorf("%s: version = %q, want v1.2.0", exec, version)
	}
	sh.await(exec + " troupe cluster health")
	sh.run(exec + " troupe topic create " + topic)
	sh.run("seq 3 | " + exec + " troupe produce " + topic)
	if got := sh.run(exec + " troupe consume " + topic + " --from-beginning --exit-at-end | sort"); got != "1\n2\n3" {
		sh.t.Errorf("%s: records = %q, want 1, 2 and 3", exec, got)
	}
	sh.checkDoctor(exec + " troupe doctor")
}

// checkDoctor fails if doctor finds a problem of the cluster. The machine may really have some, such as a slow disk.
func (sh *shell) checkDoctor(doctor string) {
	sh.t.Helper()
	output, failure := sh.try(doctor + " --json")
	var result struct {
		Checked  []string
		Findings []struct {
			Subject, Problem string
			Advice           bool
		}
	}
	if err := json.Unmarshal([]byte(output), &result); err != nil || !slices.Contains(result.Checked, "cluster") {
		sh.t.Fatalf("%s has checked %q, want the cluster: %v, %v", doctor, result.Checked, err, failure)
	}
	for _, f := range result.Findings {
		ofMachine := strings.Contains(f.Subject, ", ") // such as "broker 1, /data"
		if !f.Advice && !ofMachine {
			sh.t.Errorf("%s finds %s: %s; want no problem", doctor, f.Subject, f.Problem)
		}
	}
}

func TestImagesBuildWithoutBuildKit(t *testing.T) {
	sh := newShell(t)
	sh.atEnd("docker rmi --force $NAME $NAME:first")
	plain, _ := sh.imageCommands()
	for _, build := range []string{plain, sh.shellImageCommand()} {
		build = "DOCKER_BUILDKIT=0 " + build
		argument := sh.fromPage(operatingPage, "--build-arg TARGETPLATFORM")
		sh.expectFailure(build, argument)
		sh.run(build + " --build-arg TARGETPLATFORM=linux/$(ls dist/container/linux)")
		sh.run("docker run --rm --entrypoint troupe $NAME version")
		sh.run("docker image inspect $NAME:first || docker tag $NAME $NAME:first") // so that the end removes both images
	}
}

// The prepared release has only the program for this machine. A file with the name of its platform stands for each program.
func TestEachPlatformGetsItsProgram(t *testing.T) {
	sh := newShell(t)
	sh.need("buildx", "docker buildx version")
	sh.run(`cd dist/container; for p in linux/amd64 linux/arm64; do mkdir -p $p; echo $p >$p/troupe; done`)
	for _, file := range []string{"Dockerfile", "Dockerfile.shell"} {
		for _, platform := range []string{"linux/amd64", "linux/arm64"} {
			sh.run("docker buildx build --build-arg BASE=scratch --output files --platform " + platform + " --file dist/container/" + file + " dist/container")
			if got := sh.run("cat files/usr/bin/troupe && rm -rf files"); got != platform {
				t.Errorf("program of %s for %s = that of %s", file, platform, got)
			}
		}
	}
}
