// Package kafkastreams runs a Kafka Streams application that counts words, and compares its word counts with the expected ones. The
// application is the program WordCount in bench/clients/java.
package kafkastreams

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Values of processing.guarantee, a setting of Kafka Streams.
const (
	ExactlyOnce = "exactly_once_v2"
	AtLeastOnce = "at_least_once"
)

// Java runs programs of bench/clients/java.
type Java struct {
	Dir    string    // result of testbed.BuildJava
	Work   string    // directory for temporary files
	Errors io.Writer // gets the standard error of the programs
}

// Command returns a command that runs a Java class. When ctx ends, the program is killed with all processes that it has
// started.
func (j Java) Command(ctx context.Context, class string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "java", append([]string{
		"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		"-Dorg.slf4j.simpleLogger.showDateTime=true", "-Djava.io.tmpdir=" + j.Work,
		"-cp", filepath.Join(j.Dir, "clients-java-1.jar") + ":" + filepath.Join(j.Dir, "lib", "*"), "troupe." + class,
	}, args...)...)
	cmd.Stderr = j.Errors
	testbed.EndWithChildren(cmd)
	return cmd
}

// WordCount is a process that runs instances of the application.
type WordCount struct {
	cmd     *exec.Cmd
	in      io.Writer
	answers *bufio.Scanner
	kill    func()
}

// Application has the arguments of the program WordCount. Name is the application.id.
type Application struct {
	Bootstrap, Name           string
	Lines, Categories, Output string   // topics
	Settings                  []string // of Kafka Streams, as key=value
}

// Start starts a process that runs no instance of the application yet. The process keeps its state in the directory, which
// no other process may use.
func (a Application) Start(ctx context.Context, java Java, directory string) (*WordCount, error) {
	w := &WordCount{cmd: java.Command(ctx, "WordCount", append([]string{a.Bootstrap, a.Name, a.Lines, a.Categories, a.Output, directory}, a.Settings...)...)}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if w.in, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	w.kill = sync.OnceFunc(func() {
		_ = w.cmd.Cancel() // fails only if the process has ended already
		_ = w.cmd.Wait()   // returns an error, because the process was killed
	})
	w.answers = bufio.NewScanner(out)
	w.answers.Buffer(nil, 1<<20)
	return w, w.cmd.Start()
}

// Write writes records with the given keys and values to a topic, and waits until they are acknowledged. "" stands for no key.
func (a Application) Write(ctx context.Context, topic string, records iter.Seq2[string, string]) error {
	// A broker may be killed during the first request. Without AlwaysRetryEOF, the client would take that for missing TLS, and give up.
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(a.Bootstrap, ",")...), kgo.AlwaysRetryEOF())
	if err != nil {
		return err
	}
	defer client.Close()
	var all []*kgo.Record
	for key, value := range records {
		r := &kgo.Record{Topic: topic, Value: []byte(value)}
		if key != "" {
			r.Key = []byte(key)
		}
		all = append(all, r)
	}
	return client.ProduceSync(ctx, all...).FirstErr()
}

// Kill kills the process and all processes that it has started.
func (w *WordCount) Kill() { w.kill() }

// PID returns the id of the process.
func (w *WordCount) PID() int { return w.cmd.Process.Pid }

// Do sends commands, and returns the answer to the last one. WordCount.java describes the commands.
func (w *WordCount) Do(commands ...string) (answer string, err error) {
	for _, command := range commands {
		if _, err := fmt.Fprintln(w.in, command); err != nil {
			return "", err
		}
		if !w.answers.Scan() {
			return "", errors.Join(fmt.Errorf("the application has ended instead of answering %q", command), w.answers.Err())
		}
		answer = w.answers.Text()
	}
	return answer, nil
}
