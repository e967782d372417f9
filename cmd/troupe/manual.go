package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// newManual returns the command with which cmd/release writes the man pages.
func newManual() *cobra.Command {
	return &cobra.Command{
		Use:     "manual DIRECTORY",
		Short:   "Write a man page for each command",
		Long:    "Manual writes a man page for each command to a directory. The packages of Troupe contain these pages.",
		Example: "  troupe manual /usr/local/share/man/man1",
		Hidden:  true,
		Args:    exactly("DIRECTORY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			var err error
			walk(cmd.Root(), func(cmd *cobra.Command) {
				if err == nil && !cmd.Hidden && cmd.Name() != "help" {
					err = os.WriteFile(filepath.Join(args[0], pageName(cmd)+".1"), []byte(manPage(cmd)), 0o644)
				}
			})
			return err
		},
	}
}

// pageName returns the name of a command's man page: troupe-topic-create for "troupe topic create". So "man troupe topic create" finds it.
func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// manPage returns the man page of a command in the language of troff.
func manPage(cmd *cobra.Command) string {
	var page strings.Builder
	fmt.Fprintf(&page, ".TH %q 1 \"\" %q %q\n", strings.ToUpper(pageName(cmd)), "Troupe "+readBuildInfo().Version, "Troupe")
	page.WriteString(".ad l\n.nh\n") // no wide spaces, and no hyphenation, since a hyphen could look like part of a command
	fmt.Fprintf(&page, ".SH NAME\n%s \\- %s\n", troff(pageName(cmd)), troff(cmd.Short))
	usage := cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		usage = cmd.CommandPath() + " COMMAND"
	}
	fmt.Fprintf(&page, ".SH SYNOPSIS\n.B %s\n", troff(usage))
	page.WriteString(".SH DESCRIPTION\n" + troffText(cmd.Long))
	writeFlags(&page, "OPTIONS", cmd.NonInheritedFlags())
	writeFlags(&page, "COMMON OPTIONS", cmd.InheritedFlags())
	if cmd.Example != "" {
		page.WriteString(".SH EXAMPLES\n.nf\n" + troff(cmd.Example) + "\n.fi\n")
	}
	var related []string
	if cmd.HasParent() {
		related = append(related, pageName(cmd.Parent()))
	}
	for _, child := range cmd.Commands() {
		if child.IsAvailableCommand() && child.Name() != "help" {
			related = append(related, pageName(child))
		}
	}
	if len(related) > 0 {
		page.WriteString(".SH SEE ALSO\n.BR " + strings.ReplaceAll(strings.Join(related, " (1),\n.BR "), "-", `\-`) + " (1)\n")
	}
	return page.String()
}

func writeFlags(page *strings.Builder, title string, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	page.WriteString(".SH " + title + "\n")
	flags.VisitAll(func(flag *pflag.Flag) {
		if flag.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(flag)
		name := "--" + flag.Name
		if flag.Shorthand != "" {
			name = "-" + flag.Shorthand + ", " + name
		}
		fmt.Fprintf(page, ".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", troff(name), troff(value), troff(usage))
	})
}

// troffText turns a text into troff. Indented lines keep their line breaks. troff joins all other lines and wraps them to the width of the page.
func troffText(text string) string {
	var out strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "":
			out.WriteString(".PP\n")
		case strings.HasPrefix(line, " "):
			out.WriteString(".nf\n" + troff(line) + "\n.fi\n")
		default:
			out.WriteString(troff(line) + "\n")
		}
	}
	return out.String()
}

var troffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'")

// troff escapes a text, so that troff prints it as it is.
func troff(text string) string {
	return strings.TrimPrefix(troffEscapes.Replace("\n"+text), "\n")
}
