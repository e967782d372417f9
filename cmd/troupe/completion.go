package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newCompletion() *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use:   "completion SHELL",
		Short: "Print a script that completes commands, flags and arguments on Tab",
		Long: `Completion prints a script that lets bash, zsh, fish or powershell complete troupe's commands, flags and
arguments.

The bash script needs the package bash-completion. Without it, each Tab prints an error about
_get_comp_words_by_ref.`,
		Example: `  source <(troupe completion bash)                 # this shell
  troupe completion zsh > "${fpath[1]}/_troupe"    # every zsh from now on`,
		GroupID:   groupInspect,
		ValidArgs: shells,
		Args:      exactly("SHELL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(out, true)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			case "powershell":
				return root.GenPowerShellCompletionWithDesc(out)
			}
			return usagef("there is no completion for %s; write bash, zsh, fish or powershell", args[0])
		},
	}
}

// anyNumber means no limit for the number of arguments.
const anyNumber = -1

// completeTopics completes arguments with topic names, up to the given number of arguments.
func completeTopics(bootstrap *string, arguments int) cobra.CompletionFunc {
	return completeNames(bootstrap, arguments, func(ctx context.Context, c *client.Client) (names []string, err error) {
		topics, err := c.DescribeTopics(ctx)
		for i := range topics {
			if !topics[i].Internal {
				names = append(names, topics[i].Name)
			}
		}
		return names, err
	})
}

// completeGroups completes arguments with the names of consumer groups, up to the given number of arguments.
func completeGroups(bootstrap *string, arguments int) cobra.CompletionFunc {
	return completeGroupsOf(bootstrap, arguments, consumerGroups.list)
}

// completeShareGroups completes arguments with the names of share groups, up to the given number of arguments.
func completeShareGroups(bootstrap *string, arguments int) cobra.CompletionFunc {
	return completeGroupsOf(bootstrap, arguments, shareGroups.list)
}

// completeAllGroups completes the value of a flag with the names of all groups, including share groups.
func completeAllGroups(bootstrap *string) cobra.CompletionFunc {
	return completeGroupsOf(bootstrap, anyNumber, func(ctx context.Context, c *client.Client, _ ...string) ([]client.ListedGroup, error) {
		return c.ListGroups(ctx)
	})
}

// completeGroupsOf completes arguments with the names of the groups that list returns.
func completeGroupsOf(bootstrap *string, arguments int,
	list func(ctx context.Context, c *client.Client, states ...string) ([]client.ListedGroup, error),
) cobra.CompletionFunc {
	return completeNames(bootstrap, arguments, func(ctx context.Context, c *client.Client) (names []string, err error) {
		groups, err := list(ctx, c)
		for _, g := range groups {
			names = append(names, string(g.Group))
		}
		return names, err
	})
}

// completeNames completes arguments with the names that list returns. It leaves out names that are already arguments.
func completeNames(bootstrap *string, arguments int, list func(context.Context, *client.Client) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if arguments != anyNumber && len(args) >= arguments {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		names, directive := completions(cmd, *bootstrap, typed, list)
		return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args, name) }), directive
	}
}

// completions returns the names from list that begin with the typed text. It leaves out names with line breaks or
// control characters, because a shell could not use them as one word. Without a connection to the cluster it returns no names.
func completions(
	cmd *cobra.Command, bootstrap, typed string, list func(context.Context, *client.Client) ([]string, error),
) ([]cobra.Completion, cobra.ShellCompDirective) {
	var found []cobra.Completion
	ctx, cancel := context.WithTimeout(withNotes(withLogin(cmd, nil), io.Discard), completionTimeout)
	defer cancel()
	if flag := cmd.Flag(flagBootstrap); flag != nil { // withLogin may have set it
		bootstrap = flag.Value.String()
	}
	err := withClient(ctx, bootstrap, func(ctx context.Context, c *client.Client) error {
		all, err := list(ctx, c)
		for _, name := range all {
			if strings.HasPrefix(name, typed) && printable(name) == name {
				found = append(found, name)
			}
		}
		return err
	})
	if err != nil && len(found) == 0 {
		return nil, cobra.ShellCompDirectiveError
	}
	slices.Sort(found)
	return found, cobra.ShellCompDirectiveNoFileComp
}

// completeConfigs completes --config with the keys of the named topic's configuration, each followed by an equals sign. If the
// topic does not exist yet, completeConfigs uses the keys of another topic. Keys without a default value may then
// be missing.
func completeConfigs(cmd *cobra.Command, bootstrap *string) {
	completeFlagWith(cmd, "config", func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		keys, directive := completions(cmd, *bootstrap, typed, func(ctx context.Context, c *client.Client) ([]string, error) {
			entries, err := configsOf(ctx, c, args)
			keys := make([]string, len(entries))
			for i := range entries {
				keys[i] = entries[i].Name + "="
			}
			return keys, err
		})
		return keys, directive | cobra.ShellCompDirectiveNoSpace
	})
}

// completeSetConfigs completes --delete-config with the keys that are set for the named topic. Without an existing topic there are none.
func completeSetConfigs(cmd *cobra.Command, bootstrap *string) {
	completeFlagWith(cmd, "delete-config", func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return completions(cmd, *bootstrap, typed, func(ctx context.Context, c *client.Client) (keys []string, err error) {
			if len(args) == 0 {
				return nil, nil
			}
			entries, err := c.DescribeConfigs(ctx, client.TopicConfigs(args[0]))
			for i := range entries {
				if entries[i].Source == wire.SourceDynamicTopic {
					keys = append(keys, entries[i].Name)
				}
			}
			return keys, err
		})
	})
}

// configsOf returns the configurations of the named topic or, if it does not exist, of another topic.
func configsOf(ctx context.Context, c *client.Client, args []string) ([]client.ConfigEntry, error) {
	if len(args) > 0 {
		if entries, err := c.DescribeConfigs(ctx, client.TopicConfigs(args[0])); err == nil {
			return entries, nil
		}
	}
	topics, err := c.DescribeTopics(ctx)
	if err != nil || len(topics) == 0 {
		return nil, err
	}
	return c.DescribeConfigs(ctx, client.TopicConfigs(topics[0].Name))
}

// completionTimeout limits how long Tab may take.
const completionTimeout = 2 * time.Second

// completeFlag completes the value of a flag with fixed words.
func completeFlag(cmd *cobra.Command, flag string, words ...cobra.Completion) {
	completeFlagWith(cmd, flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// completeList completes the last word in a comma-separated list of words.
func completeList(cmd *cobra.Command, flag string, words ...string) {
	completeFlagWith(cmd, flag, func(_ *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		before := typed[:strings.LastIndexByte(typed, ',')+1]
		given := strings.Split(before, ",")
		var lists []cobra.Completion
		for _, word := range words {
			if !slices.Contains(given, word) {
				lists = append(lists, before+word)
			}
		}
		return lists, cobra.ShellCompDirectiveNoFileComp
	})
}

// ofFlag turns a completion for arguments into one for a flag. The new completion also offers names that are already
// arguments, because the flag's value may equal an argument.
func ofFlag(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return complete(cmd, nil, typed)
	}
}

func completeFlagWith(cmd *cobra.Command, flag string, complete cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err) // the flag does not exist: a mistake in the code
	}
}

// withoutBackticks removes the backticks from the texts of flags. In --help, backticks mark the name of a flag's value. But
// completion would print the backticks.
func withoutBackticks(root *cobra.Command) {
	walk(root, func(cmd *cobra.Command) {
		for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
			set.VisitAll(func(flag *pflag.Flag) { flag.Usage = strings.ReplaceAll(flag.Usage, "`", "") })
		}
	})
}
