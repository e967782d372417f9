package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newClusterConfig(std streams, bootstrap *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show and change the settings of brokers, topics and groups",
		Long: `Config has the commands for settings. They apply to all brokers, or to what a flag names: --topic, --group or
--broker. With --log-levels, they apply to the log levels of the brokers.

A setting can have a value in several places, which are called origins. The first of these values is in force:
  topic, group   set for one topic or group
  broker         set for one broker while it runs
  all brokers    set for all brokers while they run
  start          a flag, a variable or the configuration file with which the broker was started
  default        set by nobody

The origin "topic default" marks a default of one topic that differs from the value of the brokers. If the topic has
kept it from a backup or from the source of its mirror, only a value for that topic overrides it. A value for all
brokers also overrides the min.insync.replicas=2 of a topic with three replicas.

The effect says when a change applies: at once, or after a restart of the broker with a changed configuration file.
The effect is "fixed" if a setting cannot change after the topic was created, and "none" if Troupe ignores a setting
of Kafka.`,
		Example: `  troupe cluster config list
  troupe cluster config set log.retention.ms=2d
  troupe cluster config set retention.ms=7d --topic orders`,
	}
	cmd.AddCommand(
		newConfigList(bootstrap), newConfigDescribe(bootstrap), newConfigSet(std, bootstrap), newConfigRemove(std, bootstrap),
	)
	return cmd
}

// configTarget is the topic, group or broker whose settings a cluster config command shows or changes. Without a name, it stands for all
// brokers.
type configTarget struct {
	topic, group, broker string
	logLevels            bool
}

func (t *configTarget) add(cmd *cobra.Command, bootstrap *string) {
	set := cmd.Flags()
	set.StringVar(&t.topic, "topic", "", "`name` of a topic")
	set.StringVar(&t.group, "group", "", "`name` of a group")
	set.StringVar(&t.broker, "broker", "", "`id` of a broker")
	set.BoolVar(&t.logLevels, "log-levels", false, "the log levels of the brokers, by module")
	completeFlagWith(cmd, "topic", ofFlag(completeTopics(bootstrap, anyNumber)))
	completeFlagWith(cmd, "group", ofFlag(completeAllGroups(bootstrap)))
	completeFlagWith(cmd, "broker", ofFlag(completeNames(bootstrap, anyNumber, onlineBrokers)))
}

func (t *configTarget) check() error {
	named := 0
	for _, name := range []string{t.topic, t.group, t.broker} {
		if name != "" {
			named++
		}
	}
	switch {
	case named > 1:
		return usagef("give only one of --topic, --group and --broker")
	case t.logLevels && t.topic+t.group != "":
		return usagef("only brokers have log levels: leave out --topic and --group")
	}
	return nil
}

// String returns the target for messages, as in "topic orders".
func (t *configTarget) String() string {
	switch {
	case t.topic != "":
		return "topic " + t.topic
	case t.group != "":
		return "group " + t.group
	case t.broker != "":
		return "broker " + t.broker
	}
	return "all brokers"
}

// flags returns the flags that select the target, each with a space before it.
func (t *configTarget) flags() (flags string) {
	if t.topic+t.group+t.broker != "" {
		flags = " --" + t.String()
	}
	if t.logLevels {
		flags += " --log-levels"
	}
	return flags
}

// source returns the origin of a value that is set for the target. For a topic, it is SourceDynamicTopic.
func (t *configTarget) source() client.ConfigSource {
	switch {
	case t.logLevels:
		return wire.SourceDynamicBrokerLogger
	case t.topic != "":
		return wire.SourceDynamicTopic
	case t.group != "":
		return wire.SourceDynamicGroup
	case t.broker != "":
		return wire.SourceDynamicBroker
	}
	return wire.SourceDynamicDefaultBroker
}

// resourcesToDescribe returns the resources that have the settings of the target: a topic, a group, or one resource for each broker.
func (t *configTarget) resourcesToDescribe(ctx context.Context, c *client.Client) ([]client.ConfigResource, error) {
	switch {
	case t.topic != "":
		return []client.ConfigResource{client.TopicConfigs(t.topic)}, nil
	case t.group != "":
		return []client.ConfigResource{client.GroupConfigs(t.group)}, nil
	}
	ids := []string{t.broker}
	if t.broker == "" {
		var err error
		if ids, err = onlineBrokers(ctx, c); err != nil {
			return nil, err
		}
	}
	var resources []client.ConfigResource
	for _, id := range ids {
		if t.logLevels {
			resources = append(resources, client.LogLevels(id))
		} else {
			resources = append(resources, client.BrokerConfigs(id))
		}
	}
	return resources, nil
}

// resourcesToChange returns the resources that a change of the target applies to.
func (t *configTarget) resourcesToChange(ctx context.Context, c *client.Client) ([]client.ConfigResource, error) {
	if t.topic+t.group+t.broker == "" && !t.logLevels {
		return []client.ConfigResource{client.BrokerConfigs("")}, nil
	}
	return t.resourcesToDescribe(ctx, c)
}

// onlineBrokers returns the ids of the brokers that are not fenced. It prints a note about each fenced broker.
func onlineBrokers(ctx context.Context, c *client.Client) (ids []string, err error) {
	cluster, err := c.DescribeCluster(ctx)
	for i := range cluster.Brokers {
		b := &cluster.Brokers[i]
		if b.Fenced {
			note(ctx, "broker %d is %s, so its settings are missing here", b.ID, b.Standing)
			continue
		}
		ids = append(ids, strconv.Itoa(int(b.ID)))
	}
	return ids, err
}

// settings returns the settings of the target, sorted by key. If one of several brokers does not answer, settings prints a note.
func (t *configTarget) settings(ctx context.Context, c *client.Client) ([]settingJSON, error) {
	resources, err := t.resourcesToDescribe(ctx, c)
	if err != nil {
		return nil, err
	}
	answers, err := c.DescribeManyConfigs(ctx, resources...)
	if err != nil {
		return nil, err
	}
	var brokers []brokerSettings
	var failed []error
	for i, answer := range answers {
		if answer.Err != nil {
			failed = append(failed, fmt.Errorf("describe the settings of %s: %w", nameOf(resources[i]), answer.Err))
			continue
		}
		id, _ := strconv.ParseInt(resources[i].Name, 10, 32) // 0 for a topic or group, whose entries have no brokers
		one := brokerSettings{broker: int32(id)}
		for j := range answer.Entries {
			one.settings = append(one.settings, newSetting(&answer.Entries[j], resources[i].Type))
		}
		brokers = append(brokers, one)
	}
	if len(brokers) == 0 {
		return nil, errors.Join(failed...)
	}
	for _, err := range failed {
		note(ctx, "%v", err)
	}
	if t.topic+t.group != "" {
		return brokers[0].settings, nil
	}
	return mergeBrokers(brokers), nil
}

// nameOf returns the type and name of a resource for messages, as in "topic orders".
func nameOf(resource client.ConfigResource) string {
	switch resource.Type {
	case wire.ConfigTopic:
		return "topic " + resource.Name
	case wire.ConfigGroup:
		return "group " + resource.Name
	default:
		return "broker " + resource.Name
	}
}

// selected asks the brokers for the settings with the given keys, or for all settings if there are no keys. A key can end
// with a star, as in log.*. A key that selects nothing is an error.
func (t *configTarget) selected(ctx context.Context, bootstrap string, keys []string) (selected []settingJSON, err error) {
	if err := t.check(); err != nil {
		return nil, err
	}
	var settings []settingJSON
	err = withClient(ctx, bootstrap, func(ctx context.Context, c *client.Client) (err error) {
		settings, err = t.settings(ctx, c)
		return explain(err, t.hint(err))
	})
	if err != nil || len(keys) == 0 {
		return settings, err
	}
	var names []string
	for _, s := range settings {
		names = append(names, s.Key)
	}
	for _, key := range keys {
		prefix, isPrefix := strings.CutSuffix(key, "*")
		before := len(selected)
		for _, s := range settings {
			if s.Key == key || isPrefix && strings.HasPrefix(s.Key, prefix) {
				selected = append(selected, s)
			}
		}
		if len(selected) > before {
			continue
		}
		if near := nearWord(names, key); near != "" {
			return nil, fmt.Errorf("there is no setting %s here; did you mean %s?", key, near)
		}
		if t.logLevels {
			return nil, fmt.Errorf("there is no logger %s; \"troupe cluster config list%s\" shows the loggers", key, t.flags())
		}
		return nil, fmt.Errorf("there is no setting %s here; \"troupe cluster config list --all\" shows the settings of brokers; "+
			"add --topic or --group to see those of a topic or a group", key)
	}
	return selected, nil
}

// completeSettings sets up the shell completion of a command's arguments. It offers the key of each setting for which wanted returns
// true, followed by the suffix.
func (t *configTarget) completeSettings(cmd *cobra.Command, bootstrap *string, suffix string, wanted func(*settingJSON) bool) {
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		keys, directive := completions(cmd, *bootstrap, typed, func(ctx context.Context, c *client.Client) (keys []string, err error) {
			settings, err := t.settings(ctx, c)
			for i := range settings {
				if key := settings[i].Key + suffix; wanted(&settings[i]) && !slices.Contains(args, key) {
					keys = append(keys, key)
				}
			}
			return slices.Compact(keys), err
		})
		if suffix != "" {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		return keys, directive
	}
}

func newConfigList(bootstrap *string) *cobra.Command {
	var (
		asJSON, all bool
		target      configTarget
	)
	cmd := &cobra.Command{
		Use:   "list [KEY...]",
		Short: "List settings with default, origin and effect",
		Long: `List shows the settings that differ from their defaults, or only the named ones. A star at the end of a key stands for
any text. If brokers have different values, each value has a line with its brokers. For a topic, list also shows its
defaults that differ from the values of the brokers. "troupe cluster config --help" explains the origins and effects.`,
		Example: `  troupe cluster config list
  troupe cluster config list 'log.retention.*' --broker 2
  troupe cluster config list --all --topic orders --json`,
		Args: cobra.ArbitraryArgs,
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&all, "all", false, "also list settings that nobody has changed")
	target.add(cmd, bootstrap)
	target.completeSettings(cmd, bootstrap, "", func(*settingJSON) bool { return true })
	cmd.RunE = func(cmd *cobra.Command, keys []string) error {
		settings, err := target.selected(cmd.Context(), *bootstrap, keys)
		if err != nil {
			return err
		}
		if len(keys) == 0 && !all && !target.logLevels {
			settings = slices.DeleteFunc(settings, func(s settingJSON) bool { return !s.isChanged() })
		}
		if asJSON {
			return writeJSON(cmd.OutOrStdout(), append([]settingJSON{}, settings...))
		}
		return printSettings(cmd.OutOrStdout(), settings)
	}
	return cmd
}

// hint returns the next step after an error about the target.
func (t *configTarget) hint(err error) string {
	switch {
	case t.topic != "":
		return hintFor(err, t.topic)
	case t.broker != "":
		return hintForBroker(err)
	}
	return ""
}

func printSettings(out io.Writer, settings []settingJSON) error {
	ofBrokers := slices.ContainsFunc(settings, func(s settingJSON) bool { return len(s.Brokers) > 0 })
	header := []string{"KEY", "VALUE", "DEFAULT", "ORIGIN", "EFFECT"}
	if ofBrokers {
		header = append(header, "BROKERS")
	}
	var rows [][]string
	for _, s := range settings {
		origin := s.Origin
		if s.SetBy != s.Key {
			origin += ", " + s.SetBy
		}
		row := []string{s.Key, showValue(s.Key, s.Value), showValue(s.Key, s.Default), origin, s.Effect}
		if ofBrokers {
			row = append(row, joinIDs(s.Brokers))
		}
		rows = append(rows, row)
	}
	return writeTable(out, header, rows)
}

func newConfigDescribe(bootstrap *string) *cobra.Command {
	var target configTarget
	cmd := &cobra.Command{
		Use:   "describe KEY",
		Short: "Explain a setting, and show each place where it is set",
		Long: `Describe explains a setting, and shows its value in each place where it is set. The first value is in force. If brokers
have different values, describe shows each of them.`,
		Example: "  troupe cluster config describe retention.ms --topic orders\n  troupe cluster config describe num.partitions",
		Args:    exactly("KEY"),
	}
	target.add(cmd, bootstrap)
	target.completeSettings(cmd, bootstrap, "", func(*settingJSON) bool { return true })
	cmd.RunE = func(cmd *cobra.Command, keys []string) error {
		settings, err := target.selected(cmd.Context(), *bootstrap, keys)
		if err != nil {
			return err
		}
		for _, s := range settings {
			if err := printSetting(cmd.OutOrStdout(), &s); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

func printSetting(out io.Writer, s *settingJSON) error {
	facts := [][]string{{"setting", s.Key}, {"meaning", s.Meaning}, {"effect of a change", s.Effect}}
	if len(s.Brokers) > 0 {
		facts = append(facts, []string{"brokers", joinIDs(s.Brokers)})
	}
	var rows [][]string
	for i, v := range s.sources {
		origin := origins[v.Source]
		if isTopicDefault(s.sources[i:]) {
			origin = originTopicDefault
		}
		rows = append(rows, []string{origin, v.Name, showValue(v.Name, v.Value)})
	}
	return writeFacts(out, facts, []string{"ORIGIN", "KEY", "VALUE"}, rows)
}
