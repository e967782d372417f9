package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire/schema"
)

func (s *schemaCommands) newTakeOver() *cobra.Command {
	var confirmed confirmation
	cmd := &cobra.Command{
		Use:   "take-over",
		Short: "Let the built-in registry continue the topic _schemas of another registry",
		Long: `Take-over makes the built-in registry the only writer of the topic _schemas, which another registry has written or a
mirror has brought. All subjects, versions and ids stay. Stop the other registry first, if it uses this cluster.
While the topic follows a mirror, the registry serves only reads.

If the topic has something that the built-in registry does not support, such as rules, take-over names it and changes
nothing. "troupe schema release" is the way back.`,
		Example: "  troupe schema take-over",
		Args:    exactly(),
	}
	force := cmd.Flags().Bool("force", false, "take the topic over although a part of it is not supported")
	confirmationFlags(cmd.Flags(), &confirmed)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := confirmed.ask(cmd.Context(), s.std, "Other registries will no longer be able to write to _schemas."); err != nil {
			return err
		}
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) error {
			if *force {
				ctx = sr.WithParams(ctx, sr.Force)
			}
			var status catalog.Status
			if err := r.Call(ctx, http.MethodPost, "/troupe/take-over", nil, nil); err != nil {
				return err
			}
			if err := r.Call(ctx, http.MethodGet, "/troupe/status", nil, &status); err != nil {
				return fmt.Errorf("_schemas is taken over, but its state is unknown: %w", err)
			}
			for _, problem := range status.Problems {
				note(ctx, "warning: %s", problem)
			}
			if status.ReadOnly != "" {
				note(ctx, "the take-over is done, but for now %s", status.ReadOnly)
			}
			return s.print(status, fmt.Sprintf("the built-in registry owns _schemas, with %s and %s",
				plural(int64(status.Subjects), "subject"), plural(int64(status.Schemas), "schema")))
		})
	}
	return cmd
}

func (s *schemaCommands) newRelease() *cobra.Command {
	var confirmed confirmation
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Leave the topic _schemas to another registry",
		Long: `Release makes _schemas an ordinary topic, so that another registry can continue it. The built-in registry still serves
reads, but refuses changes until "troupe schema take-over".`,
		Example: "  troupe schema release",
		Args:    exactly(),
	}
	confirmationFlags(cmd.Flags(), &confirmed)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := confirmed.ask(cmd.Context(), s.std, "The built-in registry will refuse new schemas."); err != nil {
			return err
		}
		return s.withRegistry(cmd.Context(), func(ctx context.Context, r *schema.Registry) error {
			if err := r.Call(ctx, http.MethodPost, "/troupe/release", nil, nil); err != nil {
				return err
			}
			return s.print(map[string]bool{"owned": false}, "the built-in registry does not own _schemas, so another registry can write to it")
		})
	}
	return cmd
}
