package main

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const placeHelp = `With --url or --broker-config, the command needs no cluster, and uses the store itself. For S3, it takes the settings
from --broker-config, or else from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION and
AWS_ENDPOINT_URL. Flags override both.`

const backupKeyVariable = "TROUPE_BACKUP_KEY"

// keptBackups has the backups at one place: a *client.Client, or a storeBackups.
type keptBackups interface {
	ListBackups(ctx context.Context) (*client.BackupList, error)
	VerifyBackup(ctx context.Context, id, after string) (client.VerifiedBackup, error)
	DeleteBackup(ctx context.Context, id string) (client.DeletedBackup, error)
}

// storeBackups reaches backups without a cluster.
type storeBackups struct {
	url     string
	archive *archive.Archive
	key     wire.Secret
}

func (s storeBackups) ListBackups(ctx context.Context) (*client.BackupList, error) {
	backups, err := s.archive.List(ctx)
	return &client.BackupList{URL: s.url, Backups: backups}, err
}

func (s storeBackups) VerifyBackup(ctx context.Context, id, after string) (client.VerifiedBackup, error) {
	return s.archive.Verify(ctx, id, after, s.key)
}

func (s storeBackups) DeleteBackup(ctx context.Context, id string) (client.DeletedBackup, error) {
	return s.archive.Delete(ctx, id)
}

// backupPlace has the flags that say where the backups are. No flag has a secret, since other users can see a command line.
type backupPlace struct {
	bootstrap                   *string
	now                         func() time.Time
	url, file, endpoint, region string
	addressing                  string
	instance                    bool

	key wire.Secret // backup.key, after resolve
}

func placeFlags(cmd *cobra.Command, std streams, bootstrap *string) *backupPlace {
	p, set := &backupPlace{bootstrap: bootstrap, now: std.now}, cmd.Flags()
	set.StringVar(&p.url, "url", "", "`URL` of the backups: file:///DIRECTORY or s3://BUCKET/PREFIX")
	set.StringVar(&p.file, "broker-config", "", "take backup.url, backup.key and backup.s3.* from this configuration `file` of a broker")
	set.StringVar(&p.endpoint, "s3-endpoint", "", "`URL` of a server for S3 other than AWS")
	set.StringVar(&p.region, "s3-region", "", "`region` of the bucket")
	set.StringVar(&p.addressing, "s3-addressing", "", "`style` of the requests: auto, path, or virtual with the bucket in the host name")
	set.BoolVar(&p.instance, "s3-instance-credentials", false, "use the role of this machine, container or pod")
	return p
}

func (p *backupPlace) withoutCluster() bool { return p.url != "" || p.file != "" }

// with calls use with the backups that the flags name.
func (p *backupPlace) with(cmd *cobra.Command, use func(keptBackups) error) error {
	if err := refuseEmpty(cmd, nil, "url", "broker-config"); err != nil {
		return err
	}
	if !p.withoutCluster() {
		if p.endpoint != "" || p.region != "" || p.addressing != "" || p.instance {
			return usagef("the flags for S3 need --url or --broker-config; a cluster uses the settings of its brokers")
		}
		return withConnection(cmd.Context(), *p.bootstrap, func(c *client.Client) error { return use(c) })
	}
	url, access, err := p.resolve()
	if err != nil {
		return asUsage(err)
	}
	store, err := objects.Open(url, access)
	if err != nil {
		return usagef("%w; see %s --help", err, cmd.CommandPath())
	}
	return use(storeBackups{url, archive.New(objects.Retrying(store), p.now), p.key})
}

// resolve returns the URL of the store, and how to reach it. With a broker's file, it ignores the variables of AWS as the
// broker does, so that the keys of one store never go to the endpoint of another.
func (p *backupPlace) resolve() (url string, access objects.Access, err error) {
	if p.file == "" {
		p.key = wire.NewSecret(strings.TrimSpace(os.Getenv(backupKeyVariable)))
		access = objects.Access{
			Endpoint:    cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")),
			Region:      cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
			Credentials: "static", AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"),
			SecretAccessKey: wire.NewSecret(os.Getenv("AWS_SECRET_ACCESS_KEY")), SessionToken: wire.NewSecret(os.Getenv("AWS_SESSION_TOKEN")),
		}
	} else {
		cfg, err := config.Load(config.Sources{Environ: os.Environ(), File: p.file})
		if err != nil {
			return "", access, err
		}
		p.key = cfg.BackupKey()
		if url, access = cfg.BackupPlace(); url == "" && p.url == "" {
			return "", access, usagef("%s has no backup.url; give --url", p.file)
		}
	}
	access.Endpoint, access.Region = cmp.Or(p.endpoint, access.Endpoint), cmp.Or(p.region, access.Region)
	access.Addressing = cmp.Or(p.addressing, access.Addressing)
	if p.instance {
		access = objects.Access{Endpoint: access.Endpoint, Region: access.Region, Addressing: access.Addressing, Credentials: "instance"}
	}
	if url, err = objects.ParseURL(cmp.Or(p.url, url)); err != nil {
		return "", access, usagef("--url: %w", err)
	}
	return url, access, nil
}

// noteUntriedKey warns if a verification says nothing about the operator's copy of backup.key.
func (p *backupPlace) noteUntriedKey(ctx context.Context) {
	switch {
	case p.withoutCluster() && p.key.Reveal() == "":
		note(ctx, "the users are encrypted, and no backup.key was tried: give it in --broker-config or %s", backupKeyVariable)
	case !p.withoutCluster() && os.Getenv(backupKeyVariable) != "":
		note(ctx, "%s was not tried, since the cluster uses its own backup.key: add --url to try it", backupKeyVariable)
	}
}

// explain adds a hint to an error. It accepts nil.
func (p *backupPlace) explain(err error) error {
	if p.withoutCluster() { // a time-out is not the fault of a cluster
		return err
	}
	return explain(err, "")
}
