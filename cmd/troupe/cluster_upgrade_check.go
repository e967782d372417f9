package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// upgradeProgress returns how far an upgrade is. The result is empty if the brokers run the first release of Troupe,
// which refuses this request.
func upgradeProgress(ctx context.Context, c *client.Client) (client.Upgrade, error) {
	progress, err := c.FinishUpgrade(ctx, true)
	if wire.Code(err) == wire.InvalidRequest {
		return client.Upgrade{}, nil
	}
	return progress, err
}

// checkSettings adds the objections of this version to a configuration, and to the settings of the running brokers.
func checkSettings(ctx context.Context, c *client.Client, cfg config.Config, u *doctor.Upgrade) {
	var described []client.ConfigEntry // by any broker
	for i := range u.Cluster.Brokers {
		b := &u.Cluster.Brokers[i]
		if !b.Online {
			continue
		}
		entries, err := c.DescribeConfigs(ctx, client.BrokerConfigs(strconv.Itoa(int(b.ID))))
		if err != nil {
			note(ctx, "the settings of broker %d were not checked: %v", b.ID, err)
			continue
		}
		b.Objections, described = node.ForDoctor(config.ObjectToRunning(entries)), entries
	}
	u.Objections = node.ForDoctor(slices.Concat(cfg.Objections, cfg.ObjectToClusterValues(described)))
}

func newClusterUpgrade(bootstrap *string) *cobra.Command {
	var (
		check, asJSON bool
		configFile    string
	)
	cmd := &cobra.Command{
		Use:   "upgrade --check",
		Short: "Say before a rolling upgrade what would go wrong",
		Long: `Upgrade --check says what would go wrong if you restarted the brokers with this version of troupe, one after the other:
versions that do not fit, settings that the new version refuses, and partitions that a restart would interrupt. Run it
with the new version, before you restart the first broker. It changes nothing. The exit code is 1 if something needs
mending before the upgrade.

Some settings stop only a new broker. The check shows them as advice, because the brokers of the cluster still start
with them. Brokers of an older version show only some of these settings, so also give their file with --config. The
variables KAFKA_* and TROUPE_* of this shell count as part of that file; for variables alone, give an empty file.`,
		Example: `  troupe cluster upgrade --check
  troupe cluster upgrade --check --config server.properties`,
		Args: exactly(),
	}
	cmd.Flags().BoolVar(&check, "check", false, "check the cluster, and change nothing")
	cmd.Flags().StringVar(&configFile, "config", "", "also check this configuration `file` of a broker")
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !check {
			return usagef("give --check; to upgrade, restart the brokers with the new version, one after the other, and then run troupe cluster finish-upgrade")
		}
		u := doctor.Upgrade{Newest: node.MetadataVersion, Config: configFile}
		var cfg config.Config
		if configFile != "" {
			cfg, u.Invalid = config.Load(config.Sources{Environ: os.Environ(), File: configFile})
		}
		err := withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) (err error) {
			if u.Cluster, err = readCluster(ctx, c); err != nil {
				return err
			}
			checkSettings(ctx, c, cfg, &u)
			if u.Cluster.NoController != "" {
				note(ctx, "the versions were not checked: the cluster has no controller")
				return nil
			}
			progress, err := upgradeProgress(ctx, c)
			if err != nil {
				return explain(err, "")
			}
			health, err := c.ClusterHealth(ctx)
			if err != nil {
				return explain(err, "")
			}
			u.Cluster.From, u.Cluster.To = progress.From, progress.To
			u.Behind, u.MayLose = len(progress.Behind), health.MayLose
			if len(health.Reasons) > 0 {
				u.Reason = health.Reasons[0]
			}
			return nil
		})
		if err != nil {
			return err
		}
		found := doctor.CheckUpgrade(&u)
		if err := reportFindings(cmd, asJSON, []string{partCluster}, found, nil); err != nil || asJSON {
			return err
		}
		check := "troupe cluster health"
		if u.MayLose > 0 { // otherwise, --wait cannot succeed
			check += " --wait"
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "next: restart each broker with the new version, and run %q after each of them\n", check)
		return err
	}
	return cmd
}
