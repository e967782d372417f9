package main

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/certs"
)

func TestCommandsAuthenticateOverTLS(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, content ...[]byte) string {
		t.Helper()
		path := filepath.Join(dir, name)
		var all []byte
		for _, part := range content {
			all = append(all, part...)
		}
		if err := os.WriteFile(path, all, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	authority, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ca, password := write("ca.pem", authority.Certificate()), write("password", []byte("s3cret\n"))
	b := startBroker(t, t.TempDir(), "--listen=PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "--set=sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
		"--set=ssl.keystore.location="+write("broker.pem", issued.Key, issued.Certificate))
	_, address, _ := strings.Cut(b.ready["listeners"], ",SASL_SSL://")
	must(t, "s3cret", "user", "add", "alice", "--bootstrap="+b.ready["kafka"])

	properties := func(name, mechanism, module string) string {
		return write(name, []byte("security.protocol=SASL_SSL\nssl.truststore.location="+ca+"\nsasl.mechanism="+mechanism+
			"\nsasl.jaas.config=org.apache.kafka.common.security."+module+" required username=\"alice\" password=\"s3cret\";\n"))
	}
	inFile := write("pod.properties", []byte("security.protocol=SASL_SSL\nssl.truststore.location="+ca+"\nsasl.username=alice\nsasl.password.file="+password))
	at := "--bootstrap=" + address
	for _, c := range []struct {
		name    string
		args    []string
		code    int
		message string
	}{
		{"flags", []string{"--tls-ca", ca, "--login=alice", "--login-password-file", password}, exitDone, ""},
		{"settings of Kafka's tools", []string{"--command-config", properties("client.properties", "PLAIN", "plain.PlainLoginModule")}, exitDone, ""},
		{"settings with SCRAM", []string{"--command-config", properties("scram.properties", "SCRAM-SHA-512", "scram.ScramLoginModule")}, exitDone, ""},
		{"another user", []string{"--command-config", properties("other.properties", "PLAIN", "plain.PlainLoginModule"), "--login=bob", "--login-password-file", password}, exitFailed, "SASL_AUTHENTICATION_FAILED"},
		{"settings with a file for the password", []string{"--command-config", inFile}, exitDone, ""},
		{"another user than that of the file", []string{"--command-config", inFile, "--login=bob"}, exitUsage, "the password of bob is missing"},
		{"no user", []string{"--tls-ca", ca}, exitFailed, "--login"},
		{"no password", []string{"--tls-ca", ca, "--login=alice"}, exitUsage, "the password of alice is missing: give --login-password-file"},
		{"no certificate authority", []string{"--tls", "--login=alice", "--login-password-file", password}, exitFailed, "--tls-ca"},
		{"no encryption", []string{"--login=alice", "--login-password-file", password}, exitFailed, "--tls"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := inProcess(t, "", append([]string{"topic", "list", at}, c.args...)...)
			if got.code != c.code || !strings.Contains(got.err, c.message) || strings.Contains(got.err, "s3cret") {
				t.Errorf("exit code = %d, messages = %q; want %d, %q", got.code, got.err, c.code, c.message)
			}
		})
	}
	if got := inProcess(t, "", "__completeNoDesc", "user", "delete", at, "--tls-ca", ca, "--login=alice", "--login-password-file", password, ""); !strings.HasPrefix(got.out, "alice\n") {
		t.Errorf("completions = %q, want alice", got.out)
	}
}

func TestJAASOptionsAreRead(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`org.x.PlainLoginModule required username="alice" password="a \"b\" user=c;";`: {"username": "alice", "password": `a "b" user=c;`},
		`org.x.ScramLoginModule required  username = 'alice'  password=secret ;`:       {"username": "alice", "password": "secret"},
		``: {},
	} {
		if got := jaasOptions(text); !reflect.DeepEqual(got, want) {
			t.Errorf("options in %s = %q, want %q", text, got, want)
		}
	}
}

func TestCommandsSendPasswordUnencryptedOnlyIfSettingsNamePlain(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	b := startBroker(t, t.TempDir(), "--listen=SASL_PLAINTEXT://127.0.0.1:0", "--set=sasl.enabled.mechanisms=PLAIN",
		"--set=listener.name.sasl_plaintext.plain.sasl.jaas.config="+module+`user_root="one" user_shop="two";`)
	settings, password := filepath.Join(t.TempDir(), "client.properties"), filepath.Join(t.TempDir(), "password")
	for path, text := range map[string]string{
		settings: "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + module + `username="root" password="one";`,
		password: "two",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	list, shop := []string{"topic", "list", "--bootstrap=" + b.ready["kafka"]}, []string{"--login=shop", "--login-password-file", password}
	must(t, "", slices.Concat(list, []string{"--command-config", settings})...)
	must(t, "", slices.Concat(list, []string{"--command-config", settings}, shop)...)
	if got := inProcess(t, "", slices.Concat(list, shop)...); got.code != exitFailed || !strings.Contains(got.err, "sasl.mechanism=PLAIN") {
		t.Errorf("login without settings: exit code = %d, messages = %q; want a failure that names sasl.mechanism=PLAIN", got.code, got.err)
	}
}
