package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// External describes a cluster of any Kafka-compatible brokers that already runs, and the command that injects faults into it.
//
// The command line gets two more arguments, an Action and the number of a broker, such as "kill 2". Brokers are numbered from 1, in the order
// of their broker ids. Exit code 0 means that the action was carried out. With exit code 64, the command says that it does not support the
// action. After any other exit code, the run ends with the last lines of the command's output.
type External struct {
	Command   string
	Bootstrap []string // addresses of brokers for the first connection
	Nodes     int      // number of brokers
}

const (
	exitUnsupported = 64
	// externalWithin limits the time of a command, and the time until a started broker answers. On a busy machine, a JVM needs minutes to start.
	externalWithin = 3 * time.Minute
	answerWithin   = 500 * time.Millisecond
)

// commandError says that the command of an External failed. It ends the run without a verdict.
type commandError struct{ error }

// external is a Target whose faults are injected by a command.
type external struct {
	command string
	cluster *testbed.Cluster
	output  string // path of the output files of the command, without the number of the broker and the extension
}

func newExternal(cfg *Config, cluster *testbed.Cluster) *external {
	return &external{cfg.External.Command, cluster, filepath.Join(cfg.Dir, "external")}
}

// Act implements Target.
func (e *external) Act(ctx context.Context, broker int, action Action) error {
	ctx, cancel := context.WithTimeout(ctx, externalWithin)
	defer cancel()
	line := fmt.Sprintf("%s %s %d", e.command, action, broker+1)
	// The output goes to a file, not to a pipe. The command may start a broker, which would inherit the pipe and keep it open. cmd.Run would
	// then wait for the end of that broker.
	output, err := os.OpenFile(fmt.Sprintf("%s-%d.log", e.output, broker+1), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer output.Close() //nolint:errcheck // the output is only shown to the user
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Stdout, cmd.Stderr = output, output
	err = cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitCode() == exitUnsupported:
		return fmt.Errorf("%s: %w", action, errUnsupported)
	case err != nil:
		said, _ := os.ReadFile(output.Name())
		return &commandError{fmt.Errorf("%s: %w\n%s", line, errors.Join(err, ctx.Err()), lastLines(string(said), 10))}
	case action == ActStart:
		return e.awaitAnswer(ctx, broker)
	}
	return nil
}

func (e *external) awaitAnswer(ctx context.Context, broker int) error {
	for !e.answers(ctx, broker) {
		if err := testbed.Sleep(ctx, observeEvery); err != nil {
			return fmt.Errorf("broker %d does not answer after its start: %w", broker+1, err)
		}
	}
	return nil
}

func (e *external) answers(ctx context.Context, broker int) bool {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	_, err := e.cluster.Members[broker].View(ctx, topic)
	return err == nil
}

// Down implements Target.
func (e *external) Down(ctx context.Context, broker int) bool { return !e.answers(ctx, broker) }

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
