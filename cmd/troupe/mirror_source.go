package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// readSource returns the addresses and the login for --source and --source-config. It ignores the flags and variables for
// the command's own login, so the password for this cluster never goes to the source.
func readSource(ctx context.Context, source, file string, now func() time.Time) (addresses []string, login wire.MirrorLogin, err error) {
	var settings map[string]string
	if file != "" {
		if file, err = input.Path(file, os.Getenv("HOME")); err == nil {
			settings, err = readSettings(file)
		}
		if err == nil {
			if ignored := translateLibrdkafka(settings); len(ignored) > 0 {
				note(ctx, "these keys in --source-config have no effect: %s; a mirror always verifies the source, "+
					"with the authorities in one existing file or with those of the system", strings.Join(ignored, ", "))
			}
			login, err = sourceLogin(settings, now)
		}
		if err != nil {
			return nil, login, usagef("--source-config: %w", err)
		}
	}
	if user, _ := userAndPassword(settings); user != "" && login.User == "" {
		note(ctx, "the user in --source-config has no effect, because security.protocol is neither SASL_SSL nor SASL_PLAINTEXT")
	}
	addresses, err = sourceAddresses(cmp.Or(source, settings["bootstrap.servers"]), login.TLS)
	return addresses, login, err
}

// sourceAddress matches an entry of bootstrap.servers. Its groups are the name of a listener, the host and the port.
var sourceAddress = regexp.MustCompile(`^(?:([\w-]+)://)?([\w.-]+|\[[\w:.%]+\])(?::(\d{1,5}))?/?$`)

// sourceAddresses returns the addresses in a list as host:port. Its errors do not repeat a malformed address, which may
// contain a password.
func sourceAddresses(list string, encrypted bool) (addresses []string, _ error) {
	for i, entry := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		parts := sourceAddress.FindStringSubmatch(entry)
		switch {
		case parts == nil:
			return nil, usagef("address %d of the source is not host:port; a user and a password belong into --source-config", i+1)
		case strings.HasSuffix(strings.ToUpper(parts[1]), "SSL") && !encrypted:
			return nil, usagef("%s:// in an address does not encrypt: give --source-config with security.protocol=SSL or SASL_SSL", parts[1])
		}
		addresses = append(addresses, net.JoinHostPort(strings.Trim(parts[2], "[]"), cmp.Or(parts[3], defaultPort)))
	}
	if len(addresses) == 0 {
		return nil, usagef("the source is missing: give --source host:port, or --source-config with bootstrap.servers")
	}
	return addresses, nil
}

// sourceLogin converts the settings of a Kafka client. It reads the stores that they name, since brokers accept no paths.
func sourceLogin(settings map[string]string, now func() time.Time) (login wire.MirrorLogin, err error) {
	protocol := strings.ToUpper(cmp.Or(strings.TrimSpace(settings["security.protocol"]), "PLAINTEXT"))
	switch {
	case !slices.Contains(securityProtocols, protocol):
		return login, errors.New("security.protocol must be SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT")
	case settings["config.providers"] != "":
		return login, errors.New("config.providers is not supported: remove it, and write the values themselves")
	case strings.HasPrefix(protocol, "SASL"):
		login, err = sourcePassword(settings)
	}
	if err != nil || !strings.HasSuffix(protocol, "SSL") {
		return login, err
	}
	cfg, err := certs.ParseClient(settings)
	if err != nil {
		return login, err
	}
	stores, err := certs.Export(cfg, now)
	login.TLS, login.AnyHost = true, cfg.AnyHost
	login.Authorities, login.Certificate, login.Key = stores.Authorities, stores.Chain, stores.Key
	return login, err
}

// sourcePassword returns the part of a login that is for SASL.
func sourcePassword(settings map[string]string) (wire.MirrorLogin, error) {
	const supported = "a mirror logs in with PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or a client certificate"
	mechanism := strings.ToUpper(firstOf(strings.Fields(cmp.Or(settings["sasl.mechanism"], settings["sasl.mechanisms"]))))
	user, password := userAndPassword(settings)
	var err error
	switch {
	case mechanism == "":
		err = errors.New("sasl.mechanism is missing, and Kafka's default GSSAPI is not supported: " + supported)
	case !slices.Contains(passwordMechanisms, mechanism):
		err = fmt.Errorf("sasl.mechanism=%.20s is not supported: %s", mechanism, supported)
	case strings.EqualFold(jaasOptions(settings["sasl.jaas.config"])["tokenauth"], "true"):
		err = errors.New("delegation tokens are not supported: " + supported)
	case user == "" || password == "":
		err = errors.New(`sasl.jaas.config needs username and password; if it has several lines, each but the last must end with \`)
	}
	return wire.MirrorLogin{Mechanism: mechanism, User: user, Password: wire.NewSecret(password)}, err
}
