package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/slow"
)

// The directories of the brokers that securedDaysAgo creates.
const firstSecured, secondSecured = "/broker-127.0.0.1/", "/broker-127.0.0.2/"

// securedDaysAgo returns a directory that "cluster secure --new-cluster" has written in the past.
func securedDaysAgo(t *testing.T, days int) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "security")
	std := streams{in: strings.NewReader(""), out: io.Discard, err: t.Output(), now: func() time.Time { return time.Now().AddDate(0, 0, -days) }}
	if code := run([]string{"cluster", "secure", "--dir", dir, "--install-dir", dir, "--new-cluster", "127.0.0.1,127.0.0.2"}, std); code != exitDone {
		t.Fatalf("exit code of --new-cluster = %d, want 0", code)
	}
	return dir
}

// securityFiles returns the contents of all files below a directory, by the rest of their paths.
func securityFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[strings.TrimPrefix(path, dir)] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// expectTrusted checks that a client with an authority accepts the certificate of the first broker some days from now.
func expectTrusted(t *testing.T, what string, files map[string]string, authority string, days int) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authority))
	pair, err := tls.X509KeyPair([]byte(files[firstSecured+certificateFile]), []byte(files[firstSecured+privateKeyFile]))
	if err == nil {
		_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "127.0.0.1", CurrentTime: time.Now().AddDate(0, 0, days)})
	}
	if err != nil {
		t.Errorf("%s, in %d days: %v; want a valid certificate", what, days, err)
	}
}

func TestRenewKeepsNamesKeysAndTrustOfClients(t *testing.T) {
	for days, clients := range map[int]string{822: "no change of the clients", 900: "no change of the clients", 3640: "their copies work until", 3700: "have expired"} {
		dir := securedDaysAgo(t, days)
		before := securityFiles(t, dir)
		expectOutput(t, exitDone, "would be renewed", "cluster", "secure", "--renew", "--dir", dir, "--dry-run")
		if !maps.Equal(before, securityFiles(t, dir)) {
			t.Error("--dry-run has changed files, want no change")
		}
		expectOutput(t, exitDone, clients, "cluster", "secure", "--renew", "--dir", dir)
		after := securityFiles(t, dir)
		for path, content := range after {
			want := filepath.Base(path) == certificateFile || filepath.Base(path) == authorityFile && days > 900
			if changed := content != before[path]; changed != want {
				t.Errorf("%s changed after %d days = %t, want %t", path, days, changed, want)
			}
		}
		expectTrusted(t, "with the authority of another broker", after, after[secondSecured+authorityFile], 824)
		if days < 3650 {
			expectTrusted(t, "with the old authority", after, before["/"+authorityFile], 0)
		}
	}
}

func TestRenewMendsMissingFileThatDoctorFinds(t *testing.T) {
	for _, file := range []string{certificateFile, privateKeyFile, authorityFile} {
		dir := securedDaysAgo(t, 0)
		if err := os.Remove(dir + firstSecured + file); err != nil {
			t.Fatal(err)
		}
		expectOutput(t, exitFailed, file+": no such file", "doctor", "--only", "machine", "--data", t.TempDir(), "--config", dir+firstSecured+serverFile)
		expectOutput(t, exitDone, "to "+dir+"/broker-127.0.0.1 on 127.0.0.1", "cluster", "secure", "--renew", "--dir", dir)
		after := securityFiles(t, dir)
		expectTrusted(t, "after the loss of "+file, after, after[firstSecured+authorityFile], 824)
	}
}

func TestRenewLeavesForeignAndDamagedFiles(t *testing.T) {
	dir := securedDaysAgo(t, 800)
	renew := []string{"cluster", "secure", "--renew", "--dir", dir}
	put := func(path, content string) {
		if err := os.WriteFile(dir+path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const path = secondSecured + certificateFile
	foreign := securityFiles(t, securedDaysAgo(t, 800))[path] // with the same names
	put(path, foreign)
	expectOutput(t, exitDone, "broker-127.0.0.2 stays as it is", renew...)
	if securityFiles(t, dir)[path] != foreign {
		t.Error("the certificate of another authority has changed, want no change")
	}
	put(path, "half a file")
	before := securityFiles(t, dir)
	expectOutput(t, exitFailed, "nothing was renewed", renew...)
	if !maps.Equal(before, securityFiles(t, dir)) {
		t.Error("a failed renewal has changed files, want no change")
	}
	company, err := certs.NewAuthority("company", time.Now().AddDate(-11, 0, 0))
	if err != nil {
		t.Fatal(err)
	}
	key, err := company.Key()
	if err != nil {
		t.Fatal(err)
	}
	put("/"+authorityFile, string(company.Certificate()))
	put("/"+authorityKeyFile, string(key))
	expectOutput(t, exitFailed, "Troupe has not made it", renew...)
	expectOutput(t, exitFailed, "give the --dir", "cluster", "secure", "--renew", "--dir", t.TempDir())
	expectOutput(t, exitUsage, "cannot be used together", append(renew, "--apply", "true")...)
}

// startWithCertificate starts a broker with TLS, and returns it with the flags that commands need.
func startWithCertificate(t *testing.T, dir string) (b *runningBroker, address, trust string) {
	t.Helper()
	b = startBroker(t, t.TempDir(), "--listen=SSL://127.0.0.1:0", "--set=ssl.keystore.location="+dir+firstSecured+certificateFile+","+dir+firstSecured+privateKeyFile)
	return b, "--bootstrap=" + b.ready["kafka"], "--tls-ca=" + filepath.Join(dir, authorityFile)
}

func TestDoctorHealthAndConsoleReportCertificateUntilRenewal(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	dir := securedDaysAgo(t, 822)
	b, address, trust := startWithCertificate(t, dir)
	const warning = "certificate for SSL: "
	expectOutput(t, exitDone, warning, "cluster", "health", address, trust)
	expectOutput(t, exitFailed, "\n    troupe cluster secure --renew\n", "doctor", "--only", "cluster", address, trust)
	expectOutput(t, exitFailed, warning, "cluster", "upgrade", "--check", address, trust)
	response, err := http.Get("http://" + strings.TrimPrefix(b.ready["admin"], "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if page, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(page), warning) {
		t.Errorf("page of the console = %s, %v; want %q", page, err, warning)
	}
	must(t, "", "cluster", "secure", "--renew", "--dir", dir)
	for begun := time.Now(); strings.Contains(must(t, "", "cluster", "health", address, trust), warning); time.Sleep(healthInterval) {
		if time.Since(begun) > time.Minute {
			t.Fatal("the broker still warns after the renewal, want no warning")
		}
	}
}

func TestCommandsAdviseRenewalOfExpiredCertificate(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	_, address, trust := startWithCertificate(t, securedDaysAgo(t, 900))
	expectOutput(t, exitFailed, "troupe cluster secure --renew", "doctor", address, trust)
}
