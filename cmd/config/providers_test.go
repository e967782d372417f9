package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const threeProviders = `config.providers=env,file,dir
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
`

// withProviders loads settings together with the three providers. ROOT stands for a directory with files.
func withProviders(t *testing.T, settings string) (Config, error) {
	t.Helper()
	c := newContainer(t)
	c.write("/open/a.properties", "zone=old\nzone=from-file\n")
	c.write("/open/zone", "from-directory\n")
	c.write("/open-not/zone", "outside")
	if err := os.Symlink(c.root+"/open-not/zone", c.root+"/open/link"); err != nil {
		t.Fatal(err)
	}
	return Load(Sources{
		File:    writeConfig(t, "server.properties", threeProviders+strings.ReplaceAll(settings, "ROOT", c.root)),
		Environ: []string{"ZONE=a", "NESTED=${env:ZONE}", "SECRET=hunter2", "PIN=x1"},
	})
}

func TestProvidersResolveReferences(t *testing.T) {
	config := load(t, Sources{File: "testdata/inputs/provider.properties", Environ: []string{"ZONE=a"}})
	if config.Static[KeyRack] != "a" || len(config.Ignored)+len(config.Objections) > 0 {
		t.Errorf("provider.properties: rack = %q, ignored keys = %q, objections = %v; want a and none", config.Static[KeyRack], config.Ignored, config.Objections)
	}
	for settings, want := range map[string]string{
		"x-${env:ZONE}-${env:ZONE}":           "x-a-a",
		"${env:NESTED}":                       "${env:ZONE}",
		"${file:ROOT/open/a.properties:zone}": "from-file",
		"${dir:ROOT/open:zone}":               "from-directory",
		"${ZONE}":                             "${ZONE}",
		"${env:ZONE}\nconfig.providers.env.param.allowlist.pattern=ZO.*|X":          "a",
		"${dir:ROOT/open:zone}\nconfig.providers.dir.param.allowed.paths=ROOT/open": "from-directory",
	} {
		config, err := withProviders(t, "broker.rack="+settings)
		if err != nil || config.Static[KeyRack] != want || len(config.Objections) > 0 {
			t.Errorf("%q: rack = %q, objections = %v, error = %v; want %q", settings, config.Static[KeyRack], config.Objections, err, want)
		}
	}
}

func TestProvidersRefuseByName(t *testing.T) {
	const within = "\nconfig.providers.dir.param.allowed.paths=ROOT/open"
	for _, c := range []struct{ settings, key, want string }{
		{"${env:UNSET}", KeyRack, "${env:UNSET} cannot be resolved"},
		{"${env:ZONE:default}", KeyRack, "no path"},
		{"${vault:a:b}", KeyRack, "config.providers does not name"},
		{"${file:ROOT/open/a.properties:other}", KeyRack, "no such key"},
		{"${file:ROOT/missing:zone}", KeyRack, "no such file"},
		{"${dir:ROOT/open:../open-not/zone}", KeyRack, "name of a file"},
		{"${dir:ROOT/open-not:zone}" + within, KeyRack, "outside of allowed.paths"},
		{"${dir:ROOT/open/../open-not:zone}" + within, KeyRack, "outside of allowed.paths"},
		{"${dir:ROOT/open:link}" + within, KeyRack, "outside of allowed.paths"},
		{"${env:ZONE}\nconfig.providers.env.param.allowlist.pattern=ZO", KeyRack, "allowlist.pattern"},
		{"${env:ZONE}\nconfig.providers.env.param.allowlist.pattern=(", "config.providers.env.param.allowlist.pattern", "regexp"},
		{"${env:ZONE}\nconfig.providers.env.param.allowlist=X", "config.providers.env.param.allowlist", "no such parameter"},
		{"${env:ZONE}\nconfig.providers.env.class=io.example.Vault", KeyRack, "config.providers.env.class is not valid"},
	} {
		config, err := withProviders(t, "broker.rack="+c.settings)
		if err != nil || !strings.HasPrefix(config.Static[KeyRack], "${") {
			t.Errorf("%q: rack = %q, error = %v; want the reference, with which a member of a cluster starts", c.settings, config.Static[KeyRack], err)
		}
		wantObjection(t, config, c.key, "refusal", c.want)
	}
	unused, _ := withProviders(t, "config.providers.env.class=io.example.Vault")
	wantObjection(t, unused, "config.providers.env.class", "warning", "io.example.Vault")
	if _, err := withProviders(t, "num.partitions=${env:UNSET}"); err == nil || !strings.Contains(err.Error(), "the variable is not set") {
		t.Errorf("error for a number without a value = %v, want one with the cause", err)
	}
}

func TestValuesOfProvidersAreNotShown(t *testing.T) {
	for _, settings := range []string{
		"num.partitions=${env:SECRET}", "num.partitions=${env:PIN}", "listeners=${env:SECRET}", "authorizer.class.name=${env:SECRET}",
		"ssl.keystore.password=${env:SECRET}", "num.io.threads=${env:SECRET}", "create.topic.policy.class.name=${env:SECRET}",
	} {
		config, err := withProviders(t, settings)
		if shown := fmt.Sprint(config.Static, config.Objections, config.Overridden, err); strings.Contains(shown, "hunter2") || strings.Contains(shown, "x1") {
			t.Errorf("%s: settings, objections and error = %s, want them without the value", settings, shown)
		}
	}
}

func TestUnresolvedReferenceLocksOutOnlyItsUser(t *testing.T) {
	config, err := withProviders(t, "listeners=SASL_PLAINTEXT://127.0.0.1:9092\nsasl.enabled.mechanisms=PLAIN\n"+
		"listener.name.sasl_plaintext.plain."+KeyJAAS+"="+plainModule+` required user_root="literal" user_shop="${env:UNSET}";`)
	if err != nil || len(config.Objections) != 1 || !config.Objections[0].Refusal {
		t.Fatalf("error = %v, objections = %v; want one refusal", err, config.Objections)
	}
	users := config.Listeners[0].SASL.Passwords // without users here, those of the cluster could log in
	if shop := users["shop"].Reveal(); users["root"].Reveal() != "literal" || len(shop) < 26 || strings.Contains(shop, "UNSET") {
		t.Errorf("passwords of root and shop = %q, %q; want the literal one, and one that nobody knows", users["root"].Reveal(), shop)
	}
}
