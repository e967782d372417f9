package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/schema"
)

func (s *schemaCommands) newRegister() *cobra.Command {
	var file schemaFileFlags
	cmd := &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Add a schema to a subject",
		Long: `Register adds the schema in a file as the next version of a subject, if it is compatible with the earlier versions.
If the subject has the schema already, nothing changes. In both cases, register writes the version and the id.

` + schemaFileHelp,
		Example: `  troupe schema register orders-value order.avsc
  troupe schema register shop/money.proto shop/money.proto
  troupe schema register payments-value payment.proto --reference shop/money.proto`,
		Args: subjectAnd("FILE"),

		ValidArgsFunction: s.completeSubject,
	}
	file.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		offered, err := file.read(args[1], s.std.in)
		if err != nil {
			return err
		}
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) error {
			if err := pinReferences(ctx, r, offered.References); err != nil {
				return err
			}
			v, err := r.Register(ctx, args[0], offered)
			if err != nil {
				return fmt.Errorf("register %s: %w", args[1], err)
			}
			return s.print(v, fmt.Sprintf("the schema is version %d of %s, and has the id %d", v.Number, v.Subject, v.ID))
		})
	}
	return cmd
}

func (s *schemaCommands) newCheck() *cobra.Command {
	var (
		file    schemaFileFlags
		version versionValue
	)
	cmd := &cobra.Command{
		Use:   "check SUBJECT FILE",
		Short: "Check whether a schema is compatible with a subject",
		Long: `Check compares the schema in a file with the versions of a subject, as register does, but changes nothing. The exit
code is 0 if the schema is compatible, 1 if it is incompatible or invalid, and 3 if the registry gave no verdict.

Every valid schema is compatible with a subject that does not exist yet. With --version, the subject must exist.

` + schemaFileHelp,
		Example: "  troupe schema check orders-value order.avsc\n  git show HEAD:order.avsc | troupe schema check orders-value - --type avro --json",
		Args:    subjectAnd("FILE"),

		ValidArgsFunction: s.completeSubject,
	}
	file.add(cmd)
	cmd.Flags().Var(&version, "version", "compare only with this version: a `number`, or latest")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		offered, err := file.read(args[1], s.std.in)
		if err != nil {
			return err
		}
		var verdict schema.Verdict
		err = s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) (err error) {
			if err = pinReferences(ctx, r, offered.References); err == nil {
				verdict, err = r.Check(ctx, args[0], int(version), offered)
			}
			return err
		})
		if err != nil {
			return &codeError{exitUnknown, fmt.Errorf("the schema was not checked: %w", err)}
		}
		lines := []string{describeVerdict(verdict, args[0])}
		for _, reason := range verdict.Reasons {
			lines = append(lines, "  "+reason)
		}
		if err := s.print(verdict, lines...); err != nil || verdict.Compatible {
			return err
		}
		return errQuiet
	}
	return cmd
}

func describeVerdict(v schema.Verdict, subject string) string {
	switch level := cmp.Or(v.Level, "unknown"); {
	case !v.Valid:
		return "invalid"
	case !v.Compatible:
		return fmt.Sprintf("incompatible with %s (level %s)", subject, level)
	case v.NewSubject:
		return fmt.Sprintf("valid, but not compared: the subject %s does not exist yet", subject)
	case level == "NONE":
		return fmt.Sprintf("valid, but not compared: %s has the level NONE", subject)
	default:
		return fmt.Sprintf("compatible with %s (level %s)", subject, level)
	}
}
