package sim

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

var update = flag.Bool("update", false, "write the new traces into the scripts in testdata")

// A script runs commands on a cluster of three brokers without random faults. The indented lines below a command are its trace.
//
//	produce B N                    broker B, which must be the leader, appends N batches of one record with acks=1
//	kill B, start B                kill -9 and start a broker
//	disconnect A-B, connect A-B    break or restore the link between two brokers
//	disconnect B-controller, connect B-controller
//	                               break or restore the connection between a broker and the controller
//	wait D                         let time pass
//	show                           print the state of the partition and all logs
func TestScriptsGiveSameTrace(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("scripts in testdata = %v, %v; want at least one", files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := runScript(t, string(text))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != string(text) {
				t.Errorf("the trace of %s has changed; if that is intended, run the test with -update. New trace:\n%s", file, got)
			}
		})
	}
}

// This pattern matches the lines of a trace that are written into the script.
var shown = regexp.MustCompile(`p0: (leads|follows|proposes|proposal|truncates|resets)|controller: p0|VIOLATION`)

// runScript runs a script and returns it with the new trace.
func runScript(t *testing.T, text string) string {
	var trace, result bytes.Buffer
	w := &World{Stage: play.New(1, 1, &trace, nameWidth)}
	w.profile = withoutFaults(&Profile{MaxLag: 10 * time.Second, Window: 1000, Faults: time.Hour, FaultEvery: time.Hour})
	w.profile.Producers = 0
	w.create()
	w.Until(time.Second)
	trace.Reset()
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "\t") {
			continue
		}
		result.WriteString(line)
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		w.runCommand(t, words, &result)
		for line := range strings.Lines(trace.String()) {
			if shown.MatchString(line) {
				fmt.Fprintf(&result, "\t%s\n", strings.Join(strings.Fields(line)[1:], " "))
			}
		}
		trace.Reset()
	}
	if violation := w.Outcome().Violation; violation != "" {
		t.Error(violation)
	}
	return result.String()
}

func (w *World) runCommand(t *testing.T, words []string, out *bytes.Buffer) {
	number := func(word string) int {
		n, err := strconv.Atoi(word)
		if err != nil {
			t.Fatalf("command %q: %v", words, err)
		}
		return n
	}
	machine := func() *machine { return w.machines[number(words[1])-1] }
	switch words[0] {
	case "produce":
		p := &producer{w: w, id: -1, acks: wire.AcksLeader, leader: wire.NoBroker}
		for range number(words[2]) {
			machine().process.produce(&request{of: p, b: batch{producer: -1, count: 1}})
		}
	case "kill":
		machine().stop("is killed")
	case "start":
		machine().start(false)
	case "disconnect", "connect":
		a, b, _ := strings.Cut(words[1], "-")
		m, broken := w.machines[number(a)-1], words[0] == "disconnect"
		if b == "controller" {
			m.cutOff = broken
			return
		}
		l := m.links[wire.BrokerID(number(b))]
		if l.blocked = broken; broken {
			l.disconnect()
		}
	case "wait":
		d, err := time.ParseDuration(words[1])
		if err != nil {
			t.Fatal(err)
		}
		w.Until(w.Now() + d)
	case "show":
		w.show(out)
	default:
		t.Fatalf("command %q is unknown", words[0])
	}
}

// show prints the committed state of the partition, and the log of each broker.
func (w *World) show(out *bytes.Buffer) {
	state := w.controller.partition(0)
	fmt.Fprintf(out, "\t%s\n", describePartition(0, &state))
	for _, m := range w.machines {
		c := &m.disks[0].cache
		var epochs []string
		for i, b := range c.batches {
			if i == 0 || c.batches[i-1].epoch != b.epoch {
				epochs = append(epochs, fmt.Sprintf("epoch %d from %d", b.epoch, b.base))
			}
		}
		if len(epochs) == 0 {
			epochs = []string{"empty"}
		}
		fmt.Fprintf(out, "\tbroker %d: [%d, %d), %s", m.id, c.start, c.end, strings.Join(epochs, ", "))
		if m.process != nil && m.process.replicas[0] != nil {
			fmt.Fprintf(out, "; high watermark %d", m.process.replicas[0].watermark)
		}
		fmt.Fprintln(out)
	}
}
