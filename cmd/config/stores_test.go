package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/actors/backup"
	"github.com/troupe-mq/troupe/actors/tier"
	"github.com/troupe-mq/troupe/storage/objects"
)

func TestSecretsOfBackupsComeFromEverySourceAndStayHidden(t *testing.T) {
	const key, secret = "sixteen-or-more-characters", "secret-of-the-bucket"
	place := "backup.url=S3://bucket/prefix/\nbackup.s3.access.key.id=id\n"
	file := func(text string) string { return writeConfig(t, "server.properties", place+text) }
	for name, sources := range map[string]Sources{
		"file":        {File: file("backup.key=" + key + "\nbackup.s3.secret.access.key=" + secret)},
		"flags":       {File: file(""), Flags: []Setting{{Key: "backup.key", Value: key}, {Key: "backup.s3.secret.access.key", Value: secret}}},
		"environment": {File: file(""), Environ: []string{"TROUPE_BACKUP_KEY=" + key, "KAFKA_BACKUP_S3_SECRET_ACCESS_KEY=" + secret}},
		"provider": {
			File: file(threeProviders + "backup.key=${env:A}\nbackup.s3.secret.access.key=${env:B}"), Environ: []string{"A=" + key, "B=" + secret},
		},
	} {
		config := load(t, sources)
		url, access := config.BackupPlace()
		if url != "s3://bucket/prefix" || access.SecretAccessKey.Reveal() != secret || config.StaticWithSecrets()["backup.key"] != key {
			t.Errorf("%s: URL = %q, secret = %q, key = %q; want the settings", name, url, access.SecretAccessKey.Reveal(), config.StaticWithSecrets()["backup.key"])
		}
		if shown := fmt.Sprintf("%+v", config); strings.Contains(shown, key) || strings.Contains(shown, secret) {
			t.Errorf("%s: configuration = %s, want no secret in it", name, shown)
		}
	}
}

func TestPlaceOfTiersTurnsTieringOnAndHidesItsSecret(t *testing.T) {
	config := load(t, Sources{
		File:    writeConfig(t, "server.properties", "remote.storage.url=S3://bucket/prefix/\nremote.storage.s3.access.key.id=id"),
		Environ: []string{"TROUPE_REMOTE_STORAGE_S3_SECRET_ACCESS_KEY=hunter2"},
	})
	for key, want := range map[string]string{
		"remote.storage.url": "s3://bucket/prefix", "remote.storage.s3.secret.access.key": "hunter2", "remote.log.storage.system.enable": "true",
	} {
		if got := config.StaticWithSecrets()[key]; got != want {
			t.Errorf("%s for the actors = %q, want %q", key, got, want)
		}
	}
	if shown := fmt.Sprintf("%+v", config); strings.Contains(shown, "hunter2") || len(config.Objections) > 0 {
		t.Errorf("configuration = %s, want no secret and no objection in it", shown)
	}
}

func TestEachStoreHasItsOwnTokenAddressingAndKeyOfKMS(t *testing.T) {
	for prefix, place := range map[string]func(map[string]string) (string, objects.Access){"backup": backup.Place, "remote.storage": tier.Place} {
		text := fmt.Sprintf("%[1]s.s3.session.token=hunter2\n%[1]s.s3.addressing=virtual\n%[1]s.s3.sse.kms.key.id=alias/a", prefix)
		config := load(t, Sources{File: writeConfig(t, "server.properties", text)})
		if _, a := place(config.StaticWithSecrets()); a.SessionToken.Reveal() != "hunter2" || a.Addressing != "virtual" || a.KMSKeyID != "alias/a" {
			t.Errorf("access for %s = %+v, want the settings", prefix, a)
		}
		if shown := fmt.Sprintf("%+v", config); strings.Contains(shown, "hunter2") {
			t.Errorf("configuration = %s, want no token in it", shown)
		}
	}
}

func TestWrongPlaceOfStoreStopsStartWithoutShowingSecret(t *testing.T) {
	for settings, want := range map[string]string{
		"backup.url=backups":                            "server.properties:1: backup.url: the URL has no scheme",
		"backup.url=file://backups":                     "three slashes",
		"backup.url=s3://id:hunter2@bucket":             "must not have a user or a password",
		"backup.url=s3://bucket":                        "has no credentials",
		"backup.s3.endpoint=https://id:hunter2@storage": "must not have a user or a password",
		"backup.s3.credentials=role":                    "static",
		"backup.key=hunter2":                            "at least 16 characters",

		"remote.storage.url=tiers":                              "server.properties:1: remote.storage.url: the URL has no scheme",
		"remote.storage.s3.endpoint=https://id:hunter2@storage": "remote.storage.s3.endpoint: ",
		"remote.storage.s3.credentials=role":                    "static",

		"remote.storage.url=s3://bucket\nbackup.s3.access.key.id=id\nbackup.s3.secret.access.key=hunter2": "has no credentials",
		"remote.storage.url=s3://bucket\nremote.log.storage.system.enable=FALSE":                          "remove one of the two",
	} {
		_, err := Load(Sources{File: writeConfig(t, "server.properties", settings)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: error = %v, want %q and no secret", settings, err, want)
		}
	}
}
