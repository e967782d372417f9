package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// configChange has the flags of the commands that change settings.
type configChange struct {
	target  configTarget
	confirm confirmation
	dryRun  bool
}

func (f *configChange) add(cmd *cobra.Command, bootstrap *string) {
	f.target.add(cmd, bootstrap)
	confirmationFlags(cmd.Flags(), &f.confirm)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only check the change, and show it")
}

func newConfigSet(std streams, bootstrap *string) *cobra.Command {
	var flags configChange
	cmd := &cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Change settings of all brokers, a broker, a topic or a group",
		Long: `Set changes settings while the brokers run. Times and sizes may have a unit, as in 7d or 1GB. Either all changes apply
or none. A value for all brokers applies to each broker, topic and group that has no value of its own.`,
		Example: `  troupe cluster config set log.retention.ms=2d
  troupe cluster config set retention.ms=7d cleanup.policy=delete --topic orders
  troupe cluster config set log.cleaner.backoff.ms=30s --broker 3 --dry-run
  troupe cluster config set storage=debug --log-levels`,
		Args: oneOrMore("KEY=VALUE"),
	}
	flags.add(cmd, bootstrap)
	flags.target.completeSettings(cmd, bootstrap, "=", func(s *settingJSON) bool { return s.Effect == effectNow })
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var changes []client.ConfigChange
		for i, arg := range args {
			key, value, err := parseSetting(arg, i+1, flags.target.logLevels)
			if err != nil {
				return err
			}
			changes = append(changes, client.Set(key, value))
		}
		return flags.run(cmd, std, *bootstrap, changes)
	}
	return cmd
}

// parseSetting parses KEY=VALUE. Log levels may be in lower case. The error for a text without a key shows only its position,
// because the text may be a password after a space.
func parseSetting(text string, position int, logLevel bool) (key, value string, err error) {
	key, value, found := strings.Cut(text, "=")
	if !found || key == "" {
		return "", "", usagef("argument %d: write KEY=VALUE, as in retention.ms=7d", position)
	}
	if logLevel {
		return key, strings.ToUpper(value), nil
	}
	if value, err = amount.Setting(key, value); err != nil {
		return "", "", usagef("%s: %w", text, err)
	}
	return key, value, nil
}

func newConfigRemove(std streams, bootstrap *string) *cobra.Command {
	var flags configChange
	cmd := &cobra.Command{
		Use:   "remove KEY...",
		Short: "Remove settings, so that a less specific value or the default applies",
		Long: `Remove removes values that were set for all brokers, or for exactly the broker, topic or group that a flag names. Then
the next origin applies. "troupe cluster config describe KEY" shows the values of all origins.`,
		Example: `  troupe cluster config remove log.retention.ms
  troupe cluster config remove retention.ms --topic orders`,
		Args: oneOrMore("KEY"),
	}
	flags.add(cmd, bootstrap)
	flags.target.completeSettings(cmd, bootstrap, "", func(s *settingJSON) bool { return s.isSetIn(flags.target.source()) })
	cmd.RunE = func(cmd *cobra.Command, keys []string) error {
		var changes []client.ConfigChange
		for _, key := range keys {
			changes = append(changes, client.Unset(key))
		}
		return flags.run(cmd, std, *bootstrap, changes)
	}
	return cmd
}

// run validates the changes, asks for confirmation, applies the changes, and writes a line for each of them.
func (f *configChange) run(cmd *cobra.Command, std streams, bootstrap string, changes []client.ConfigChange) error {
	if err := f.target.check(); err != nil {
		return err
	}
	return withClient(cmd.Context(), bootstrap, func(ctx context.Context, c *client.Client) error {
		resources, err := f.target.resourcesToChange(ctx, c)
		if err != nil {
			return explain(err, "")
		}
		for _, resource := range resources {
			if err := c.ValidateConfigs(ctx, resource, changes...); err != nil {
				return explain(err, f.target.hint(err))
			}
		}
		settings, err := f.target.settings(ctx, c)
		if err != nil {
			return explain(err, f.target.hint(err))
		}
		lines, err := f.describe(settings, changes, f.overridesTwoInSync(ctx, c, changes))
		if err != nil {
			return err
		}
		if !f.dryRun {
			if err := f.confirm.ask(ctx, std, strings.Join(lines, "; ")+"."); err != nil {
				return err
			}
			for _, resource := range resources {
				if err := c.AlterConfigs(ctx, resource, changes...); err != nil {
					return explain(err, f.target.hint(err))
				}
			}
		}
		for _, line := range lines {
			if _, err := fmt.Fprintln(cmd.OutOrStdout(), printable(line)); err != nil {
				return err
			}
		}
		return nil
	})
}

// brokersNamed returns the ids of brokers for messages, as in "brokers 1, 2".
func brokersNamed(ids []int32) string {
	if len(ids) == 1 {
		return "broker " + joinIDs(ids)
	}
	return "brokers " + listIDs(ids)
}

// describe returns lines such as "retention.ms of topic orders: 1000 -> 2000". If brokers have different values of a
// key, each value has a line. With twoInSync, so have the topics whose default of min.insync.replicas is 2.
func (f *configChange) describe(settings []settingJSON, changes []client.ConfigChange, twoInSync bool) (lines []string, err error) {
	source := f.target.source()
	for _, change := range changes {
		found := false
		for i := range settings {
			s := &settings[i]
			if s.Key != change.Name || change.Op == wire.OpDelete && !s.isSetIn(source) {
				continue
			}
			found = true
			of := f.target.String()
			if len(s.Brokers) > 0 && f.target.broker == "" {
				of = brokersNamed(s.Brokers)
			}
			before, after := showValue(s.Key, s.Value), showValue(s.Key, s.after(source, change.Value))
			if ofTopics := describeTwoInSync(s, change); twoInSync && ofTopics != "" {
				lines = append(lines, ofTopics)
				if before == after {
					continue // "stays" would suggest that the change has no effect
				}
			}
			line := fmt.Sprintf("%s of %s: %s -> %s", s.Key, of, before, after)
			switch {
			case isSecret(s.Key):
				line = fmt.Sprintf("%s of %s changes", s.Key, of)
			case s.Effect == effectNone:
				line += withoutEffect
			case before == after && change.Op == wire.OpSet && s.sources != nil && precedence(s.sources[0].Source) < precedence(source):
				line = fmt.Sprintf("%s of %s stays %s, which was set for this broker", s.Key, of, before)
			case before == after:
				line = fmt.Sprintf("%s of %s stays %s", s.Key, of, before)
			}
			lines = append(lines, line)
		}
		switch {
		case found:
		case change.Op == wire.OpDelete:
			return nil, fmt.Errorf("%s is not set for %s; \"troupe cluster config list%s\" shows what is set", change.Name, f.target.String(), f.target.flags())
		default:
			lines = append(lines, f.describeUnlisted(change))
		}
	}
	return lines, nil
}

const keyMinISR = "min.insync.replicas"

// overridesTwoInSync reports whether a change sets or removes the value for all brokers that overrides the topics' default of 2.
func (f *configChange) overridesTwoInSync(ctx context.Context, c *client.Client, changes []client.ConfigChange) bool {
	isMinISR := func(change client.ConfigChange) bool { return change.Name == keyMinISR }
	if f.target.source() != wire.SourceDynamicDefaultBroker || !slices.ContainsFunc(changes, isMinISR) {
		return false
	}
	progress, err := upgradeProgress(ctx, c)
	// A user who may not see the version most likely has no unfinished upgrade.
	return err != nil || node.HasTopicDefaults(progress.From)
}

// describeTwoInSync returns what a change for all brokers does to the topics whose default of min.insync.replicas is 2, or "" if
// their value stays. The settings of the brokers do not show that default.
func describeTwoInSync(s *settingJSON, change client.ConfigChange) string {
	before := "2"
	after := "2"
	if s.isSetIn(wire.SourceDynamicDefaultBroker) {
		before = showValue(s.Key, s.Value)
	}
	if change.Op == wire.OpSet {
		after = showValue(s.Key, change.Value)
	}
	if s.Key != keyMinISR || before == after {
		return ""
	}
	return fmt.Sprintf("%s of topics with three replicas and no value of their own: %s -> %s", s.Key, before, after)
}

const withoutEffect = ", without effect in Troupe"

// describeUnlisted returns the line for a key that the brokers do not list, because it has no value yet. Brokers list all their
// keys with an effect, except those for one listener.
func (f *configChange) describeUnlisted(change client.ConfigChange) string {
	if isSecret(change.Name) {
		return fmt.Sprintf("%s of %s changes", change.Name, f.target.String())
	}
	line := fmt.Sprintf("%s of %s: %s", change.Name, f.target.String(), showValue(change.Name, change.Value))
	ofBrokers := f.target.topic+f.target.group == "" && !f.target.logLevels
	if ofBrokers && !strings.HasPrefix(change.Name, "listener.name.") {
		line += withoutEffect
	}
	return line
}

// isSecret reports whether the output must not show the values of a key, which may have the prefix for one listener.
func isSecret(key string) bool {
	parts := []string{"password", "passphrase", "secret", "jaas.config", "keystore.key", "certificate.chain", "truststore.certificates"}
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(key, part) })
}
