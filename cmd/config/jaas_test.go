package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	jaasOfPlain = "listener.name.outside.plain.sasl.jaas.config="
	jaasOfOAuth = "listener.name.outside.oauthbearer.sasl.jaas.config="
)

// withJAASFile returns the setting for a JAAS file with a text.
func withJAASFile(t *testing.T, text string) string {
	t.Helper()
	return keyJAASFile + "=" + writeConfig(t, "jaas.conf", text)
}

// hasObjection reports whether there is an objection whose key, problem or remedy contains the text.
func hasObjection(c Config, text string, refusal bool) bool {
	return slices.ContainsFunc(c.Objections, func(o Objection) bool {
		return o.Refusal == refusal && strings.Contains(o.Key+": "+o.Problem+"; "+o.Remedy, text)
	})
}

func TestUsersOfPlainComeFromFirstPlaceThatExists(t *testing.T) {
	module := func(user string) string { return fmt.Sprintf(`%s required user_%s="of %[2]s";`, plainModule, user) }
	general := "KafkaServer {" + module("general") + "};\nClient { org.example.Module required user_other=x; };\n"
	both := withJAASFile(t, general+"outside.KafkaServer {"+module("section")+"};")
	for name, c := range map[string]struct {
		settings []string
		want     map[string]string // nil: the users of the cluster
		warning  string
	}{
		"no JAAS":              {},
		"no users":             {settings: []string{jaasOfPlain + plainModule + ` required username="a" password="b";`}},
		"key of the mechanism": {settings: []string{both, jaasOfPlain + module("key")}, want: map[string]string{"key": "of key"}},
		"section of listener":  {settings: []string{both}, want: map[string]string{"section": "of section"}},
		"general section":      {settings: []string{withJAASFile(t, general)}, want: map[string]string{"general": "of general"}},
		"URL of the file":      {settings: []string{strings.Replace(both, "=", "==file:", 1)}, want: map[string]string{"section": "of section"}},
		"key without a prefix": {settings: []string{KeyJAAS + "=" + module("last")}, want: map[string]string{"last": "of last"}},
		"file before that key": {[]string{both, KeyJAAS + "=" + module("last")}, map[string]string{"section": "of section"}, "its users cannot log in"},
		"several modules": {settings: []string{withJAASFile(t, "KafkaServer {"+kerberosModule+" required useKeyTab=true;"+
			scramModule+" required username=a password=b;"+module("a")+plainModule+" required user_a=later user_b=b; };")}, want: map[string]string{"a": "of a", "b": "b"}},
		"users for SCRAM": {settings: []string{withJAASFile(t, "KafkaServer {"+scramModule+" required user_a=b; };")}, warning: "troupe user add"},
	} {
		config := load(t, withSecurity(t, c.settings...))
		passwords, got := config.Listeners[1].SASL.Passwords, make(map[string]string)
		for user, password := range passwords {
			got[user] = password.Reveal()
		}
		if !maps.Equal(got, c.want) || (passwords == nil) != (c.want == nil) {
			t.Errorf("%s: users = %q, want %q", name, got, c.want)
		}
		if c.warning == "" && len(config.Objections) > 0 || c.warning != "" && !hasObjection(config, c.warning, false) {
			t.Errorf("%s: objections = %+v, want only the warning %q", name, config.Objections, c.warning)
		}
		if text := fmt.Sprintf("%+v %+v", config, config.Listeners[1].SASL); strings.Contains(text, `="of `) {
			t.Errorf("%s: configuration = %s, want no password in it", name, text)
		}
	}
}

func TestJAASThatTroupeCannotFollowIsRefusedByName(t *testing.T) {
	const tokens = "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://localhost/keys\n" +
		"sasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.expected.audience=a\n" + jaasOfOAuth + oauthModule + " required "
	for setting, want := range map[string]string{
		jaasOfPlain + `org.example.LdapLoginModule required url="s3cret";`:                    `login module "org.example.LdapLoginModule"`,
		jaasOfPlain + `org.example.PlainLoginModule required user_a="s3cret";`:                `login module "org.example.PlainLoginModule"`,
		jaasOfPlain + plainModule + ` required users_a="s3cret";`:                             `option "users_a"`,
		jaasOfPlain + plainModule + ` required password="s3cret"`:                             "line 1: expected ;",
		keyJAASFile + "=/missing/jaas.conf":                                                   "/missing/jaas.conf",
		withJAASFile(t, "KafkaServre { "+plainModule+` required user_a="s3cret"; };`):         "no section KafkaServer or outside.KafkaServer",
		withJAASFile(t, "KafkaServer { "+plainModule+` required user_a="${s3cret}"; };`):      `option "user_a" refers to a property`,
		tokens + `unsecuredValidatorRequiredScope="s3cret";`:                                  `option "unsecuredValidatorRequiredScope"`,
		tokens + `oauth.custom.claim.check="s3cret";`:                                         `option "oauth.custom.claim.check"`,
		tokens + `ssl.truststore.locaton="s3cret";`:                                           `option "ssl.truststore.locaton"`,
		tokens + `ssl.truststore.location="/missing/ca.p12" ssl.truststore.password=s3cret ;`: "/missing/ca.p12",
	} {
		config := load(t, withSecurity(t, setting))
		if !hasObjection(config, want, true) || hasObjection(config, "s3cret", true) {
			t.Errorf("%s: objections = %+v, want a refusal with %q, and without the secret", setting, config.Objections, want)
		}
		if passwords := config.Listeners[1].SASL.Passwords; len(passwords) > 0 {
			t.Errorf("%s: users = %v, want none", setting, passwords)
		}
	}
	for _, setting := range []string{
		tokens + `unsecuredLoginStringClaim_sub="admin" clientId="a" clientSecret="b";`,
		"sasl.enabled.mechanisms=SCRAM-SHA-512\n" + keyJAASFile + "=/missing/jaas.conf",
	} {
		if config := load(t, withSecurity(t, setting)); len(config.Objections) > 0 {
			t.Errorf("%s: objections = %+v, want none", setting, config.Objections)
		}
	}
}

func TestGeneralClientAuthAtListenerWithSASLIsReported(t *testing.T) {
	const key = "listener.name.outside.ssl.client.auth"
	for settings, warns := range map[string]bool{
		"ssl.client.auth=required":                                             true,
		"ssl.client.auth=requested":                                            true,
		"ssl.client.auth=none":                                                 false,
		"ssl.client.auth=required\n" + key + "=required":                       false,
		"ssl.client.auth=required\n" + key + "=none":                           false,
		"ssl.client.auth=required\nlistener.security.protocol.map=OUTSIDE:SSL": false,
	} {
		config := load(t, withSecurity(t, "ssl.truststore.location=/ca.pem", settings))
		if hasObjection(config, "set "+key+"=none", false) != warns {
			t.Errorf("%q: objections = %+v, want a warning with the key: %v", settings, config.Objections, warns)
		}
		if settings == "ssl.client.auth=required" && !NeedsCertificate(config.Listeners[1].TLS) {
			t.Error("the listener needs no certificate, want the general key to apply")
		}
	}
}
