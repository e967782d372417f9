package engines

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// traffic is a running program of the same name. See its package for the flags.
type traffic struct {
	sh      *shell
	input   io.WriteCloser
	output  *bufio.Scanner
	expired func() // ends the program, so that a check does not wait for ever
}

// trafficImage builds an image whose entry point is the program traffic, and returns its name.
func (sh *shell) trafficImage() string {
	sh.t.Helper()
	image := sh.name + "-traffic:1"
	sh.run(`tar -C "$PREPARED" -c traffic | docker import --change 'ENTRYPOINT ["/traffic"]' - ` + image)
	sh.atEnd("docker rmi --force " + image)
	return image
}

// startTraffic runs a script that starts the program traffic with its standard input, such as "$PREPARED/traffic",
// "docker run --rm --interactive" or "kubectl run --stdin". It returns once records flow. The program ends with the test.
func (sh *shell) startTraffic(script string) *traffic {
	sh.t.Helper()
	command := sh.command(sh.t.Context(), script)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	if err != nil {
		sh.t.Fatal(err)
	}
	output, err := command.StdoutPipe()
	if err != nil {
		sh.t.Fatal(err)
	}
	command.Cancel = input.Close // a signal would only reach the client of Docker or Kubernetes
	command.WaitDelay = 30 * time.Second
	if err := command.Start(); err != nil {
		sh.t.Fatal(err)
	}
	sh.t.Cleanup(func() { _ = command.Wait() }) // check has reported any failure
	tr := &traffic{sh: sh, input: input, output: bufio.NewScanner(output), expired: func() { _ = output.Close() }}
	tr.check("the start")
	return tr
}

// check ends the test unless further records flow after a step, and the topic has each record once. It returns the longest
// wait for an acknowledgement since the previous check.
func (tr *traffic) check(step string) time.Duration {
	t := tr.sh.t
	t.Helper()
	timer := time.AfterFunc(patience, tr.expired)
	defer timer.Stop()
	_, _ = fmt.Fprintln(tr.input) // if the program has ended, its output has the reason
	if !tr.output.Scan() {
		t.Fatalf("after %s, traffic has not answered", step)
	}
	answer := tr.output.Text()
	_, wait, _ := strings.Cut(answer, "longest wait ")
	longest, err := time.ParseDuration(wait)
	if err != nil {
		t.Fatalf("after %s: %s", step, answer)
	}
	t.Logf("after %s: %s", step, answer)
	return longest
}

// stop ends the program before the end of the test. Records since the last check are not verified.
func (tr *traffic) stop() {
	_ = tr.input.Close()
	tr.output.Scan() // returns at the end of the output
}
