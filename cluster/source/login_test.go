package source_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/secured"
	"github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestOpenSaysWhatIsWrong(t *testing.T) {
	for _, addresses := range [][]string{nil, {"kafka"}, {":9092"}, {"kafka:0"}, {"kafka:70000"}, {"SSL://kafka:9092"}} {
		_, err := source.Open(addresses, wire.MirrorLogin{})
		expectText(t, fmt.Sprint(addresses), err, "address")
	}
	secret := wire.NewSecret("sesame")
	for want, login := range map[string]wire.MirrorLogin{
		"does not use TLS":      {Key: secret},
		"not valid PEM":         {TLS: true, Authorities: "text"},
		"certificate and key":   {TLS: true, Key: secret},
		`mechanism "GSSAPI"`:    {Mechanism: "GSSAPI"},
		`mechanism ""`:          {User: "alice", Password: secret},
		"a user and a password": {Mechanism: "PLAIN", Password: secret},
	} {
		_, err := source.Open([]string{"kafka:9092"}, login)
		expectText(t, "Open", err, want)
	}
}

func TestLoginWorksOrNamesItsFault(t *testing.T) {
	slow.Test(t)
	b := must(secured.Start(t.Context(), must(testbed.Build(t.Context(), t.TempDir(), "cmd/troupe")), t.TempDir()))
	t.Cleanup(b.Kill)
	authority, identity := string(must(os.ReadFile(b.Authority()))), string(must(os.ReadFile(b.ClientCertificate())))
	stranger := string(must(certs.NewAuthority("stranger", time.Now())).Certificate())
	trusting := wire.MirrorLogin{TLS: true, Authorities: authority}
	with := func(mechanism, password string) wire.MirrorLogin {
		return wire.MirrorLogin{TLS: true, Authorities: authority, Mechanism: mechanism, User: secured.User, Password: wire.NewSecret(password)}
	}
	unnamed := strings.Replace(b.Address(secured.TLS), "127.0.0.1", "localhost", 1)
	for name, test := range map[string]struct {
		address string
		login   wire.MirrorLogin
		fault   string
	}{
		"TLS":                {b.Address(secured.TLS), trusting, ""},
		"certificate":        {b.Address(secured.Certificate), wire.MirrorLogin{TLS: true, Authorities: authority, Certificate: identity, Key: wire.NewSecret(identity)}, ""},
		"PLAIN":              {b.Address(secured.SASL), with("PLAIN", secured.Password), ""},
		"SCRAM-SHA-256":      {b.Address(secured.SASL), with("SCRAM-SHA-256", secured.Password), ""},
		"SCRAM-SHA-512":      {b.Address(secured.SASL), with("SCRAM-SHA-512", secured.Password), ""},
		"any host":           {unnamed, wire.MirrorLogin{TLS: true, Authorities: authority, AnyHost: true}, ""},
		"wrong host":         {unnamed, trusting, "is not accepted"},
		"stranger":           {b.Address(secured.TLS), wire.MirrorLogin{TLS: true, Authorities: stranger}, "unknown authority"},
		"stranger, any host": {unnamed, wire.MirrorLogin{TLS: true, Authorities: stranger, AnyHost: true}, "unknown authority"},
		"no certificate":     {b.Address(secured.Certificate), trusting, "TLS"},
		"no TLS":             {b.Address(secured.TLS), wire.MirrorLogin{}, "TLS"},
		"needless TLS":       {b.Address(secured.Plaintext), trusting, "TLS"},
		"no SASL":            {b.Address(secured.SASL), trusting, "SASL"},
		"needless SASL":      {b.Address(secured.TLS), with("PLAIN", "sesame"), "sasl.mechanism"},
		"wrong with PLAIN":   {b.Address(secured.SASL), with("PLAIN", "sesame"), "refuses the login"},
		"wrong with SCRAM":   {b.Address(secured.SASL), with("SCRAM-SHA-256", "sesame"), "refuses the login"},
	} {
		users, err := open(t, test.login, test.address).Users(t.Context())
		t.Logf("%s: %v", name, err)
		if test.fault == "" {
			expect(t, name+": users and error", fmt.Sprint(users, err), "[alice] <nil>")
			continue
		}
		expectText(t, name, err, test.fault)
		expect(t, name+": the error has the password", strings.Contains(fmt.Sprint(err), "sesame"), "false")
	}
}
