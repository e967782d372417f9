package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startNewCluster starts a broker with the files that "cluster secure --new-cluster" writes, and with free ports. It leaves out
// each broker setting whose key matches the given pattern. It returns the flags with which commands log in.
func startNewCluster(t *testing.T, without string) (c *openCluster, dir string, login []string) {
	t.Helper()
	c = newTestCluster(t, 1)
	dir = filepath.Join(c.dir, "security")
	must(t, "", "cluster", "secure", "--dir", dir, "--install-dir", dir, "--new-cluster", c.hosts[0])
	ports := strings.NewReplacer("0.0.0.0", c.hosts[0], ":"+clientPort, ":"+c.port, ":"+clusterPort, ":"+c.clusterPort)
	for from, to := range map[string]string{
		filepath.Join(dir, "broker-"+c.hosts[0], serverFile): c.file(0), filepath.Join(dir, clientFile): filepath.Join(dir, clientFile),
	} {
		text, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		settings := ports.Replace(string(text))
		if to == c.file(0) {
			settings = regexp.MustCompile(`(?m)^(`+without+`)=.*$`).ReplaceAllString(settings, "") + "admin.listener=off\nlog.dirs=" + filepath.Join(c.dir, "data-1") + "\n"
		}
		if err := os.WriteFile(to, []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.startAll()
	return c, dir, []string{"--command-config", filepath.Join(dir, clientFile), "-b", c.hosts[0] + ":" + c.port}
}

func TestNewClusterIsSecureFromItsStartAndAcceptsNewBroker(t *testing.T) {
	t.Parallel()
	c, dir, login := startNewCluster(t, "no.such.key")
	secure := append([]string{"cluster", "secure", "--dir", dir, "--install-dir", dir}, login...)
	if out := must(t, "", secure...); !strings.Contains(out, "none: done") {
		t.Errorf("output of cluster secure = %s\nwant nothing left to do", out)
	}
	host := strings.TrimSuffix(c.hosts[0], "1") + "2"
	if out := must(t, "", append(secure, "--add-broker", host)...); strings.Contains(out, "also needs") {
		t.Errorf("output of --add-broker = %s\nwant no further files, since all are from the same command", out)
	}
	c.join(host, filepath.Join(dir, "broker-"+host))
	if out := must(t, "", secure...); strings.Count(out, "none: done") != 2 {
		t.Errorf("output of cluster secure with the new broker = %s\nwant nothing left to do for two brokers", out)
	}
}

// The operator has already secured the listener for clients, but not the connections between the brokers.
func TestClusterSecureKeepsListenersAndUsersOfOperator(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c, own, login := startNewCluster(t, `cluster\.(tls|key)\..*`)
	dir := filepath.Join(c.dir, "between-brokers")
	secure := append([]string{"cluster", "secure", "--dir", dir, "--install-dir", dir}, login...)
	if got := inProcess(t, "", append(secure, "--add-broker", "127.0.0.2")...); got.code != exitFailed || !strings.Contains(got.err, "run the command without --add-broker first") {
		t.Errorf("--add-broker to brokers without certificates: exit code = %d, messages = %s; want 1, and what is missing", got.code, got.err)
	}
	apply := append(secure, "--yes", "--apply", c.restarts())
	if out := must(t, "", apply...); !strings.Contains(out, "restarted with both.properties") {
		t.Errorf("output of the first step = %s\nwant a restart of the broker", out)
	}
	if out := must(t, "", append(apply, "--close")...); !strings.Contains(out, "restarted with closed.properties") {
		t.Errorf("output of the last step = %s\nwant a restart of the broker", out)
	}
	if out := must(t, "", secure...); !strings.Contains(out, "none: done") {
		t.Errorf("output after the last step = %s\nwant nothing left to do", out)
	}
	settings, err := os.ReadFile(c.file(0))
	if err != nil {
		t.Fatal(err)
	}
	_, added, _ := strings.Cut(string(settings), "# Step 1")
	if found := regexp.MustCompile(`(?m)^(listeners|advertised\.listeners|ssl\..*|super\.users|authorizer.*)=`).FindString(added); found != "" || !strings.Contains(added, "cluster.tls.cert=") {
		t.Errorf("added settings = %s\nwant only those for connections between brokers", added)
	}
	if exists(filepath.Join(dir, clientFile)) {
		t.Error("the command has created a user, want none beside those of the operator")
	}

	host := strings.TrimSuffix(c.hosts[0], "1") + "2"
	if out := must(t, "", append(secure, "--add-broker", host)...); !strings.Contains(out, "ssl.keystore.location: the file "+own) {
		t.Errorf("output of --add-broker = %s\nwant the certificate for the listener of the operator among the things that the broker needs", out)
	}
	moved := append([]string{"cluster", "secure", "--dir", filepath.Join(c.dir, "elsewhere"), "--add-broker", host}, login...)
	if got := inProcess(t, "", moved...); got.code != exitFailed || !strings.Contains(got.err, "need the same authority: give the --dir of the former run") {
		t.Errorf("--add-broker without the authority: exit code = %d, messages = %s; want 1, and the files that are missing", got.code, got.err)
	}
}

func TestDryRunOfClusterSecureAgreesWithRealRun(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c := startOpenCluster(t, 1)
	dir := filepath.Join(c.dir, "security")
	secure := []string{"cluster", "secure", "--dir", dir, "-b", c.hosts[0] + ":" + c.port}
	expectOutput(t, exitDone, "User admin: would be created", append(secure, "--dry-run")...)
	if exists(dir) {
		t.Errorf("%s exists after --dry-run, want no directory", dir)
	}
	expectOutput(t, exitDone, "User admin: created", secure...)
	for _, dry := range []string{"--dry-run", "--dry-run=false"} {
		expectOutput(t, exitDone, "User admin: exists", append(secure, dry)...)
		expectOutput(t, exitFailed, "user admin exists, but", append(secure, dry, "--dir", dir+"2")...)
		expectOutput(t, exitFailed, "is for another user", append(secure, dry, "--user", "root")...)
		expectOutput(t, exitFailed, "exists already", append(secure, dry, "--new-cluster", "127.0.0.1")...)
		expectOutput(t, exitUsage, "twice", append(secure, dry, "--new-cluster", "127.0.0.1,127.0.0.1")...)
	}
}

func TestRenewFindsNamesOfMissingCertificateWithAndWithoutCluster(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c := startOpenCluster(t, 1)
	dir := filepath.Join(c.dir, "security")
	secure := []string{"cluster", "secure", "--dir", dir, "--install-dir", dir, "-b", c.hosts[0] + ":" + c.port}
	must(t, "", append(secure, "--yes", "--apply", c.restarts())...)
	for _, stopped := range []bool{false, true} {
		if stopped {
			c.brokers[0].Kill()
		}
		if err := os.Remove(filepath.Join(dir, "broker-1", certificateFile)); err != nil {
			t.Fatal(err)
		}
		if out := expectOutput(t, exitDone, c.hosts[0]+"  missing", append(secure, "--renew")...); strings.Contains(out, "from its settings") != stopped {
			t.Errorf("output of --renew = %s\nwant names from the settings = %t", out, stopped)
		}
	}
}

func TestAddedBrokerStartsOnHostOfAnother(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	c, dir, login := startNewCluster(t, "no.such.key")
	secure := append([]string{"cluster", "secure", "--dir", dir, "--install-dir", dir}, login...)
	host := c.hosts[0]
	expectOutput(t, exitDone, "has a broker already", append(secure, "--add-broker", host)...)
	expectOutput(t, exitFailed, "start its broker before", append(secure, "--add-broker", host)...)
	c.join(host, filepath.Join(dir, "broker-"+host+"-2"))
	expectOutput(t, exitDone, "broker-"+host+"-3: created", append(secure, "--add-broker", host)...)
	second, third := writtenSettings(filepath.Join(dir, "broker-"+host+"-2")), writtenSettings(filepath.Join(dir, "broker-"+host+"-3"))
	for _, key := range []string{"listeners", "advertised.listeners", "cluster.listener", "cluster.advertise", "ssl.keystore.location"} {
		if second[key] == third[key] {
			t.Errorf("%s of both added brokers = %q, want different values", key, second[key])
		}
	}
}

func TestNewListenersAvoidPortsOfBrokersOnSameHost(t *testing.T) {
	var s securing
	for i, address := range []string{"host1:9092", "host1:9093", "host2:9092"} {
		host, _, _ := strings.Cut(address, ":")
		b := securedBroker{hosts: []string{host}, config: map[string]string{"listeners": "PLAINTEXT://" + address}}
		b.ID, b.Host = wire.BrokerID(i), host
		s.brokers = append(s.brokers, b)
	}
	for range 2 { // as in planAll
		for i, want := range []string{"host1:9094", "host1:9095", "host2:9093"} {
			if err := s.planFor(&s.brokers[i]); err != nil || s.brokers[i].plan.Address != want {
				t.Errorf("new listener of broker %d = %s, %v; want %s", i, s.brokers[i].plan.Address, err, want)
			}
		}
	}
}
