package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/chaos/page"
	"github.com/troupe-mq/troupe/bench/history"
)

// reportFlags has the file for the report of a chaos run, and the command line with which the run began.
type reportFlags struct {
	file  string
	given []string // command and changed flags, as words for a shell. Flags that repeat adds, or that only change the output, are left out
}

func (r *reportFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.file, "report", "", "write the result to this HTML `file`, with charts")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		changed := changedFlags(cmd.Flags(),
			"seed", "faults", "duration", "skip-rounds", "resume", "report", "json", "keep", "history")
		r.given = append([]string{cmd.CommandPath()}, changed...)
		return r.check()
	}
}

// changedFlags returns the flags that the user has set, as words for a shell. It leaves out the flags with the given names.
func changedFlags(set *pflag.FlagSet, except ...string) (words []string) {
	set.Visit(func(flag *pflag.Flag) {
		if slices.Contains(except, flag.Name) {
			return
		}
		value := flag.Value.String()
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		words = append(words, "--"+flag.Name+"="+shellWord(value)) // a boolean flag accepts its value only after an equals sign
	})
	return words
}

// check tests before the run whether the report can be written.
func (r *reportFlags) check() error {
	if r.file == "" {
		return nil
	}
	if info, err := os.Stat(r.file); err == nil && info.IsDir() {
		return &usageError{fmt.Errorf("--report %s is a directory, want a file", r.file)}
	}
	probe, err := os.CreateTemp(filepath.Dir(r.file), ".troupe-report-*")
	if err != nil {
		return fmt.Errorf("the report cannot be written: %w", err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// repeat returns the command line that repeats a run. With --resume, a run is split into parts, which are called sittings.
// The command line then repeats only the current sitting.
func (f *chaosFlags) repeat() string {
	words := slices.Concat(f.cfg.Environment, f.report.given, []string{"--duration", f.cfg.Duration.String(), "--seed", fmt.Sprint(f.cfg.Seed)})
	if f.cfg.Skip > 0 {
		words = append(words, "--skip-rounds", fmt.Sprint(f.cfg.Skip))
	}
	if f.cfg.Every == 0 { // the run is not a benchmark; a benchmark has no flag --faults
		words = append(words, "--faults", strings.Join(f.cfg.Faults, ","))
	}
	return strings.Join(words, " ")
}

// writeReport writes the report, if the user wants one.
func (f *chaosFlags) writeReport(result *chaos.Result, std streams) error {
	return f.report.write(result, page.About{Command: f.repeat(), Program: readBuildInfo().Version, At: result.Ended}, std)
}

func (r *reportFlags) write(result *chaos.Result, about page.About, std streams) error {
	if r.file == "" {
		return nil
	}
	var out bytes.Buffer
	if err := page.Write(&out, result, about); err != nil {
		return fmt.Errorf("make the report: %w", err)
	}
	if err := os.WriteFile(r.file, out.Bytes(), 0o644); err != nil { //nolint:gosec // people send the report to others
		return fmt.Errorf("write the report: %w", err)
	}
	fmt.Fprintf(std.err, "the report is in %s\n", r.file)
	return nil
}

// writeFrom writes the report of a run from the content of its history file.
func (r *reportFlags) writeFrom(report *history.Report, run *history.Run, std streams) error {
	if r.file == "" {
		return nil
	}
	result := chaos.NewResult(report, run)
	return r.write(result, page.About{Command: report.Header.Command, Program: report.Header.Program, At: result.Ended}, std)
}
