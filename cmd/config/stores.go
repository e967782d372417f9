package config

import (
	"errors"
	"fmt"
	"maps"

	"github.com/troupe-mq/troupe/actors/backup"
	"github.com/troupe-mq/troupe/actors/tier"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// readStores keeps the secrets for backups and tiered storage, which Static hides. It returns an error if the settings
// cannot name a store, but does not contact any store: a broker must start while its stores are out of reach.
func (c *Config) readStores(given map[string]Setting) error {
	c.storeSecrets = make(map[string]wire.Secret)
	for _, key := range []string{
		settings.KeyBackupKey, settings.KeyBackupSecretKey, settings.KeyBackupToken, settings.KeyTierSecretKey, settings.KeyTierToken,
	} {
		if value := given[key].Value; value != "" {
			c.storeSecrets[key] = wire.NewSecret(value)
		}
	}
	_, backups := c.BackupPlace()
	_, tiers := tier.Place(c.StaticWithSecrets())
	return errors.Join(
		c.readPlace(given, settings.KeyBackupURL, settings.KeyBackupEndpoint, backups),
		c.readPlace(given, settings.KeyTierURL, settings.KeyTierEndpoint, tiers),
		c.readTierSwitch(given),
	)
}

// readPlace checks the settings of one store, and puts the canonical form of its URL into Static.
func (c *Config) readPlace(given map[string]Setting, urlKey, endpointKey string, access objects.Access) error {
	// A restore uses the endpoint also without a backup.url. The bucket and the keys are placeholders, since Open sends nothing.
	if access.Endpoint != "" {
		onlyEndpoint := objects.Access{Endpoint: access.Endpoint, AccessKeyID: "-", SecretAccessKey: wire.NewSecret("-")}
		if _, err := objects.Open("s3://bucket", onlyEndpoint); err != nil {
			return settingError(given, endpointKey, err)
		}
	}
	if c.Static[urlKey] == "" {
		return nil
	}
	url, err := objects.ParseURL(c.Static[urlKey])
	if err == nil {
		c.Static[urlKey] = url
		_, err = objects.Open(url, access)
	}
	if err != nil {
		return settingError(given, urlKey, err)
	}
	return nil
}

// readTierSwitch derives Kafka's switch for tiered storage from remote.storage.url. A switch without a URL gets only an
// objection, since brokers of earlier versions run with it.
func (c *Config) readTierSwitch(given map[string]Setting) error {
	switch hasURL, on := c.Static[settings.KeyTierURL] != "", c.Static[settings.KeyTierSystem]; {
	case hasURL && on == "false":
		return settingError(given, settings.KeyTierSystem,
			fmt.Errorf("it is false, but %s turns tiered storage on: remove one of the two", settings.KeyTierURL))
	case hasURL:
		c.Static[settings.KeyTierSystem] = "true"
	case on == "true":
		c.Objections = append(c.Objections, Objection{
			Key: settings.KeyTierSystem, Problem: "tiered storage has no store, since Troupe does not use Kafka's plugins",
			Remedy: "set " + settings.KeyTierURL + " to s3://BUCKET/PREFIX or file:///DIRECTORY",
		})
	}
	return nil
}

// settingError adds the key and its origin to an error.
func settingError(given map[string]Setting, key string, err error) error {
	if origin := given[key].Origin; origin != "" {
		key = origin + ": " + key
	}
	return fmt.Errorf("%s: %w", key, err)
}

// BackupPlace returns backup.url, and how the broker reaches stores of S3.
func (c Config) BackupPlace() (url string, access objects.Access) {
	return backup.Place(c.StaticWithSecrets())
}

// BackupKey returns backup.key.
func (c Config) BackupKey() wire.Secret { return c.storeSecrets[settings.KeyBackupKey] }

// StaticWithSecrets returns a copy of Static with the real values of the secrets for stores. It is for the actors, which
// show the value of no sensitive key.
func (c Config) StaticWithSecrets() map[string]string {
	static := maps.Clone(c.Static)
	for key, secret := range c.storeSecrets {
		static[key] = secret.Reveal()
	}
	return static
}
