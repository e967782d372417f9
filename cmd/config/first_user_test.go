package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

func TestLoadReadsFirstUser(t *testing.T) {
	want := FirstUser{Name: "admin", PasswordFile: "/run/secrets/admin"}
	for name, sources := range map[string]Sources{
		"environment": {Environ: []string{"TROUPE_FIRST_USER=admin", "TROUPE_FIRST_USER_PASSWORD_FILE=/run/secrets/admin"}},
		"flags":       {Flags: []Setting{{Key: "first-user", Value: "User:admin"}, {Key: "first-user-password-file", Value: "/run/secrets/admin"}}},
		"file":        {File: writeConfig(t, "server.properties", "first.user=admin\nfirst.user.password.file=/run/secrets/admin")},
	} {
		if got := load(t, sources).FirstUser; got != want {
			t.Errorf("first user from %s = %+v, want %+v", name, got, want)
		}
	}
	for settings, want := range map[string]string{
		"first.user=admin":                          "set first.user.password.file",
		"first.user.password.file=/x":               "add first.user",
		"first.user=*\nfirst.user.password.file=/x": "is no name for a user",
	} {
		if _, err := Load(Sources{File: writeConfig(t, "server.properties", settings)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("settings %q: error = %v, want one with %q", settings, err, want)
		}
	}
}

func TestFirstUserMayDoEverything(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for superUsers, want := range map[string]int{"": 6, "User:bob": 6, "User:bob;User:admin": 0} {
		c := Config{Static: map[string]string{"super.users": superUsers}, FirstUser: FirstUser{"admin", file}}
		f, err := c.Founding()
		if err != nil {
			t.Fatal(err)
		}
		if len(f.ACLs) != want { // one for each of the 6 types of resources, but none for a super user
			t.Errorf("super.users %q: number of ACLs of the first user = %d, want %d", superUsers, len(f.ACLs), want)
		}
		f.ClusterID = "c"
		if d := f.Decide(metadata.NewImage(), metadata.Env{}); d.Reply != nil {
			t.Errorf("super.users %q: reply to FoundCluster = %v, want no error", superUsers, d.Reply)
		}
		for _, change := range f.Credentials.Users {
			if len(change.Set) != 2 || change.Set[0].Mechanism == wire.ScramMechanism(0) {
				t.Errorf("credentials of the first user = %d, want one for each SCRAM mechanism", len(change.Set))
			}
		}
	}
}
