package engines

import (
	"strings"
	"testing"
)

const serviceSettings = "/etc/troupe/server.properties"

// bootScript lets systemd manage the cgroups of its own container, with version 2 or version 1, and then starts it.
const bootScript = `cgroups=/sys/fs/cgroup; [ -e $cgroups/cgroup.controllers ] || cgroups=$cgroups/systemd
mount -o remount,bind,rw $cgroups && mount --make-rshared / && exec /sbin/init`

// machine is a container that has booted Debian with systemd. It has the name $NAME, in a network of that name.
type machine struct{ sh *shell }

// newMachine boots a machine. The flags are for docker create.
func newMachine(t *testing.T, flags string) machine {
	t.Helper()
	sh := newShell(t)
	sh.run(`docker import "$PREPARED/debian.tar" $NAME:debian`)
	sh.atEnd("docker rmi $NAME:debian")
	sh.run("docker network create --internal $NAME")
	sh.atEnd("docker network rm $NAME")
	// systemd mounts file systems for its services. That needs SYS_ADMIN, and Docker's profile for AppArmor forbids it.
	sh.run("docker create --name $NAME --network $NAME --cap-add SYS_ADMIN --security-opt apparmor=unconfined --cgroupns private " +
		"--tmpfs /run --env container=docker --stop-signal SIGRTMIN+3 --stop-timeout 120 " + flags + " $NAME:debian sh -c '" + bootScript + "'")
	sh.atEnd("docker rm --force --volumes $NAME")
	sh.onFailure("docker logs $NAME; docker exec $NAME journalctl --no-pager --lines 60 --unit troupe")
	m := machine{sh}
	m.boot()
	t.Log(m.run(". /etc/os-release; echo $PRETTY_NAME; systemctl --version | sed -n 1p"))
	return m
}

// inMachine returns a script that runs another one in the machine, as root.
func inMachine(script string) string {
	return "docker exec $NAME bash -e -o pipefail -c '" + strings.ReplaceAll(script, "'", `'\''`) + "'"
}

func (m machine) run(script string) string {
	m.sh.t.Helper()
	return m.sh.run(inMachine(script))
}

func (m machine) await(script string) {
	m.sh.t.Helper()
	m.sh.await(inMachine(script))
}

// expect runs a script, and checks that its outputs have each of the texts.
func (m machine) expect(script string, texts ...string) (output string) {
	m.sh.t.Helper()
	output = m.run("exec 2>&1; " + script)
	for _, want := range texts {
		if !strings.Contains(output, want) {
			m.sh.t.Errorf("output of %s =\n%s\nwant %q in it", script, output, want)
		}
	}
	return output
}

// boot starts or reboots the machine. It does not wait for the services.
func (m machine) boot() {
	m.sh.t.Helper()
	m.sh.run("docker restart $NAME")
	m.await("systemctl is-active basic.target")
}

// receive replaces dist on the machine with a release.
func (m machine) receive(r release) {
	m.sh.t.Helper()
	m.run("rm -rf /dist && mkdir /dist")
	m.sh.run(`docker cp "$PREPARED"/` + string(r) + "/dist/*.deb $NAME:/dist")
}

// installCommand returns the README's command that installs the package and starts the service.
func (m machine) installCommand() string {
	m.sh.t.Helper()
	command := m.sh.fromPage(readmePage, "apt install ./dist")
	return strings.Replace(command, "amd64", "$(dpkg --print-architecture)", 1)
}

// install installs or upgrades the package, and returns its messages, which must have each of the texts.
func (m machine) install(r release, texts ...string) string {
	m.sh.t.Helper()
	m.receive(r)
	command, _, _ := strings.Cut(m.installCommand(), " && ")
	return m.expect(command, texts...)
}

// serveTraffic adds settings, starts the service, and runs traffic in another container, which outlasts a reboot.
func (m machine) serveTraffic(settings string) *traffic {
	m.sh.t.Helper()
	m.run("cat >>" + serviceSettings + " <<END\nlisteners=PLAINTEXT://0.0.0.0:9092\nadvertised.listeners=PLAINTEXT://" + m.sh.name + ":9092\n" + settings + "\nEND")
	m.run("systemctl enable --now troupe")
	return m.sh.startTraffic("docker run --rm --interactive --network $NAME " + m.sh.trafficImage() + " -bootstrap $NAME:9092")
}

func TestDebKeepsRecordsThroughUpgradeCrashRebootAndRemoval(t *testing.T) {
	m := newMachine(t, "")
	const runningVersion = "runuser --user troupe /proc/$(systemctl show --value --property MainPID troupe)/exe version"
	m.install(oldRelease)
	tr := m.serveTraffic("")

	if said := m.install(newRelease, "keeps its old version"); strings.Contains(said, "WARNING: The service") {
		t.Errorf("messages of the upgrade =\n%s\nwant no warning for the default directory", said)
	}
	m.expect(runningVersion, "v1.1.0")
	tr.check("the upgrade of the package")
	m.run(m.sh.fromPage(operatingPage, "systemctl restart troupe"))
	m.expect(runningVersion, "v1.2.0")
	m.expect("systemctl status troupe", "serving clients at")
	tr.check("the restart")
	m.run("troupe cluster finish-upgrade --yes")
	tr.check("finish-upgrade")

	m.run("systemctl kill --signal KILL troupe")
	m.await("systemctl show --property NRestarts troupe | grep =1 && systemctl is-active troupe")
	tr.check("a crash")
	m.boot()
	tr.check("a reboot")

	m.run("apt remove --yes troupe && test ! -e /usr/bin/troupe && ! systemctl is-active troupe")
	m.expect("journalctl --unit troupe --lines 5", "msg=stopped", "Deactivated successfully")
	m.run(m.installCommand())
	tr.check("a removal and a new installation")
	m.run("apt purge --yes troupe && test ! -e " + serviceSettings + " && test -d /var/lib/troupe/__cluster_metadata")
}

func TestDebHasDocumentsAndRefusesDirectoriesThatSystemCleans(t *testing.T) {
	m := newMachine(t, "--volume /run/disk")
	m.install(newRelease, "systemctl enable --now troupe")
	m.run("! systemctl is-active troupe")
	for path, want := range map[string]string{
		"doc/troupe/cmd/manual/OPERATING.md":    "finish-upgrade",
		"doc/troupe/cmd/exposition/alerts.yml":  "alert: Troupe",
		"man/man1/troupe.1.gz":                  ".SH NAME",
		"man/man1/troupe-broker.1.gz":           ".SH NAME",
		"man/man1/troupe-topic-create.1.gz":     ".SH NAME",
		"bash-completion/completions/troupe":    "-F __start_troupe troupe",
		"fish/vendor_completions.d/troupe.fish": "complete -c troupe",
		"zsh/vendor-completions/_troupe":        "#compdef troupe",
	} {
		m.expect("zcat --force /usr/share/"+path, want) // with --force, zcat also prints a file that is not compressed
	}

	m.run("install -d -o troupe /tmp/target /dev/shm/logs /home/logs /run/disk && ln -s /tmp/target /srv/link")
	for setting, want := range map[string]string{
		"log.dirs=/tmp/kraft-combined-logs":      "the system cleans /tmp",
		"log.dirs=/srv/link/logs":                "the system cleans /tmp",
		"log.dirs=/var/lib/troupe,/dev/shm/logs": "the system cleans /dev/shm",
		"log.dirs=/home/logs":                    "ProtectHome",
		"backup.url=file:///var/tmp":             "the system cleans /var/tmp",
		"remote.storage.url=file:///var/run/x":   "the system cleans /run",
	} {
		m.run("echo " + setting + " >" + serviceSettings + " && ! systemctl start troupe")
		m.await("systemctl stop troupe; journalctl --unit troupe --cursor-file /cursor >>/said; grep -F '" + want + "' /said && rm /said")
	}

	// The system does not clean a disk that is mounted in such a directory.
	m.run("echo log.dirs=/run/disk >" + serviceSettings + " && systemctl start troupe")
	for _, key := range []string{"backup.url", "remote.storage.url"} {
		m.expect("! troupe cluster config set "+key+"=file:///var/tmp", "restart")
	}
	m.run("systemctl stop troupe")

	// An upgrade must not stop a broker whose records have survived so far.
	m.run("cp -a /run/disk/. /dev/shm/logs && echo log.dirs=/dev/shm/logs >" + serviceSettings + " && systemctl start troupe")
	m.await("journalctl --unit troupe --cursor-file /cursor >>/said; grep 'level=WARN.*the service would lose /dev/shm/logs' /said")
	m.run("systemctl stop troupe")

	m.sh.run("docker exec --detach $NAME troupe broker --data /tmp/by-hand")
	m.await("seq 3 | troupe produce numbers")
	m.expect("troupe doctor || true", "/tmp/by-hand: the system cleans /tmp")
	m.expect("troupe doctor --only machine --data /srv/link || true", "/srv/link: the system cleans /tmp")
}

func TestDebUpgradeSavesFilesOfServiceInPrivateTmp(t *testing.T) {
	for name, c := range map[string]struct{ flags, savedIn string }{
		"one disk":      {savedIn: "/var/lib"},
		"tmp in memory": {flags: "--tmpfs /tmp", savedIn: "/tmp"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, c.flags)
			m.install(oldRelease)
			tr := m.serveTraffic("log.dirs=/tmp/kraft-combined-logs\nbackup.url=file:///var/tmp\nremote.storage.url=file:///var/tmp")
			m.run("troupe topic create tiered --config remote.storage.enable=true --config local.retention.ms=1s && seq 1000 | troupe produce tiered")

			m.run("systemd-run --unit backup-troupe --property PrivateTmp=yes --property Type=exec sleep infinity")
			m.run("runuser --user nobody -- mkdir --parents /tmp/systemd-private-0-troupe.service-forged/tmp")

			t.Log(m.install(newRelease, "WARNING: The service", "log.dirs=/tmp/kraft-combined-logs", "s /tmp is now "+c.savedIn+"/troupe-saved."))
			m.run("ls -d /tmp/systemd-private-*-backup-troupe.service-*/tmp /tmp/*-forged/tmp") // these are not the service's
			savedTmp := m.run("dirname " + c.savedIn + "/troupe-saved.*/kraft-combined-logs")
			tr.check("the upgrade of the package")
			m.expect("troupe doctor || true", "/tmp/kraft-combined-logs: the system cleans /tmp", "/var/tmp: the system cleans /var/tmp")
			m.run("troupe backup create")
			m.await(`test -z "$(find ` + savedTmp + `/*/tiered-0 -name "*.log" -size +0)"`) // the records are only in the store
			m.expect("apt reinstall --yes ./dist/*.deb", "WARNING: The service", savedTmp)

			m.run("systemctl kill --signal KILL troupe")
			m.await("journalctl --unit troupe | grep 'the service would lose /tmp/kraft-combined-logs'")
			if c.savedIn == "/var/lib" {
				m.boot()
			}
			m.run("mv $(ls -d /var/lib/troupe-saved.* | grep -vx " + savedTmp + ") /var/lib/troupe-store")
			m.run("sed -i 's|file:///var/tmp|file:///var/lib/troupe-store|' " + serviceSettings)
			m.run("SAVED=" + savedTmp + "\n" + m.sh.fromPage(operatingPage, "$SAVED"))
			tr.check("the move")
			m.boot()
			tr.check("a reboot")
			m.run(`test "$(troupe consume tiered --from-beginning --exit-at-end)" = "$(seq 1000)" && troupe backup verify`)
		})
	}
}
