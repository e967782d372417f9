// Command troupe is the broker and its command line. Most commands have the form troupe NOUN VERB OBJECT:
//
//	main.go                         root command, exit codes, signals
//	broker.go                       troupe broker, which runs cmd/node
//	dev*.go                         troupe dev, which runs cmd/embedded; dev_command.go runs the user's command
//	cluster*.go                     troupe cluster
//	backup*.go                      troupe backup; backup_place.go reaches backups without a cluster
//	mirror*.go                      troupe mirror; mirror_source.go reads the client settings of the source
//	topic*.go                       troupe topic; topic_query.go reads the state of topics
//	reassign_plan.go                the plan of topic reassign
//	produce*.go, line_reader.go     troupe produce
//	consume*.go                     troupe consume
//	schema*.go                      troupe schema; schema_flags.go has the flags of produce and consume for schemas
//	group*.go, share_group*.go      troupe group and troupe share-group; group_kind.go has their common code
//	transaction*.go                 troupe transaction; transaction_waiting.go shows which groups wait for a transaction
//	client.go                       troupe client
//	user*.go, acl*.go, quota.go     troupe user, troupe acl and troupe quota
//	top.go                          troupe top, the live view of a cluster
//	actors.go                       troupe actors, the actors of all brokers
//	explain.go                      troupe explain, the reason why a group is behind or a partition has a problem
//	doctor.go                       troupe doctor; its rules are in cmd/doctor
//	log.go, log_summary.go          troupe log, which reads segment files without a broker
//	chaos.go, version.go            troupe chaos and troupe version
//	completion.go                   troupe completion, and completions for Tab
//	manual.go                       the man pages
//	service_manager.go, hangup.go   messages of the broker to systemd; SIGHUP
//
//	connect.go                      connections to a cluster, and hints for its errors; login.go, TLS and authentication
//	container.go                    the broker in the same container
//	usage.go, flag_values.go        errors in the command line; flags for times and sizes
//	output.go, table.go             JSON and tables
//	progress.go, problems.go        progress line on a terminal; reports of lasting failures
//	waiting.go                      why the whole cluster does not answer
//	confirm.go                      confirmations
//
// Results go to stdout, everything else to stderr. Each error is one line, which also says what to do next. The exit codes are 0 for
// success, 1 for a failure, 2 for a wrong command line, and 3 for a chaos run or a schema check without a verdict. Start reading at run.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	exitDone    = 0
	exitFailed  = 1
	exitUsage   = 2
	exitUnknown = 3
)

func main() {
	os.Exit(run(os.Args[1:], terminal()))
}

// streams has the input, the outputs and the clock of a command, and the processes of its machine. Tests replace them.
type streams struct {
	in  io.Reader
	out io.Writer
	err io.Writer
	now func() time.Time

	processes fs.FS // /proc, or nil
}

// terminal returns the streams of the process.
func terminal() streams {
	return streams{in: os.Stdin, out: os.Stdout, err: os.Stderr, now: time.Now, processes: os.DirFS("/proc")} //nolint:forbidigo // the command line's clock
}

// sameSignal is the time in which repeated signals count as one. timeout(1) sends its signal twice: to the process and to its group.
const sameSignal = 200 * time.Millisecond

// afterSignal works in the background: once a signal has ended ctx, it waits for the duration sameSignal, and then calls
// stop. That call restores the default handling of signals, so the next signal ends the process immediately.
func afterSignal(ctx context.Context, stop func()) {
	context.AfterFunc(ctx, func() { time.AfterFunc(sameSignal, stop) })
}

// run executes one command line and returns its exit code.
func run(args []string, std streams) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	afterSignal(ctx, stop)

	ctx = withNotes(ctx, std.err)

	root := newRoot(std)
	root.SetArgs(args)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		withoutBackticks(root)
	}
	// For an unknown command, --help must report the mistake instead of showing the help of the parent.
	var misused error
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 && cmd.Name() != "help" {
			misused = missingSubcommand(cmd, words)
			return
		}
		help(cmd, args)
	})
	err := cmp.Or(root.ExecuteContext(ctx), misused)
	var command *commandError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &command):
		return endLike(command.state)
	case errors.Is(err, errQuiet), errors.Is(err, syscall.EPIPE): // EPIPE: the program that reads stdout has ended, as head does
		return exitFailed
	}
	for line := range strings.SplitSeq(strings.TrimSpace(plainWords.Replace(err.Error())), "\n") {
		fmt.Fprintf(std.err, "troupe: %s\n", printable(line))
	}
	var usage *usageError
	var code *codeError
	switch {
	case errors.As(err, &usage):
		return exitUsage
	case errors.As(err, &code):
		return code.exit
	}
	return exitFailed
}

// plainWords replaces error texts of package context by plainer ones.
var plainWords = strings.NewReplacer(
	context.DeadlineExceeded.Error(), "no answer in time",
	context.Canceled.Error(), "interrupted",
)

// errQuiet ends a command with exitFailed and without a message, since the output already shows the problem.
var errQuiet = errors.New("failed, as the output says")

// usageError is an error in the command line itself.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// codeError is an error with its own exit code.
type codeError struct {
	exit int
	err  error
}

func (e *codeError) Error() string { return e.err.Error() }
func (e *codeError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error {
	return &usageError{fmt.Errorf(format, args...)}
}

// asUsage turns an error about an argument into a usageError.
func asUsage(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// Groups of commands in the help of troupe.
const (
	groupServe   = "serve"
	groupUse     = "use"
	groupInspect = "inspect"
)

func newRoot(std streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "troupe",
		Short: "A distributed log that Kafka clients can use",
		Long: `Troupe keeps records in partitioned, durable logs and serves them to Kafka clients.
It is one program: the broker, and the tools to use it from a shell.`,
		Example: `  troupe broker                                  # start a broker in ./troupe-data
  troupe topic create access-log --partitions 6
  troupe produce access-log < access.log
  troupe consume access-log --from-beginning`,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	root.SetFlagErrorFunc(flagError)
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) { cmd.SetContext(withLogin(cmd, &std)) }
	root.AddGroup(
		&cobra.Group{ID: groupServe, Title: "Serve:"},
		&cobra.Group{ID: groupUse, Title: "Use:"},
		&cobra.Group{ID: groupInspect, Title: "Inspect:"},
	)
	root.SetHelpCommandGroupID(groupInspect)
	version := newVersion()
	root.AddCommand(
		withHangups(newBroker(os.Environ())), newDev(std), newCluster(std), newBackup(std), newMirror(std),
		newTopic(std), newProduce(std), newConsume(std), newSchema(std),
		newGroup(std), newShareGroup(std), newTransaction(std), newClient(),
		newUser(std), newACL(std), newQuota(),
		newTop(std), newExplain(), newDoctor(std), newActors(), newLog(), newChaos(std),
		newCompletion(), newManual(), version,
	)
	var showVersion bool
	root.Flags().BoolVar(&showVersion, "version", false, "the same as troupe version")
	// Cobra's help would show the usage line "troupe topic", because that command has a RunE function. But the function
	// only reports that the subcommand is missing. So this template omits such lines.
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), "{{if .Runnable}}",
		`{{if and .Runnable (or (not .HasAvailableSubCommands) (index .Annotations "`+runsAlone+`"))}}`, 1))
	root.CompletionOptions.DisableDefaultCmd = true
	root.InitDefaultHelpCmd()
	walk(root, func(cmd *cobra.Command) {
		if cmd.Name() == "help" {
			cmd.Example = "  troupe help topic create"
			cmd.Run, cmd.RunE = nil, runHelp
			return
		}
		if cmd.HasSubCommands() {
			requireSubcommand(cmd)
		}
		if !cmd.HasParent() {
			cmd.RunE = func(cmd *cobra.Command, args []string) error {
				if showVersion && len(args) == 0 {
					return version.RunE(version, nil)
				}
				return missingSubcommand(cmd, args)
			}
		}
		if check := cmd.Args; check != nil {
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if err := check(cmd, args); err != nil {
					return usagef("%w; see %s --help", err, cmd.CommandPath())
				}
				return nil
			}
		}
	})
	return root
}

// runsAlone is the annotation of a command that does something itself, although it has subcommands.
const runsAlone = "runs-alone"

// requireSubcommand lets a command report a missing or unknown subcommand.
func requireSubcommand(cmd *cobra.Command) {
	alone := cmd.RunE
	cmd.Args, cmd.RunE = cobra.ArbitraryArgs, missingSubcommand
	if cmd.Annotations[runsAlone] != "" {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return alone(cmd, args)
			}
			return missingSubcommand(cmd, args)
		}
	}
}

func walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, child := range cmd.Commands() {
		walk(child, visit)
	}
}
