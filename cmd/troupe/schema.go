package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/schema"
)

// schemaCommands has what the subcommands of troupe schema share.
type schemaCommands struct {
	std       streams
	bootstrap string
	registry  string // a URL, or builtInRegistry
	asJSON    bool
}

func newSchema(std streams) *cobra.Command {
	s := &schemaCommands{std: std}
	cmd := &cobra.Command{
		Use:   "schema",
		Short: "List, register, check and delete schemas",
		Long: `Schema has the commands for a schema registry. A subject is the history of one schema. By default, serializers use the
subjects TOPIC-key and TOPIC-value.

The commands use the registry of the cluster, which a broker enables with schema.registry.listen=HOST:PORT. With
--schema-registry URL, they use any registry with Confluent's API.

` + registryHelp,
		Example: "  troupe schema register orders-value order.avsc\n  troupe schema check orders-value order.avsc\n  troupe schema list",
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &s.bootstrap)
	registryFlag(cmd.PersistentFlags(), &s.registry, builtInRegistry)
	cmd.PersistentFlags().BoolVar(&s.asJSON, "json", false, "write JSON")
	cmd.AddCommand(s.newList(), s.newShow(), s.newRegister(), s.newCheck(), s.newDelete(), s.newTakeOver(), s.newRelease())
	return cmd
}

// withRegistry calls exchange with the registry that the flags name. A URL needs no broker.
func (s *schemaCommands) withRegistry(ctx context.Context, exchange func(context.Context, *schema.Registry) error) error {
	var cluster clusterTransport
	registry, err := openRegistry(ctx, s.registry, &cluster, adminTimeout)
	switch {
	case err != nil:
		return err
	case s.registry == builtInRegistry:
		err = withConnection(ctx, s.bootstrap, func(c *client.Client) error {
			cluster.use(c)
			return exchange(ctx, registry)
		})
	default:
		err = exchange(ctx, registry)
	}
	if schema.IsMissing(err) {
		return fmt.Errorf(`%s; "troupe schema list [SUBJECT] --deleted" shows what exists`, strings.TrimSuffix(err.Error(), "."))
	}
	return err
}

// print writes a result as JSON, or else the lines for people.
func (s *schemaCommands) print(result any, lines ...string) error {
	if s.asJSON {
		return writeJSON(s.std.out, result)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(s.std.out, printable(line)); err != nil {
			return err
		}
	}
	return nil
}

// completeSubject completes the first argument with the subjects of the built-in registry, and further ones with files.
func (s *schemaCommands) completeSubject(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) > 0 || s.registry != builtInRegistry {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return completions(cmd, s.bootstrap, typed, func(ctx context.Context, c *client.Client) (subjects []string, _ error) {
		names, err := schema.BuiltIn(c.SchemaRegistry()).Subjects(ctx, false)
		for _, name := range names {
			subjects = append(subjects, name.Subject)
		}
		return subjects, err
	})
}

// subjectAnd requires a subject, and one argument for each further name.
func subjectAnd(names ...string) cobra.PositionalArgs {
	return cobra.MatchAll(exactly(append([]string{"SUBJECT"}, names...)...), func(_ *cobra.Command, args []string) error {
		if args[0] == "" {
			return errors.New("SUBJECT is empty")
		}
		return nil
	})
}

// versionValue is the value of --version.
type versionValue int

func (v *versionValue) String() string { return strconv.Itoa(int(*v)) }
func (*versionValue) Type() string     { return "version" }

func (v *versionValue) Set(text string) error {
	switch number, err := strconv.ParseInt(text, 10, 32); {
	case text == "latest":
		*v = schema.Latest
	case err != nil || number < 1:
		return errors.New("write latest, or a number from 1 on")
	default:
		*v = versionValue(number)
	}
	return nil
}

func (s *schemaCommands) newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [SUBJECT]",
		Short:   "List the subjects, or the versions of one",
		Long:    "List shows the latest version of each subject that you may see. With a subject, it shows all versions of that subject.",
		Example: "  troupe schema list\n  troupe schema list orders-value --deleted",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return subjectAnd()(cmd, args)
		},
		ValidArgsFunction: s.completeSubject,
	}
	deleted := cmd.Flags().Bool("deleted", false, "include what is soft-deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) (err error) {
			var names []sr.SubjectVersion
			if len(args) == 0 {
				names, err = r.Subjects(ctx, *deleted)
			} else {
				names, err = r.Versions(ctx, args[0], *deleted)
			}
			if err != nil {
				return err
			}
			versions, err := r.Describe(ctx, names, *deleted)
			if err != nil {
				return err
			}
			return s.printVersions(versions)
		})
	}
	return cmd
}

func (s *schemaCommands) printVersions(versions []schema.Version) error {
	if s.asJSON {
		return writeJSON(s.std.out, versions)
	}
	var rows [][]string
	for _, v := range versions {
		state := "live"
		if v.Deleted {
			state = "deleted"
		}
		rows = append(rows, []string{v.Subject, strconv.Itoa(v.Number), strconv.Itoa(v.ID), v.Type, state, orDash(formatReferences(v.References))})
	}
	return writeTable(s.std.out, []string{"SUBJECT", "VERSION", "ID", "TYPE", "STATE", "REFERENCES"}, rows)
}

func (s *schemaCommands) newShow() *cobra.Command {
	var version versionValue
	cmd := &cobra.Command{
		Use:     "show SUBJECT",
		Short:   "Print a schema",
		Long:    "Show writes the latest schema of a subject to stdout, and its version, id and references to stderr.",
		Example: "  troupe schema show orders-value\n  troupe schema show orders-value --version 2 > order.avsc",
		Args:    subjectAnd(),

		ValidArgsFunction: s.completeSubject,
	}
	cmd.Flags().Var(&version, "version", "show the version with this `number`")
	deleted := cmd.Flags().Bool("deleted", false, "also find a soft-deleted version")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) error {
			v, err := r.Version(ctx, args[0], cmp.Or(int(version), schema.Latest), *deleted)
			if err != nil {
				return err
			}
			if s.asJSON {
				return writeJSON(s.std.out, v)
			}
			note(ctx, "version %d of %s: id %d, type %s, references: %s", v.Number, v.Subject, v.ID, v.Type, cmp.Or(formatReferences(v.References), "none"))
			if isTerminal(s.std.out) {
				return s.print(v, v.Lines()...)
			}
			_, err = fmt.Fprintln(s.std.out, strings.Join(v.Lines(), "\n")) // escapes would damage a file
			return err
		})
	}
	return cmd
}

// deletedVersionsJSON is the output of schema delete --json.
type deletedVersionsJSON struct {
	Subject   string `json:"subject"`
	Versions  []int  `json:"versions"`
	Permanent bool   `json:"permanent"`
}

func (s *schemaCommands) newDelete() *cobra.Command {
	var (
		version   versionValue
		confirmed confirmation
	)
	cmd := &cobra.Command{
		Use:   "delete SUBJECT",
		Short: "Delete a subject, or one of its versions",
		Long: `Delete soft-deletes all versions of a subject, or one. Lists and checks then ignore these versions, but consumers can
still read the records with their ids. A version to which another schema refers cannot be deleted.

A second call with --permanent removes soft-deleted versions for good. In a script, that needs --yes.`,
		Example: "  troupe schema delete orders-value --version 3\n  troupe schema delete orders-value --version 3 --permanent",
		Args:    subjectAnd(),

		ValidArgsFunction: s.completeSubject,
	}
	cmd.Flags().Var(&version, "version", "delete only the version with this `number`")
	permanent := cmd.Flags().Bool("permanent", false, "remove what is soft-deleted already")
	confirmationFlags(cmd.Flags(), &confirmed)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		subject, what, how, effect := args[0], "subject "+args[0], "soft-deleted", "stay readable"
		if version == schema.Latest {
			return usagef("--version latest: write the number, since a repeated command would delete another version")
		} else if version != schema.AllVersions {
			what = fmt.Sprintf("version %d of %s", version, subject)
		}
		if *permanent {
			confirmed.always, how, effect = true, "permanently deleted", "may become unreadable"
		}
		if err := confirmed.ask(cmd.Context(), s.std, fmt.Sprintf("The %s will be %s. Its records %s.", what, how, effect)); err != nil {
			return err
		}
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) error {
			numbers, err := r.Delete(ctx, subject, int(version), *permanent)
			if err != nil {
				return err
			}
			return s.print(deletedVersionsJSON{subject, numbers, *permanent}, how+" "+what)
		})
	}
	return cmd
}
