package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// mirrorCreation has the flags of mirror create.
type mirrorCreation struct {
	client.NewMirror

	source, sourceConfig string
	yes, asJSON          bool
}

func newMirrorCreate(std streams, bootstrap *string) *cobra.Command {
	var f mirrorCreation
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Begin to follow another cluster",
		Long: `Create makes this cluster follow a source: Kafka 2.8 or later, or another Troupe. It ends once the topics exist, and
the brokers go on copying. Topics and partitions that the source gets later follow too.

--source-config is the client.properties of Kafka's tools. The command reads the key stores and trust stores that it
names, and sends their content with the password to the brokers, which store them.

In a pattern, * stands for any characters. Without patterns, the mirror has all groups, and all topics whose names do
not begin with two underscores. --dry-run exits with 1 if a permission is missing, or a topic cannot be mirrored.`,
		Example: `  troupe mirror create old --source kafka1:9092
  troupe mirror create old --source-config client.properties --acls --quotas --dry-run
  troupe mirror create shop --source kafka1:9092 --topics 'orders*,payments' --exclude-groups 'console-*'
  troupe mirror create back --source standby1:9092 --reverse    # on the old cluster, after a failover
  troupe mirror create primary --source primary1:9092 --reverse --replace    # after a drill with some topics`,
		Args: exactly("NAME"),

		ValidArgsFunction: cobra.NoFileCompletions,
	}
	set := cmd.Flags()
	set.StringVar(&f.source, "source", "", "`addresses` of the source's brokers (default: bootstrap.servers in the file)")
	set.StringVar(&f.sourceConfig, "source-config", "", "`file` with the client settings for the source: TLS and login")
	set.StringSliceVar(&f.Topics, "topics", nil, "copy only the topics that match these `patterns`")
	set.StringSliceVar(&f.ExcludeTopics, "exclude-topics", nil, "leave out the topics that match these `patterns`")
	set.StringSliceVar(&f.Groups, "groups", nil, "copy only the offsets of the groups that match these `patterns`")
	set.StringSliceVar(&f.ExcludeGroups, "exclude-groups", nil, "leave out the groups that match these `patterns`")
	set.BoolVar(&f.ACLs, "acls", false, "copy the ACLs too")
	set.BoolVar(&f.Quotas, "quotas", false, "copy the quotas too")
	throttleFlag(set, &f.BytesPerSecond, "maximum `bytes` a second that each broker fetches, as in 20MB; 0 for no limit")
	set.BoolVar(&f.Reverse, "reverse", false, "make the topics that both clusters have read-only here, and follow them")
	set.BoolVar(&f.Replace, "replace", false, "replace all flags and the login of an existing mirror")
	set.BoolVar(&f.DryRun, "dry-run", false, "show what would be copied and what is missing, and change nothing")
	yesFlag(set, &f.yes)
	jsonFlag(cmd, &f.asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		f.Name = args[0]
		if err := f.check(cmd); err != nil {
			return err
		}
		if f.Source, f.Login, err = readSource(cmd.Context(), f.source, f.sourceConfig, std.now); err != nil {
			return err
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error { return f.run(cmd.Context(), std, c) })
	}
	return cmd
}

// check refuses empty flags, since an unset variable in a script must not select everything. It also warns of
// MirrorMaker's regular expressions, which would select nothing.
func (f *mirrorCreation) check(cmd *cobra.Command) error {
	for flag, patterns := range map[string][]string{"topics": f.Topics, "groups": f.Groups} {
		if cmd.Flags().Changed(flag) && len(patterns) == 0 {
			return usagef("--%s is empty; see %s --help", flag, cmd.CommandPath())
		}
	}
	for _, patterns := range [][]string{f.Topics, f.ExcludeTopics, f.Groups, f.ExcludeGroups} {
		for i, p := range patterns {
			if patterns[i] = strings.TrimSpace(p); strings.Contains(p, ".*") || strings.ContainsAny(p, `^$|\[(+?`) {
				note(cmd.Context(), "%s is not read as a regular expression: * stands for any characters, and all others for themselves", p)
			}
		}
	}
	return refuseEmpty(cmd, nil, "source", "source-config")
}

func (f *mirrorCreation) run(ctx context.Context, std streams, c *client.Client) error {
	var own client.Config
	if secure(ctx, &own) == nil && own.TLS == nil && (f.Login.Mechanism != "" || f.Login.Certificate != "") {
		note(ctx, "the credentials for the source go to this cluster without encryption; use a listener with TLS, and --%s or --%s",
			flagTLS, flagTLSCA)
	}
	if f.Reverse && !f.DryRun && !f.yes {
		if err := f.confirmReverse(ctx, std, c); err != nil {
			return err
		}
	}
	plan, err := c.CreateMirror(ctx, f.NewMirror)
	if err != nil {
		return explain(err, "")
	}
	if f.asJSON {
		err = writeJSON(std.out, newMirrorPlanJSON(&plan))
	} else {
		err = f.print(std.out, &plan)
	}
	incomplete := len(plan.Missing) > 0 || slices.ContainsFunc(plan.Topics, func(t wire.PlannedTopic) bool { return t.Problem != "" })
	if err == nil && f.DryRun && incomplete {
		return errors.New("the mirror could not copy all that it selects")
	}
	return err
}

// confirmReverse names the local topics that become read-only, and asks.
func (f *mirrorCreation) confirmReverse(ctx context.Context, std streams, c *client.Client) error {
	trial := f.NewMirror
	trial.DryRun = true
	plan, err := c.CreateMirror(ctx, trial)
	if err != nil {
		return explain(err, "")
	}
	var names []string
	for _, t := range plan.Topics {
		if t.Existing && t.Problem == "" {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return confirm(ctx, std, f.yes, fmt.Sprintf("These topics of this cluster become read-only, and follow %s: %s.",
		f.Source[0], strings.Join(names, ", ")))
}

func (f *mirrorCreation) print(w io.Writer, plan *client.MirrorPlan) error {
	var rows, remarks [][]string
	for _, t := range plan.Topics {
		here := "mirrored"
		switch {
		case t.Problem != "":
			remarks = append(remarks, []string{"not mirrored", t.Name + ": " + t.Problem})
			continue
		case t.Existing:
			here = "exists, and becomes read-only"
		}
		rows = append(rows, []string{t.Name, fmt.Sprint(t.Partitions), fmt.Sprint(t.Records), here})
	}
	facts := [][]string{{"source", sourceText(f.Source, plan.ClusterID)}, {"groups", orDash(joinNames(plan.Groups))}}
	outcome := fmt.Sprintf("mirror %s follows %s; \"troupe mirror status %[1]s\" shows its progress", f.Name, plural(int64(len(rows)), "topic"))
	if f.DryRun {
		facts[1][1], outcome = orDash(strings.Join(plan.Groups, ", ")), "dry run: nothing was changed"
	}
	if f.ACLs {
		facts = append(facts, []string{"ACLs", fmt.Sprint(plan.ACLs)})
	}
	if f.Quotas {
		facts = append(facts, []string{"quotas", fmt.Sprint(plan.Quotas)})
	}
	return writeTables(w,
		table{rows: facts},
		table{header: []string{"TOPIC", "PARTITIONS", "RECORDS", "HERE"}, rows: rows},
		table{rows: slices.Concat(labelled("missing permission", plan.Missing...), remarks, labelled("note", plan.Notes...))},
		table{rows: [][]string{{outcome}}})
}
