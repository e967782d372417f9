package node

import (
	"fmt"
	"maps"

	"github.com/troupe-mq/troupe/actors/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// readBackups keeps the secrets for backups, which Static hides. It returns an error if the settings cannot name a store,
// but does not contact the store: a broker must start while its backups are out of reach.
func (c *Config) readBackups(settings map[string]Setting) error {
	c.backupSecrets = make(map[string]wire.Secret)
	for _, key := range []string{metadata.KeyBackupKey, metadata.KeyBackupSecretKey} {
		if value := settings[key].Value; value != "" {
			c.backupSecrets[key] = wire.NewSecret(value)
		}
	}
	url, access := c.BackupPlace()
	wrong := func(key string, err error) error {
		if origin := settings[key].Origin; origin != "" {
			key = origin + ": " + key
		}
		return fmt.Errorf("%s: %w", key, err)
	}
	// A restore uses the endpoint also without a backup.url. The bucket and the keys are placeholders, since Open sends nothing.
	if access.Endpoint != "" {
		onlyEndpoint := objects.Access{Endpoint: access.Endpoint, AccessKeyID: "-", SecretAccessKey: wire.NewSecret("-")}
		if _, err := objects.Open("s3://bucket", onlyEndpoint); err != nil {
			return wrong(metadata.KeyBackupEndpoint, err)
		}
	}
	if url == "" {
		return nil
	}
	url, err := objects.ParseURL(url)
	if err == nil {
		c.Static[metadata.KeyBackupURL] = url
		_, err = objects.Open(url, access)
	}
	if err != nil {
		return wrong(metadata.KeyBackupURL, err)
	}
	return nil
}

// BackupPlace returns backup.url, and how the broker reaches stores of S3.
func (c Config) BackupPlace() (url string, access objects.Access) {
	return backup.Place(c.staticWithSecrets())
}

// staticWithSecrets returns a copy of Static with the real values of the secrets for backups. It is for the actors, which
// show the value of no sensitive key.
func (c Config) staticWithSecrets() map[string]string {
	static := maps.Clone(c.Static)
	for key, secret := range c.backupSecrets {
		static[key] = secret.Reveal()
	}
	return static
}
