package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// securityBed runs commands on a broker in memory.
type securityBed struct {
	*nativetest.Broker

	t         *testing.T
	bootstrap string
}

func newSecurityBed(t *testing.T) *securityBed {
	t.Helper()
	b := nativetest.New()
	return &securityBed{b, t, "--bootstrap=" + serveInMemory(t, b)}
}

// expect runs a command line. It checks the exit code, a text in the standard output, and a text in the standard error. If
// a text is "", its stream must be empty. Before the comparison, the columns of the standard output are joined by single spaces.
func (b *securityBed) expect(code int, out, message, stdin string, args ...string) {
	b.t.Helper()
	r := inProcess(b.t, stdin, append(args, b.bootstrap)...)
	lines := strings.Split(r.out, "\n")
	for i, line := range lines {
		lines[i] = strings.Join(strings.Fields(line), " ")
	}
	if r.code != code || !strings.Contains(strings.Join(lines, "\n"), out) || !strings.Contains(r.err, message) || out == "" && r.out != "" || message == "" && r.err != "" {
		b.t.Errorf("troupe %s: exit code = %d, output = %q, messages = %q; want %d, %q, %q", strings.Join(args, " "), r.code, r.out, r.err, code, out, message)
	}
}

func TestUsersAreAddedChangedAndDeleted(t *testing.T) {
	b := newSecurityBed(t)
	b.expect(exitDone, "added alice\n", "", "secret\n", "user", "add", "alice")
	b.expect(exitFailed, "", "user alice exists; \"troupe user passwd alice\" changes the password", "secret", "user", "add", "User:alice")
	b.expect(exitDone, "changed the password of alice\n", "", "new\r\n", "user", "passwd", "alice")
	b.expect(exitFailed, "", "there is no user bob; \"troupe user list\"", "secret", "user", "passwd", "bob")
	b.expect(exitDone, "NAME MECHANISMS\nalice SCRAM-SHA-256, SCRAM-SHA-512\n", "", "", "user", "list")
	b.expect(exitDone, `"mechanism": "SCRAM-SHA-512",`, "", "", "user", "list", "--json")
	b.expect(exitDone, "created: allow User:alice Read on topic orders\n", "no authorizer", "", "acl", "grant", "alice", "read", "--topic=orders")
	b.expect(exitUsage, "", "give --yes. Users will be deleted permanently: alice.", "", "user", "delete", "alice", "--confirm")
	b.expect(exitDone, "deleted alice\n", "1 ACL for alice would apply to a new user with this name; \"troupe acl revoke alice\"", "", "user", "delete", "alice")
	b.expect(exitFailed, "", "there is no user alice; \"troupe user list\"", "", "user", "delete", "alice")
	b.expect(exitDone, "", "", "", "user", "delete", "alice", "--if-exists")
}

func TestRemovalOfLastAdministratorCausesWarning(t *testing.T) {
	b := newSecurityBed(t)
	b.Authorize()
	b.expect(exitDone, "added alice\n", "", "secret\n", "user", "add", "alice")
	b.expect(exitDone, "created: allow User:alice Alter on cluster", "", "", "acl", "grant", "alice", "alter", "--cluster")
	const last = "afterwards, no user with a password can change users and ACLs"
	b.expect(exitUsage, "", last, "", "acl", "revoke", "alice", "--confirm")
	b.expect(exitUsage, "", last, "", "user", "delete", "alice", "--confirm")
	b.expect(exitDone, "added bob\n", "", "secret\n", "user", "add", "bob")
	b.expect(exitDone, "created: allow User:bob Alter on cluster", "", "", "acl", "grant", "bob", "alter", "--cluster")
	if r := inProcess(t, "", "user", "delete", "alice", "--confirm", b.bootstrap); strings.Contains(r.err, last) {
		t.Errorf("messages before the deletion of one of two administrators = %q, want no warning", r.err)
	}
}

func TestPasswordComesFromFileOrStandardInput(t *testing.T) {
	b := newSecurityBed(t)
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("\xef\xbb\xbfsecret\r\n"), 0o600); err != nil { // as Windows editors write it
		t.Fatal(err)
	}
	b.expect(exitDone, "added alice\n", "", "not the password\nof alice", "user", "add", "alice", "--password-file", file)
	b.expect(exitDone, "added bob\n", "", "secret", "user", "add", "bob", "--password-file=-")
	b.expect(exitFailed, "", "the password is empty", "", "user", "add", "carol")
	b.expect(exitFailed, "", "several lines", "one\ntwo\n", "user", "add", "carol")
	b.expect(exitFailed, "", "control character", "ab\x1b[D", "user", "add", "carol")
	b.expect(exitFailed, "", "/nonexistent", "", "user", "add", "carol", "--password-file=/nonexistent")
	b.expect(exitUsage, "", "did you mean --password-file?", "", "user", "add", "carol", "--password=secret")
	b.expect(exitUsage, "", "other users of this machine could see a password", "", "user", "add", "carol", "secret")
	if r := inProcess(t, "", "user", "add", "carol", "secret", b.bootstrap); strings.Contains(r.err, "secret") {
		t.Errorf("message for a password in the command line = %q, want the password hidden", r.err)
	}
	for name, message := range map[string]string{"": "missing", "User:": "missing", "*": "all users", "carol ": "space", "a\tb": "control"} {
		b.expect(exitUsage, "", message, "secret", "user", "add", name)
	}
}
