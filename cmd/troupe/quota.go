package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

func newQuota() *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "quota",
		Short: "Limit what clients use",
		Long: `Quota has the commands for the limits of clients. Each broker applies these limits separately:

  producer_byte_rate        bytes per second that a client produces
  consumer_byte_rate        bytes per second that a client consumes
  request_percentage        time for the requests of a client, in percent of one core
  controller_mutation_rate  partitions per second that a client creates or deletes
  connection_creation_rate  connections per second from an IP address

A broker slows down a client that exceeds a limit. Only the most specific limit applies to a client: that of its user
and client id together, otherwise that of its user, otherwise that of its client id.`,
		Example: `  troupe quota set producer_byte_rate=10MB --user alice
  troupe quota set request_percentage=50 --client-id '*'
  troupe quota list`,
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(newQuotaSet(&bootstrap), newQuotaList(&bootstrap), newQuotaRemove(&bootstrap))
	return cmd
}

var quotaKeys = []string{
	string(wire.ProducerByteRate), string(wire.ConsumerByteRate), string(wire.RequestPercentage), string(wire.ControllerMutationRate),
	string(wire.ConnectionCreationRate),
}

// entityFlags are the flags that say to which clients a limit applies. If a flag was not given, its field is empty.
type entityFlags struct{ user, clientID, ip string }

func (f *entityFlags) add(cmd *cobra.Command, bootstrap *string) {
	set := cmd.Flags()
	set.StringVar(&f.user, "user", "", "`name` of a user, or '*' for each user without a limit of its own")
	set.StringVar(&f.clientID, "client-id", "", "client `id`, or '*' for each client id without a limit of its own")
	set.StringVar(&f.ip, "ip", "", "IP `address`, or '*' for each address without a limit of its own")
	completeFlagWith(cmd, "user", ofFlag(completeUsers(bootstrap, anyNumber)))
}

// entity returns the clients that the flags name. The result is empty if no flag was given.
func (f *entityFlags) entity() (entity wire.QuotaEntity, err error) {
	if f.ip != "" && f.user+f.clientID != "" {
		return nil, usagef("--ip cannot be combined with --user or --client-id")
	}
	entity, err = wire.ParseQuotaEntity(f.clientID, f.user, f.ip)
	return entity, asUsage(err)
}

// required is like entity, but returns an error if no flag was given.
func (f *entityFlags) required() (wire.QuotaEntity, error) {
	entity, err := f.entity()
	if err == nil && len(entity) == 0 {
		err = usagef("name the clients with --user, --client-id or --ip")
	}
	return entity, err
}

func newQuotaSet(bootstrap *string) *cobra.Command {
	var selected entityFlags
	cmd := &cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Set limits of a user, a client id or an IP address",
		Long: `Set sets limits of a user, of a client id, of a client id of one user, or of an IP address. Other limits remain. All
connections with the same user or client id share a limit. See "troupe quota --help" for the keys.`,
		Example: `  troupe quota set producer_byte_rate=10MB consumer_byte_rate=20MB --user alice
  troupe quota set request_percentage=50 --user '*'
  troupe quota set connection_creation_rate=20 --ip 10.0.0.5`,
		Args: oneOrMore("KEY=VALUE"),
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
			var keys []string
			for _, key := range quotaKeys {
				keys = append(keys, key+"=")
			}
			return keys, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}
	selected.add(cmd, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		entity, err := selected.required()
		if err != nil {
			return err
		}
		change := client.QuotaChange{Entity: entity}
		for _, arg := range args {
			value, err := parseQuota(arg)
			if err != nil {
				return err
			}
			change.Set = append(change.Set, value)
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			if err := c.AlterQuotas(ctx, change); err != nil {
				return explain(err, "")
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "changed the limits of %s\n", printable(entity.String()))
			return err
		})
	}
	return cmd
}

// parseQuotaKey parses the name of a limit. The name may have capital letters, and hyphens instead of underscores.
func parseQuotaKey(text string) (wire.QuotaKey, error) {
	name := strings.ToLower(strings.ReplaceAll(text, "-", "_"))
	if slices.Contains(quotaKeys, name) {
		return wire.QuotaKey(name), nil
	}
	if near := nearWord(quotaKeys, name); near != "" {
		return "", usagef("there is no limit %s; did you mean %s?", text, near)
	}
	return "", usagef("there is no limit %s; the limits are %s", text, strings.Join(quotaKeys, ", "))
}

// parseQuota parses KEY=VALUE. A byte rate may have a unit, as in 10MB.
func parseQuota(text string) (wire.QuotaValue, error) {
	name, number, found := strings.Cut(text, "=")
	key, err := parseQuotaKey(name)
	switch {
	case err != nil:
		return wire.QuotaValue{}, err
	case !found:
		return wire.QuotaValue{}, usagef("%s: write %s=VALUE", text, key)
	}
	value := wire.QuotaValue{Key: key}
	if key == wire.ProducerByteRate || key == wire.ConsumerByteRate {
		var bytes int64
		if bytes, err = amount.Bytes(strings.TrimSuffix(number, "/s")); err != nil {
			return wire.QuotaValue{}, usagef("%s: %w", text, err)
		}
		value.Value = float64(bytes)
	} else if value.Value, err = strconv.ParseFloat(strings.TrimSuffix(number, "%"), 64); err != nil {
		return wire.QuotaValue{}, usagef("%s: write a number", text)
	}
	return value, nil
}

// quotaJSON is an entry of quota list --json. The name * stands for each user, client id or address without a limit of its own.
type quotaJSON struct {
	User     *string            `json:"user"` // null if the limits do not depend on the user
	ClientID *string            `json:"client_id"`
	IP       *string            `json:"ip"`
	Limits   map[string]float64 `json:"limits"`
}

func newQuotaList(bootstrap *string) *cobra.Command {
	var (
		asJSON   bool
		selected entityFlags
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the limits of clients",
		Long: `List shows all limits. With --user, --client-id or --ip, it shows only the limits of this name. A star instead of a
name stands for each user, client id or address without a limit of its own.`,
		Example: "  troupe quota list\n  troupe quota list --user alice\n  troupe quota list --json",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	selected.add(cmd, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		entity, err := selected.entity()
		if err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			entries, err := c.DescribeQuotas(ctx, filterOf(entity))
			if err != nil {
				return explain(err, "")
			}
			if asJSON {
				shown := []quotaJSON{}
				for i := range entries {
					shown = append(shown, newQuotaJSON(&entries[i]))
				}
				return writeJSON(cmd.OutOrStdout(), shown)
			}
			var rows [][]string
			for _, entry := range entries {
				for _, v := range entry.Values {
					rows = append(rows, []string{entry.Entity.String(), string(v.Key), strconv.FormatFloat(v.Value, 'f', -1, 64)})
				}
			}
			return writeTable(cmd.OutOrStdout(), []string{"CLIENTS", "LIMIT", "VALUE"}, rows)
		})
	}
	return cmd
}

// filterOf returns a filter for the limits of an entity and of more specific ones: for a user, also the limits of this user
// together with a client id.
func filterOf(entity wire.QuotaEntity) (filter client.QuotaFilter) {
	for _, part := range entity {
		match := wire.QuotaMatchExact
		if part.Default {
			match = wire.QuotaMatchDefault
		}
		filter.Parts = append(filter.Parts, wire.QuotaFilterPart{Type: part.Type, Match: match, Name: part.Name})
	}
	return filter
}

func newQuotaJSON(entry *client.QuotaEntry) quotaJSON {
	shown := quotaJSON{Limits: make(map[string]float64)}
	for _, part := range entry.Entity {
		name := part.String()
		switch part.Type {
		case wire.QuotaUser:
			shown.User = &name
		case wire.QuotaClientID:
			shown.ClientID = &name
		case wire.QuotaIP:
			shown.IP = &name
		}
	}
	for _, v := range entry.Values {
		shown.Limits[string(v.Key)] = v.Value
	}
	return shown
}

func newQuotaRemove(bootstrap *string) *cobra.Command {
	var selected entityFlags
	cmd := &cobra.Command{
		Use:   "remove [KEY...]",
		Short: "Remove limits of a user, a client id or an IP address",
		Long: `Remove removes limits that were set for exactly this user, client id or IP address. Without a key it removes all of
them. A less specific limit may then apply.`,
		Example: `  troupe quota remove --user alice
  troupe quota remove producer_byte_rate --user alice --client-id billing`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.FixedCompletions(quotaKeys, cobra.ShellCompDirectiveNoFileComp),
	}
	selected.add(cmd, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		entity, err := selected.required()
		if err != nil {
			return err
		}
		var keys []wire.QuotaKey
		for _, arg := range args {
			key, err := parseQuotaKey(arg)
			if err != nil {
				return err
			}
			keys = append(keys, key)
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			filter := filterOf(entity)
			filter.Strict = true
			entries, err := c.DescribeQuotas(ctx, filter)
			if err != nil {
				return explain(err, "")
			}
			var set []wire.QuotaKey
			for _, entry := range entries {
				for _, v := range entry.Values {
					set = append(set, v.Key)
				}
			}
			missing := slices.IndexFunc(keys, func(key wire.QuotaKey) bool { return !slices.Contains(set, key) })
			switch {
			case missing >= 0:
				return fmt.Errorf("%s has no %s of its own; see \"troupe quota list\"", entity, keys[missing])
			case len(set) == 0:
				return fmt.Errorf("%s has no limits of its own; see \"troupe quota list\"", entity)
			case len(keys) == 0:
				keys = set
			}
			if err := c.AlterQuotas(ctx, client.QuotaChange{Entity: entity, Remove: keys}); err != nil {
				return explain(err, "")
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "removed %s of %s\n", plural(int64(len(keys)), "limit"), printable(entity.String()))
			return err
		})
	}
	return cmd
}
