package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// program is a program that runs a load with a client library of another language. Its arguments are the address
// of a broker, the topic, the number of partitions, and the size of a value. Each line of its standard input is a
// command. The program answers each command with the line "done":
//
//	produce N   sends N records and waits for their acknowledgements
//	consume N   reads the first N records of the topic with a new consumer
//
// The programs have the same settings as the Go clients.
type program struct {
	name    string
	command []string
}

// buildLibrdkafka compiles the program librdkafka/load.c. Micromamba downloads librdkafka once, into .ci/cache.
func buildLibrdkafka(ctx context.Context, work string) (program, error) {
	root, err := testbed.ModuleDir(ctx)
	if err != nil {
		return program{}, err
	}
	installed, binary := filepath.Join(root, ".ci", "cache", "librdkafka"), filepath.Join(work, "librdkafka")
	if _, err := os.Stat(filepath.Join(installed, "include", "librdkafka")); err != nil {
		if err := runTool(ctx, "micromamba", "create", "--quiet", "--yes", "--prefix", installed, "--channel", "conda-forge", "librdkafka=2"); err != nil {
			return program{}, err
		}
	}
	libraries := filepath.Join(installed, "lib")
	err = runTool(ctx, "cc", "-O2", "-Wall", "-o", binary, filepath.Join(root, "bench", "load", "librdkafka", "load.c"),
		"-I"+filepath.Join(installed, "include"), "-L"+libraries, "-Wl,-rpath,"+libraries, "-Wl,--allow-shlib-undefined", "-lrdkafka")
	return program{librdkafkaName, []string{binary}}, err
}

func runTool(ctx context.Context, name string, args ...string) error {
	if out, err := exec.CommandContext(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", name, err, out)
	}
	return nil
}

// sample measures the CPU time that the program needs to produce and consume records. Before each measurement, the program
// runs the same command once, so that a JVM can compile its code.
func (p program) sample(ctx context.Context, _ client, s *system, w workload) (sample, error) {
	if err := createTopic(ctx, s, w); err != nil {
		return sample{}, err
	}
	running, err := p.start(ctx, s, w)
	if err != nil {
		return sample{}, err
	}
	defer running.kill()
	if err := running.do("produce", w.records/2); err != nil {
		return sample{}, err
	}
	produced, err := running.measure(s, w, "produce", w.records, 1)
	if err != nil {
		return sample{}, err
	}
	if err := running.do("consume", w.records); err != nil {
		return sample{}, err
	}
	consumed, err := running.measure(s, w, "consume", w.records, consumePasses)
	return clientSample(produced, consumed), err
}

// clientSample returns the CPU time of a client per record.
func clientSample(produced, consumed run) sample {
	return sample{map[quantity]float64{
		clientProduceCPU: float64(produced.cost.Client.Nanoseconds()) / float64(max(produced.records, 1)),
		clientConsumeCPU: float64(consumed.cost.Client.Nanoseconds()) / float64(max(consumed.records, 1)),
	}, cmp.Or(produced.cost.Disturbance(), consumed.cost.Disturbance())}
}

// runningProgram is a process of a program.
type runningProgram struct {
	cmd     *exec.Cmd
	in      io.Writer
	answers *bufio.Scanner
	errors  strings.Builder
}

func (p program) start(ctx context.Context, s *system, w workload) (*runningProgram, error) {
	args := append(p.command[1:len(p.command):len(p.command)], s.addresses[0], w.topic, fmt.Sprint(w.partitions), fmt.Sprint(w.valueBytes))
	r := &runningProgram{cmd: exec.CommandContext(ctx, p.command[0], args...)}
	r.cmd.Stderr = &r.errors
	out, err := r.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if r.in, err = r.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	r.answers = bufio.NewScanner(out)
	return r, r.cmd.Start()
}

func (r *runningProgram) kill() {
	_ = r.cmd.Process.Kill() // fails only if the process has ended
	_ = r.cmd.Wait()         // returns an error, because the process was killed
}

func (r *runningProgram) do(command string, records int64) error {
	if _, err := fmt.Fprintln(r.in, command, records); err != nil {
		return err
	}
	if !r.answers.Scan() || r.answers.Text() != "done" {
		err := errors.Join(r.answers.Err(), r.cmd.Wait())
		return fmt.Errorf("the client program did not complete the command %s %d: %w\n%s", command, records, err, &r.errors)
	}
	return nil
}

// measure runs a command the given number of times, and returns the cost. The result has only the CPU time of the client program, and
// not that of the brokers.
func (r *runningProgram) measure(s *system, w workload, command string, records int64, times int) (run, error) {
	cost, err := measureCost([]int{r.cmd.Process.Pid}, s.pids(), func() error {
		for range times {
			if err := r.do(command, records); err != nil {
				return err
			}
		}
		return nil
	})
	cost.Client, cost.Broker = cost.Broker, 0 // the measured process is the client program, and not a broker
	return newRun(records*int64(times), w, cost), err
}
