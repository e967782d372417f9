package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/pflag"
)

// yesFlag adds --yes to a command that asks for confirmation.
func yesFlag(set *pflag.FlagSet, yes *bool) {
	set.BoolVar(yes, "yes", false, "do not ask for confirmation")
}

// confirm asks for confirmation at the terminal, unless the parameter "yes" is true. Without a terminal it returns an
// error that names --yes.
func confirm(ctx context.Context, std streams, yes bool, what string) error {
	if yes {
		return nil
	}
	if err := requireTerminal(std, yes, what); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(std.err, "%s Continue? [y/N] ", printable(what)); err != nil {
		return err
	}
	answer, err := waitForUser(ctx, std, func() (string, error) { return bufio.NewReader(std.in).ReadString('\n') })
	switch {
	case err != nil:
		return err
	case slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))):
		return nil
	}
	return errors.New("nothing was done")
}

// waitForUser returns the line that read reads from the terminal. If ctx or the input ends first, the error is errInterrupted.
func waitForUser(ctx context.Context, std streams, read func() (string, error)) (string, error) {
	answers := make(chan string, 1)
	go func() { // a read of a terminal cannot be interrupted, so the goroutine may remain until the process ends
		defer close(answers)
		if answer, err := read(); err == nil {
			answers <- answer
		}
	}()
	select {
	case answer, answered := <-answers:
		if !answered {
			return "", errInterrupted
		}
		return answer, nil
	case <-ctx.Done():
		_, _ = fmt.Fprintln(std.err) // so that the error starts a new line
		return "", errInterrupted
	}
}

// requireTerminal returns an error if the command needs a confirmation and there is no terminal. Commands that show a long plan call
// requireTerminal before they print the plan.
func requireTerminal(std streams, yes bool, what string) error {
	if yes || isTerminal(std.in) && isTerminal(std.err) {
		return nil
	}
	return usagef("there is no terminal to ask for confirmation: give --yes. %s", what)
}

// confirmation contains the flags of a command that asks for confirmation only at a terminal. Without a terminal, the command
// by default runs without confirmation, because scripts that use the command without --yes must continue to work.
type confirmation struct {
	yes    bool
	always bool // --confirm is set, so scripts need --yes too
}

// confirmationFlags adds --yes and --confirm. TROUPE_CONFIRM=true sets --confirm for every such command.
func confirmationFlags(set *pflag.FlagSet, c *confirmation) {
	yesFlag(set, &c.yes)
	always, _ := strconv.ParseBool(os.Getenv("TROUPE_CONFIRM"))
	set.BoolVar(&c.always, "confirm", always, "require --yes in scripts too (TROUPE_CONFIRM)")
}

// ask asks for confirmation at a terminal. Without a terminal, it returns an error if --confirm is set and --yes is
// missing.
func (c *confirmation) ask(ctx context.Context, std streams, what string) error {
	if !c.always && (!isTerminal(std.in) || !isTerminal(std.err)) {
		return nil
	}
	return confirm(ctx, std, c.yes, what)
}

// askToDelete asks for confirmation before a command deletes something, such as the named topics. The parameter "question"
// is the beginning of the question, for example "Topics with all their records will be".
func (c *confirmation) askToDelete(ctx context.Context, std streams, question string, names []string) error {
	return c.ask(ctx, std, fmt.Sprintf("%s deleted permanently: %s.", question, strings.Join(names, ", ")))
}

// sharedText is a text that one goroutine changes while another one shows it.
type sharedText struct {
	mu   sync.Mutex
	text string
}

func newSharedText(text string) *sharedText { return &sharedText{text: text} }

func (s *sharedText) set(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = text
}

func (s *sharedText) get() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}
