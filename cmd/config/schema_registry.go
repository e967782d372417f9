package config

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/schema"
)

// The keys for the schema registry of the console have the names that Confluent's clients use.
const (
	registryPrefix  = "schema.registry."
	keyRegistryURL  = registryPrefix + "url"
	keyRegistryUser = registryPrefix + "basic.auth.user.info"
)

// registrySettings says how the console reaches the schema registry.
type registrySettings struct {
	url   wire.Secret // may have a login
	login wire.Secret // user:password
	tls   certs.Config
}

// readRegistry checks the settings of the schema registry. It returns nil if there is no registry, and opens no files.
func readRegistry(settings map[string]Setting) (*registrySettings, error) {
	url, login := settings[keyRegistryURL], settings[keyRegistryUser]
	if url.Value == "" {
		return nil, nil //nolint:nilnil // nil stands for no registry
	}
	if login.Value != "" && !strings.Contains(login.Value, ":") {
		return nil, fmt.Errorf("%s: write %s as user:password", login.Origin, keyRegistryUser)
	}
	s := &registrySettings{url: wire.NewSecret(url.Value), login: wire.NewSecret(login.Value)}
	if _, err := schema.NewRegistry(s.config()); err != nil {
		return nil, fmt.Errorf("%s: %w", url.Origin, err)
	}
	own := make(map[string]string)
	for key, setting := range settings {
		if rest, found := strings.CutPrefix(key, registryPrefix); found {
			own[rest] = setting.Value
		}
	}
	var err error
	if s.tls, err = certs.ParseClient(own); err != nil {
		return nil, fmt.Errorf("%sssl.*: %w", registryPrefix, err)
	}
	return s, nil
}

// config returns the configuration without TLS.
func (s *registrySettings) config() schema.RegistryConfig {
	user, password, _ := strings.Cut(s.login.Reveal(), ":")
	return schema.RegistryConfig{URL: s.url.Reveal(), User: user, Password: password}
}

// checkCredentialsSource is the function ownKey.set of the key that says where Confluent's clients find the login.
func checkCredentialsSource(_ *Config, value string, _ reader) error {
	if value != "" && !strings.EqualFold(value, "URL") && !strings.EqualFold(value, "USER_INFO") {
		return errors.New("write USER_INFO or URL")
	}
	return nil
}

// OpenRegistry reads the certificates for the schema registry. It does not connect, so the broker also starts while the
// registry is down. It returns nil if there is no registry.
func (c Config) OpenRegistry(now func() time.Time, log *slog.Logger) (*schema.Registry, error) {
	if c.registry == nil {
		return nil, nil //nolint:nilnil // nil stands for no registry
	}
	certificates, err := certs.Open(c.registry.tls, now, log)
	if err != nil {
		return nil, fmt.Errorf("%sssl.*: %w", registryPrefix, err)
	}
	cfg := c.registry.config()
	cfg.TLS = certificates.TLS()
	return schema.NewRegistry(cfg)
}
