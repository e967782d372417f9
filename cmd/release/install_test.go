package main

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

var packages = flag.String("deb", "", "`packages` to install on this machine one after the other, separated by commas; needs root and Debian")

const (
	unitFile   = "/usr/lib/systemd/system/troupe.service"
	configFile = "/etc/troupe/server.properties"
	dataDir    = "/var/lib/troupe"
)

// The test installs the first package, and upgrades it to the next one. After each installation, the test starts a broker. It takes the
// command and the user from the systemd unit. The test does not need systemd itself, which many containers lack.
func TestInstalledPackageRunsBrokerWithSettingsOfSystemdUnit(t *testing.T) {
	if *packages == "" {
		t.Skip("needs -deb, with the paths of two packages")
	}
	if _, err := os.Stat(unitFile); err == nil {
		t.Fatal("troupe is already installed on this machine: remove it with apt purge troupe")
	}
	t.Cleanup(func() {
		command(t, "", "dpkg", "--purge", "troupe")
		if err := os.RemoveAll(dataDir); err != nil {
			t.Error(err)
		}
		command(t, "", "userdel", "troupe")
	})
	var lines strings.Builder
	for i := range 1000 {
		fmt.Fprintln(&lines, i)
	}
	records := lines.String()
	for i, deb := range strings.Split(*packages, ",") {
		command(t, "", "dpkg", "--install", deb)
		version := strings.Split(filepath.Base(deb), "_")[1]
		if out := command(t, "", "troupe", "version"); !strings.Contains(out, "v"+version+"\n") {
			t.Errorf("troupe version after the installation of %s = %q, want v%s", deb, out, version)
		}
		checkDocuments(t, deb)
		if i == 0 {
			appendTo(t, configFile, "listeners=127.0.0.1:0\ncluster.listener=127.0.0.1:0\nadmin.listener=127.0.0.1:0\n")
		}
		broker := startUnit(t)
		if i == 0 {
			command(t, records, "troupe", "produce", "numbers", "--bootstrap", broker.address)
		}
		got := command(t, "", "troupe", "consume", "numbers", "--from-beginning", "--exit-at-end", "--bootstrap", broker.address)
		if got != records {
			t.Errorf("records from version %s = %d bytes, want the %d bytes that were written", version, len(got), len(records))
		}
		broker.stop(t)
	}
}

// checkDocuments checks that a package has the manual, man pages and the scripts for shell completion. It reads the package itself, because dpkg
// installs no man pages in many containers.
func checkDocuments(t *testing.T, deb string) {
	t.Helper()
	root := t.TempDir()
	command(t, "", "dpkg-deb", "--extract", deb, root)
	for path, want := range map[string]string{
		"/usr/share/doc/troupe/cmd/OPERATING.md":           "finish-upgrade",
		"/usr/share/doc/troupe/cmd/exposition/alerts.yml":  "alert: Troupe",
		"/usr/share/man/man1/troupe.1.gz":                  ".SH NAME",
		"/usr/share/man/man1/troupe-broker.1.gz":           ".SH NAME",
		"/usr/share/man/man1/troupe-topic-create.1.gz":     ".SH NAME",
		"/usr/share/bash-completion/completions/troupe":    "-F __start_troupe troupe",
		"/usr/share/fish/vendor_completions.d/troupe.fish": "complete -c troupe",
		"/usr/share/zsh/vendor-completions/_troupe":        "#compdef troupe",
	} {
		// With --force, zcat prints a file that is not compressed as it is.
		if got := command(t, "", "zcat", "--force", filepath.Join(root, path)); !strings.Contains(got, want) {
			t.Errorf("%s in %s = %.80q, want a text with %q", path, deb, got, want)
		}
	}
}

func appendTo(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString(text); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// command runs a program and returns what it writes to stdout.
func command(t *testing.T, stdin, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...) //nolint:noctx // the clean-up runs commands after t.Context() has ended
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// unit is a broker that runs with the settings of the installed systemd unit.
type unit struct {
	cmd     *exec.Cmd
	log     bytes.Buffer
	manager *net.UnixConn // receives the messages that the broker sends to systemd
	address string        // for clients
	timeout time.Duration // for the end of the broker after SIGTERM
}

// startUnit starts the broker as systemd would, and waits until the broker is ready.
func startUnit(t *testing.T) *unit {
	t.Helper()
	settings := unitSettings(t)
	if settings["Type"] != "notify" {
		t.Fatalf("Type in the unit = %q, want notify", settings["Type"])
	}
	account, err := user.Lookup(settings["User"])
	if err != nil {
		t.Fatal(err)
	}
	uid, gid := number(t, account.Uid), number(t, account.Gid)

	socket := filepath.Join(os.TempDir(), "troupe-notify-"+strconv.Itoa(os.Getpid())) // the user of the broker cannot open t.TempDir()
	u := &unit{timeout: time.Duration(number(t, settings["TimeoutStopSec"])) * time.Second}
	if u.manager, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Chown(socket, uid, gid), u.manager.SetReadDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}

	words := strings.Fields(settings["ExecStart"])
	u.cmd = exec.Command(words[0], words[1:]...) //nolint:noctx // stop() ends it
	u.cmd.Dir, u.cmd.Env, u.cmd.Stderr = settings["WorkingDirectory"], []string{"NOTIFY_SOCKET=" + socket}, &u.log
	u.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	if err := u.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for u.address == "" {
		message := make([]byte, 1000)
		n, err := u.manager.Read(message)
		if err != nil {
			_ = u.cmd.Process.Kill()
			_ = u.cmd.Wait()
			t.Fatalf("the broker did not report that it is ready: %v; log:\n%s", err, &u.log)
		}
		if state := string(message[:n]); strings.HasPrefix(state, "READY=1\n") {
			u.address = state[strings.LastIndexByte(state, ' ')+1:]
		}
	}
	return u
}

// stop stops the broker as systemd would stop it.
func (u *unit) stop(t *testing.T) {
	t.Helper()
	begun := time.Now()
	if err := u.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := u.cmd.Wait(); err != nil || time.Since(begun) > u.timeout {
		t.Errorf("stop of the broker = %v after %v, want success within %v; log:\n%s", err, time.Since(begun), u.timeout, &u.log)
	}
	if err := errors.Join(u.manager.Close(), os.Remove(u.manager.LocalAddr().String())); err != nil {
		t.Error(err)
	}
}

func number(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// unitSettings returns the settings of the installed systemd unit, such as ExecStart.
func unitSettings(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(unitFile)
	if err != nil {
		t.Fatal(err)
	}
	settings := make(map[string]string)
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if key, value, found := strings.Cut(lines.Text(), "="); found && !strings.HasPrefix(key, "#") {
			settings[key] = value
		}
	}
	return settings
}
