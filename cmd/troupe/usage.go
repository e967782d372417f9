package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagError explains an invalid flag.
func flagError(cmd *cobra.Command, err error) error {
	var (
		invalid *pflag.InvalidValueError
		missing *pflag.ValueRequiredError
		unknown *pflag.NotExistError
	)
	switch {
	case errors.As(err, &invalid):
		return usagef("--%s %s: %s; see %s --help", invalid.GetFlag().Name, invalid.GetValue(), wanted(invalid), cmd.CommandPath())
	case errors.As(err, &missing):
		return usagef("--%s needs a value; see %s --help", missing.GetFlag().Name, cmd.CommandPath())
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		return usagef("there is no flag -%s; see %s --help", unknown.GetSpecifiedName(), cmd.CommandPath())
	case errors.As(err, &unknown):
		name := unknown.GetSpecifiedName()
		if near := nearFlag(cmd, name); near != "" {
			return usagef("there is no flag --%s; did you mean --%s?", name, near)
		}
		return usagef("there is no flag --%s; see %s --help", name, cmd.CommandPath())
	}
	return usagef("%w; see %s --help", err, cmd.CommandPath())
}

// wanted returns the kind of value that a flag accepts.
func wanted(invalid *pflag.InvalidValueError) string {
	switch kind := invalid.GetFlag().Value.Type(); kind {
	case "bool":
		return "write true or false"
	case "int16", "int32", "int64":
		if errors.Is(invalid, strconv.ErrRange) {
			return fmt.Sprintf("the number is too large for %s bits", strings.TrimPrefix(kind, "int"))
		}
		return "write a whole number"
	}
	return invalid.Unwrap().Error()
}

// nearFlag returns the flag with the most similar name, or "" if none is similar.
func nearFlag(cmd *cobra.Command, name string) string {
	var flags []string
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden {
			flags = append(flags, flag.Name)
		}
	})
	return nearWord(flags, name)
}

// nearWord returns the most similar of some words, or "" if none is similar. Cobra can suggest only commands, so nearWord makes a command of
// each word.
func nearWord(words []string, typed string) string {
	all := &cobra.Command{}
	for _, word := range words {
		all.AddCommand(&cobra.Command{Use: word, Run: func(*cobra.Command, []string) {}})
	}
	for _, word := range all.Commands() {
		if strings.HasPrefix(typed, word.Name()) {
			return word.Name()
		}
	}
	for all.SuggestionsMinimumDistance = 1; all.SuggestionsMinimumDistance <= 2; all.SuggestionsMinimumDistance++ {
		if near := all.SuggestionsFor(typed); len(near) > 0 {
			return near[0]
		}
	}
	return ""
}

// missingSubcommand reports a missing or unknown subcommand. If the command line is only "troupe", it shows the help instead.
func missingSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 && !cmd.HasParent() {
		return cmd.Help()
	}
	var verbs []string
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() {
			verbs = append(verbs, child.Name())
		}
	}
	if len(args) == 0 {
		return usagef("%s needs one more word: %s", cmd.CommandPath(), strings.Join(verbs, ", "))
	}
	cmd.SuggestionsMinimumDistance = 1
	near := cmd.SuggestionsFor(args[0])
	if len(near) == 0 && len(args[0]) >= 5 { // a short word that differs in two letters is another word, not a typing error
		cmd.SuggestionsMinimumDistance = 2
		near = cmd.SuggestionsFor(args[0])
	}
	if len(near) > 0 {
		return usagef("there is no %s %s; did you mean %s %s?", cmd.CommandPath(), args[0], cmd.CommandPath(), near[0])
	}
	return usagef("there is no %s %s, only: %s", cmd.CommandPath(), args[0], strings.Join(verbs, ", "))
}

// runHelp runs the command "troupe help COMMAND".
func runHelp(help *cobra.Command, words []string) error {
	cmd, rest, err := help.Root().Find(words)
	switch {
	case err != nil:
		return &usageError{err}
	case len(rest) > 0 && cmd.HasSubCommands():
		return missingSubcommand(cmd, rest)
	case len(rest) > 0:
		return usagef("%q is one argument too many; see %s --help", rest[0], cmd.CommandPath())
	}
	cmd.InitDefaultHelpFlag()
	return cmd.Help()
}

// exactly requires one argument for each name.
func exactly(names ...string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return fmt.Errorf("%s is missing", names[len(args)])
		case len(args) > len(names):
			return fmt.Errorf("%q is one argument too many", args[len(names)])
		}
		return nil
	}
}

// oneOrMore requires at least one argument.
func oneOrMore(name string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fmt.Errorf("%s is missing", name)
		}
		return nil
	}
}
