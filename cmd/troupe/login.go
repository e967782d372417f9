package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
)

// The flags with which a command encrypts its connections and authenticates. For some of them, an environment variable has the
// default value: see loginFlags.
const (
	flagCommandConfig = "command-config"
	flagTLS           = "tls"
	flagTLSCA         = "tls-ca"
	flagLogin         = "login"
	flagLoginPassword = "login-password-file"

	loginPasswordVariable = "TROUPE_LOGIN_PASSWORD"

	// keyPasswordFile names the file with the password in --command-config, so that the settings need not be secret.
	// Kafka: has no such key.
	keyPasswordFile = "sasl.password.file"
)

// The values of security.protocol and sasl.mechanism that the command line supports.
var (
	securityProtocols  = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	passwordMechanisms = []string{"PLAIN", wire.ScramSHA256.String(), wire.ScramSHA512.String()}
)

// loginFlags adds the flags for TLS and authentication.
func loginFlags(set *pflag.FlagSet) {
	set.String(flagCommandConfig, os.Getenv("TROUPE_COMMAND_CONFIG"), "`file` of Kafka's tools with brokers, TLS and login (TROUPE_COMMAND_CONFIG)")
	set.Bool(flagTLS, false, "encrypt the connections")
	set.String(flagTLSCA, os.Getenv("TROUPE_TLS_CA"), "encrypt, and trust the authorities in this `file` (TROUPE_TLS_CA)")
	set.String(flagLogin, os.Getenv("TROUPE_LOGIN"), "`name` of the user to authenticate as (TROUPE_LOGIN)")
	set.String(flagLoginPassword, "", "`file` with the password of this user (or TROUPE_LOGIN_PASSWORD has the password)")
}

// secured says how a command connects.
type secured struct {
	tls       *tls.Config // nil without encryption
	tlsReason string      // the flags and settings that turn on encryption
	login     client.Login
}

// securedKey is the context key of the function that reads the TLS settings and the user of a command.
type securedKey struct{}

// withLogin returns a context from which connect gets the TLS settings and the user of a command. The command reads the files
// with these settings when it first connects. If std is nil, the command does not ask for a missing password.
// withLogin also sets --bootstrap, if the brokers come from --command-config or a broker runs in the same container.
func withLogin(cmd *cobra.Command, std *streams) context.Context {
	if std == nil {
		std = &streams{in: strings.NewReader(""), err: io.Discard, processes: terminal().processes}
	}
	configFile := &commandConfig{flags: cmd.Flags()}
	configFile.supplyBootstrap()
	ctx := context.WithValue(cmd.Context(), commandConfigKey{}, configFile)
	ctx = context.WithValue(ctx, inContainerKey{}, supplyContainerBroker(cmd.Flags(), configFile, std.processes))
	return context.WithValue(ctx, securedKey{}, sync.OnceValues(func() (secured, error) {
		configFile.noteOverride(std.err)
		return readLogin(cmd, *std, configFile)
	}))
}

// secure adds TLS and the user to the configuration of a client.
func secure(ctx context.Context, cfg *client.Config) error {
	read, ok := ctx.Value(securedKey{}).(func() (secured, error))
	if !ok {
		return nil
	}
	s, err := read()
	cfg.TLS, cfg.Login = s.tls, s.login
	return err
}

// tlsReason returns the flags and settings that make a command encrypt.
func tlsReason(ctx context.Context) string {
	var s secured
	if read, ok := ctx.Value(securedKey{}).(func() (secured, error)); ok {
		s, _ = read() // secure has reported an error
	}
	return cmp.Or(s.tlsReason, "its settings")
}

// readTLSReason names each flag, variable and setting that turns on encryption. It returns "" if there is none.
func readTLSReason(set *pflag.FlagSet, protocol string) string {
	value := func(flag string) string { return set.Lookup(flag).Value.String() }
	origin := func(flag, variable string) string {
		if set.Changed(flag) {
			return "--" + flag
		}
		return variable
	}
	var reasons []string
	if strings.HasSuffix(protocol, "SSL") {
		file := fmt.Sprintf("%s (%s)", value(flagCommandConfig), origin(flagCommandConfig, "TROUPE_COMMAND_CONFIG"))
		reasons = append(reasons, "security.protocol="+protocol+" in "+file)
	}
	if value(flagTLS) == "true" {
		reasons = append(reasons, "--"+flagTLS)
	}
	if value(flagTLSCA) != "" {
		reasons = append(reasons, origin(flagTLSCA, "TROUPE_TLS_CA"))
	}
	return strings.Join(reasons, " and ")
}

func readLogin(cmd *cobra.Command, std streams, configFile *commandConfig) (s secured, err error) {
	set := cmd.Flags()
	if set.Lookup(flagLogin) == nil {
		return s, nil
	}
	value := func(flag string) string { return set.Lookup(flag).Value.String() }
	settings, err := configFile.read()
	if err != nil {
		return s, err
	}
	protocol := strings.ToUpper(cmp.Or(settings["security.protocol"], "PLAINTEXT"))
	if !slices.Contains(securityProtocols, protocol) {
		return s, usagef("security.protocol=%s: write SSL, SASL_SSL, SASL_PLAINTEXT or PLAINTEXT", protocol)
	}
	if ca := value(flagTLSCA); ca != "" {
		if settings["ssl.truststore.location"], err = input.Path(ca, os.Getenv("HOME")); err != nil {
			return s, err
		}
	}
	if s.tlsReason = readTLSReason(set, protocol); s.tlsReason != "" {
		if s.tls, err = clientTLS(settings); err != nil {
			return s, err
		}
	}
	user := value(flagLogin)
	if user == "" && !strings.HasPrefix(protocol, "SASL") {
		return s, nil
	}
	s.login, err = readPasswordLogin(cmd.Context(), std, user, value(flagLoginPassword), settings)
	return s, err
}

// readSettings returns the values in a configuration file by their keys.
func readSettings(path string) (map[string]string, error) {
	listed, err := config.ReadFile(path)
	settings := make(map[string]string, len(listed))
	for _, one := range listed {
		settings[one.Key] = one.Value
	}
	return settings, err
}

func clientTLS(settings map[string]string) (*tls.Config, error) {
	cfg, err := certs.ParseClient(settings)
	if err != nil {
		return nil, err
	}
	source, err := certs.Open(cfg, time.Now, slog.New(slog.DiscardHandler)) //nolint:forbidigo // the command line's clock
	if err != nil {
		return nil, err
	}
	return source.TLS(), nil
}

// userAndPassword returns the login in the settings of librdkafka or of the Java client.
func userAndPassword(settings map[string]string) (user, password string) {
	jaas := jaasOptions(settings["sasl.jaas.config"])
	return cmp.Or(settings["sasl.username"], jaas["username"]), cmp.Or(settings["sasl.password"], jaas["password"])
}

// readPasswordLogin returns the login of a user. The flag --login wins over the user in the settings.
func readPasswordLogin(ctx context.Context, std streams, user, file string, settings map[string]string) (client.Login, error) {
	named, password := userAndPassword(settings)
	mechanism := settings["sasl.mechanism"]
	otherUser := user != "" && user != named
	if !otherUser && os.Getenv(loginPasswordVariable) == "" {
		file = cmp.Or(file, settings[keyPasswordFile])
	}
	if otherUser {
		named, password = user, ""
		if mechanism != "PLAIN" { // PLAIN fits every user, but this user may lack the credential for a mechanism of SCRAM
			mechanism = ""
		}
	}
	switch {
	case mechanism != "" && !slices.Contains(passwordMechanisms, mechanism):
		return client.Login{}, usagef("sasl.mechanism=%s: this command supports PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512", mechanism)
	case named == "":
		return client.Login{}, usagef("the name of the user is missing: give --%s, or sasl.jaas.config with username and password", flagLogin)
	case file != "":
		secret, err := readPasswordFile(std, file)
		if err != nil {
			return client.Login{}, err
		}
		password = secret.Reveal()
	case os.Getenv(loginPasswordVariable) != "":
		password = os.Getenv(loginPasswordVariable)
	case password == "" && isTerminal(std.in):
		var err error
		if password, err = promptPassword(ctx, std, fmt.Sprintf("Password of %s: ", named)); err != nil {
			return client.Login{}, err
		}
	}
	if password == "" {
		return client.Login{}, usagef("the password of %s is missing: give --%s, or set %s", named, flagLoginPassword, loginPasswordVariable)
	}
	if mechanism != "" {
		return client.Password(named, password, mechanism), nil
	}
	return client.Password(named, password), nil
}

// explainLogin returns an error with a remedy, if err shows that a flag is missing or that a certificate has expired. For
// other errors it returns nil.
func explainLogin(err error) error {
	var certificate *tls.CertificateVerificationError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		remedy := "replace it"
		if invalid.Cert.Issuer.CommonName == certs.OwnAuthority {
			remedy = `run "troupe cluster secure --renew", and copy the files that it names`
		}
		return fmt.Errorf("the certificate %.100q is not valid: %s; if the clock is right, %s", invalid.Cert.Subject, invalid.Detail, remedy)
	case errors.As(err, &certificate):
		return fmt.Errorf("%w; --%s names the file with the authority of the cluster", err, flagTLSCA)
	case errors.Is(err, client.ErrNotAuthenticated) && strings.Contains(err.Error(), "needs a user"):
		return fmt.Errorf("the broker needs a user: give --%s, or --%s", flagLogin, flagCommandConfig)
	case err != nil && strings.Contains(err.Error(), "unless PLAIN is named"):
		return fmt.Errorf("%w; to send the password unencrypted, give --%s with security.protocol=SASL_PLAINTEXT and sasl.mechanism=PLAIN",
			err, flagCommandConfig)
	case needsTLS(err):
		return fmt.Errorf("%w; encrypt with --%s or --%s", err, flagTLS, flagTLSCA)
	}
	return nil
}

var (
	jaasOption  = regexp.MustCompile(`(\w+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s;"']+)`)
	jaasEscaped = regexp.MustCompile(`\\(.)`)
)

// jaasOptions returns the options in sasl.jaas.config, such as username and password.
func jaasOptions(text string) map[string]string {
	options := make(map[string]string)
	for _, found := range jaasOption.FindAllStringSubmatch(text, -1) {
		value := found[2]
		if value[0] == '"' || value[0] == '\'' {
			value = jaasEscaped.ReplaceAllString(value[1:len(value)-1], "$1")
		}
		options[found[1]] = value
	}
	return options
}
