package main

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// quickGroups sets a short heartbeat interval and session timeout, so that tests need not wait.
var quickGroups = []string{
	"--set", "group.consumer.heartbeat.interval.ms=50",
	"--set", "group.consumer.session.timeout.ms=1000",
}

// consumeProcess is a running process of the command "troupe consume" with the flag --group.
type consumeProcess struct {
	cmd   *exec.Cmd
	out   *bufio.Scanner // its records
	lines chan string    // lines of its stderr
}

func startConsume(t *testing.T, args ...string) *consumeProcess {
	t.Helper()
	c := &consumeProcess{cmd: troupe(t, append([]string{"consume"}, args...)...), lines: make(chan string, 100)}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	errs, err := c.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	c.out = bufio.NewScanner(out)
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(c.lines)
		for lines := bufio.NewScanner(errs); lines.Scan(); {
			c.lines <- lines.Text()
		}
	}()
	t.Cleanup(func() { _ = c.cmd.Process.Kill() })
	return c
}

// says waits for a line on stderr that contains want.
func (c *consumeProcess) says(t *testing.T, want string) {
	t.Helper()
	var before []string
	for line := range c.lines {
		if strings.Contains(line, want) {
			return
		}
		before = append(before, line)
	}
	t.Fatalf("stderr = %q, want %q in a line", before, want)
}

// read returns the next n records.
func (c *consumeProcess) read(t *testing.T, n int) []string {
	t.Helper()
	var got []string
	for len(got) < n && c.out.Scan() {
		got = append(got, c.out.Text())
	}
	if len(got) < n {
		t.Fatalf("records = %d, want %d", len(got), n)
	}
	return got
}

// end interrupts the consumer and waits for its end.
func (c *consumeProcess) end(t *testing.T) {
	t.Helper()
	if err := c.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	for range c.lines { // until the process ends
	}
	_ = c.cmd.Wait() // the exit code is checked below
	if code := c.cmd.ProcessState.ExitCode(); code != exitDone {
		t.Errorf("exit code = %d, want 0", code)
	}
}

// describeG returns the output of the command "troupe group describe g --json".
func describeG(t *testing.T, bootstrap string) groupJSON {
	t.Helper()
	var groups []groupJSON
	if err := json.Unmarshal([]byte(must(t, "", "group", "describe", "g", "--json", bootstrap)), &groups); err != nil || len(groups) != 1 {
		t.Fatalf("group describe --json = %d groups, %v, want 1", len(groups), err)
	}
	return groups[0]
}

func TestConsumersSharePartitionsAndTakeOverFromStoppedConsumers(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), quickGroups...).ready["kafka"]
	must(t, "", "topic", "create", "t", "--partitions=2", bootstrap)
	must(t, "a\nb\n", "produce", "t", "--partition=0", bootstrap)
	one := startConsume(t, "t", "--group=g", "--from-beginning", bootstrap)
	one.says(t, "this member gets t/0-1, now has t/0-1")
	if got := one.read(t, 2); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("records of the first consumer = %q, want a and b", got)
	}
	two := startConsume(t, "t", "--group=g", "--from-beginning", bootstrap)
	one.says(t, "this member hands over t/1, now has t/0")
	two.says(t, "this member gets t/1, now has t/1")
	must(t, "c\n", "produce", "t", "--partition=0", bootstrap)
	must(t, "d\n", "produce", "t", "--partition=1", bootstrap)
	if got := append(one.read(t, 1), two.read(t, 1)...); !slices.Equal(got, []string{"c", "d"}) {
		t.Errorf("records of both consumers = %q, want c and d", got)
	}
	one.end(t)
	two.says(t, "this member gets t/0, now has t/0-1")
	must(t, "e\n", "produce", "t", "--partition=0", bootstrap)
	if got := two.read(t, 1); got[0] != "e" {
		t.Errorf("record of the second consumer = %q, want e", got)
	}
	if err := two.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	three := startConsume(t, "t", "--group=g", "--from-beginning", bootstrap)
	three.says(t, "this member gets t/0-1, now has t/0-1") // after the session timeout of the killed consumer
	must(t, "f\n", "produce", "t", "--partition=0", bootstrap)
	for got := three.read(t, 1); got[0] != "f"; got = three.read(t, 1) {
		if got[0] != "d" && got[0] != "e" {
			t.Errorf("record of the third consumer = %q, want only d and e before f: the killed consumer may not have committed their offsets", got)
		}
	}
	three.end(t)
	for _, p := range describeG(t, bootstrap).Partitions {
		if p.Lag != 0 || p.LagSeconds != 0 || p.Member != "" {
			t.Errorf("partition at the end = %+v, want no lag and no member", p)
		}
	}
}

func TestGroupDescribeShowsLagAndMembers(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), quickGroups...).ready["kafka"]
	must(t, "", "topic", "create", "t", "--partitions=2", bootstrap)
	before := time.Now()
	must(t, "a\nb\nc\n", "produce", "t", "--partition=1", bootstrap)
	after := time.Now()
	must(t, "", "group", "reset", "g", "--topic=t:1", "--to-offset=1", "--yes", bootstrap)
	least := time.Since(after).Seconds()
	group := describeG(t, bootstrap)
	most := time.Since(before).Seconds()
	p := group.Partitions[0]
	if group.State != "Empty" || len(group.Members) != 0 || len(group.Partitions) != 1 || p.CurrentOffset != 1 || p.EndOffset != 3 || p.Lag != 2 {
		t.Errorf("group = %+v, want no members, and a lag of 2 in one partition", group)
	}
	if p.LagSeconds < least || p.LagSeconds > most+1 { // append times have a precision of half a second
		t.Errorf("lag in seconds = %.3f, want between %.3f and %.3f", p.LagSeconds, least, most)
	}
	if got := must(t, "", "group", "reset", "g", "--topic=t:1", "--to-latest", "--yes", bootstrap); got != "GROUP  TOPIC  PARTITION  NEW-OFFSET  OLD-OFFSET  SHIFT\ng      t              1           3           1     +2\n" {
		t.Errorf("group reset =\n%s\nwant offset 3 instead of 1 for partition 1", got)
	}
	member := startConsume(t, "t", "--group=g", "--from-beginning", "--instance=i", bootstrap)
	member.says(t, "gets t/0-1")
	waitForCommitted(t, bootstrap, 0, 3)
	group = describeG(t, bootstrap)
	if len(group.Members) != 1 || group.Protocol != "consumer" || group.Coordinator < 0 || group.Members[0].ClientID != "troupe-consume" || group.Members[0].Instance != "i" {
		t.Fatalf("group = %+v, want one member of the consumer protocol with instance i", group)
	}
	id := group.Members[0].Member
	want := []groupPartitionJSON{{"t", 0, 0, 0, 0, 0, id, 0, false, nil}, {"t", 1, 3, 3, 0, 0, id, 0, false, nil}}
	if !slices.Equal(group.Partitions, want) {
		t.Errorf("partitions = %+v, want %+v", group.Partitions, want)
	}
	table := must(t, "", "group", "describe", "g", bootstrap)
	header := "GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG LAG-SECONDS CONSUMER-ID HOST CLIENT-ID"
	if got := strings.Join(strings.Fields(strings.SplitN(table, "\n", 2)[0]), " "); got != header {
		t.Errorf("columns = %s, want %s", got, header)
	}
	if !strings.Contains(table, id+"  /127.0.0.1  troupe-consume") {
		t.Errorf("group describe =\n%s\nwant a row with the member", table)
	}
	if members := must(t, "", "group", "describe", "g", "--members", bootstrap); !strings.Contains(members, "t:0,1") {
		t.Errorf("group describe --members =\n%s\nwant t:0,1", members)
	}
	if state := must(t, "", "group", "describe", "g", "--state", bootstrap); !strings.Contains(state, "Stable") || !strings.Contains(state, strings.TrimPrefix(bootstrap, "--bootstrap=")) {
		t.Errorf("group describe --state =\n%s\nwant Stable and the coordinator's address", state)
	}
	if list := must(t, "", "group", "list", "--state", "stable", bootstrap); !strings.Contains(list, "g      consumer  Stable") {
		t.Errorf("group list =\n%s\nwant g as Stable", list)
	}
	var history []rebalanceJSON
	if err := json.Unmarshal([]byte(must(t, "", "group", "history", "g", "--json", bootstrap)), &history); err != nil || len(history) == 0 || history[0].Trigger != "member-joined" {
		t.Errorf("group history = %+v, %v, want a rebalance for a member that joined", history, err)
	}
	member.end(t)
}

func TestGroupDescribeKeepsJSONFields(t *testing.T) {
	described, err := json.MarshalIndent(groupJSON{
		Group: "g", State: "Stable", Protocol: "consumer", Assignor: "uniform", Epoch: 3, Coordinator: 1,
		Members:    []groupMemberJSON{{Member: "m", Topics: []string{"t"}, Assigned: []topicPartitionJSON{{"t", []int32{0}}}, Target: []topicPartitionJSON{}}},
		Partitions: []groupPartitionJSON{{"t", 0, 5, 7, 2, 1.5, "m", 1, false, nil}},
	}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(filepath.Join("testdata", "group_describe.json"))
	if err != nil || string(described)+"\n" != string(want) {
		t.Errorf("group describe --json: %v\n%s\nwant\n%s", err, described, want)
	}
}

func TestResetNeedsGroupWithoutMembers(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), quickGroups...).ready["kafka"]
	must(t, "", "topic", "create", "t", "--partitions=2", bootstrap)
	must(t, strings.Repeat("x\n", 10), "produce", "t", "--partition=0", bootstrap)
	member := startConsume(t, "t", "--group=g", "--from-beginning", bootstrap)
	member.read(t, 10)
	for _, mode := range []string{"--yes", "--dry-run"} {
		got := inProcess(t, "", "group", "reset", "g", "--topic=t", "--to-earliest", mode, bootstrap)
		if got.code != exitFailed || !strings.Contains(got.err, "group g has 1 member") || strings.Count(got.err, "\n") != 1 {
			t.Errorf("reset %s with a member: exit code = %d, stderr = %s, want a failure", mode, got.code, got.err)
		}
	}
	if got := must(t, "", "group", "reset", "g", "--topic=t:0", "--to-earliest", "--export", bootstrap); got != "t,0,0\n" {
		t.Errorf("reset --export with a member = %q, want offset 0 for t/0", got)
	}
	for _, args := range [][]string{{"delete", "g"}, {"delete", "g", "--offsets", "--topic=t"}} {
		if got := inProcess(t, "", append(append([]string{"group"}, args...), bootstrap)...); got.code != exitFailed || !strings.Contains(got.err, "--members") {
			t.Errorf("%q with a member: exit code = %d, stderr = %s, want a failure", args, got.code, got.err)
		}
	}
	member.end(t)
	current := func() (list []int64) {
		for _, p := range describeG(t, bootstrap).Partitions {
			list = append(list, p.CurrentOffset)
		}
		return list
	}
	if got := must(t, "", "group", "reset", "g", "--topic=t:0", "--to-offset=4", "--dry-run", bootstrap); !strings.HasSuffix(got, "           4          10     -6\n") || !slices.Equal(current(), []int64{10, 0}) {
		t.Errorf("reset --dry-run =\n%s and offsets = %v, want no change", got, current())
	}
	must(t, "", "group", "delete", "g", "--offsets", "--topic=t:1", bootstrap) // deletes the start offset that the member has committed in t/1
	if got := inProcess(t, "", "group", "reset", "g", "--topic=t:0", "--to-offset=4", bootstrap); got.code != exitUsage || !strings.Contains(got.err, "--yes") {
		t.Errorf("reset without a terminal: exit code = %d, stderr = %s, want a usage error with --yes", got.code, got.err)
	}
	for _, c := range []struct {
		args    []string
		want    []int64
		warning string
	}{
		{[]string{"--topic=t:0", "--to-offset=4"}, []int64{4}, ""},
		{[]string{"--all-topics", "--shift-by=-3"}, []int64{1}, ""},
		{[]string{"--all-topics", "--shift-by=-3"}, []int64{0}, ""},
		{[]string{"--all-topics", "--shift-by=100"}, []int64{10}, "offset 100 is after the end of t/0: the group continues at 10"},
		{[]string{"--topic=t", "--to-earliest"}, []int64{0, 0}, ""},
		{[]string{"--topic=t", "--to-latest"}, []int64{10, 0}, ""},
		{[]string{"--topic=t", "--to-datetime=2001-01-01"}, []int64{0, 0}, "at or after 2001-01-01T00:00:00Z"},
		{[]string{"--topic=t", "--to-datetime=2101-01-01T01:00:00+01:00"}, []int64{10, 0}, "at or after 2101-01-01T00:00:00Z"},
		{[]string{"--topic=t", "--by-duration=PT1H"}, []int64{0, 0}, "the first records at or after "},
	} {
		got := inProcess(t, "", append([]string{"group", "reset", "g", "--yes", bootstrap}, c.args...)...)
		if got.code != exitDone || c.warning == "" && got.err != "" {
			t.Errorf("reset %q: exit code = %d, stderr = %s, want 0", c.args, got.code, got.err)
		}
		if c.warning != "" && !strings.Contains(got.err, c.warning) {
			t.Errorf("reset %q: stderr = %q, want %q in it", c.args, got.err, c.warning)
		}
		if offsets := current(); !slices.Equal(offsets, c.want) {
			t.Errorf("offsets after reset %q = %v, want %v", c.args, offsets, c.want)
		}
	}
	kept := must(t, "", "group", "reset", "g", "--all-topics", "--to-current", "--export", bootstrap)
	if kept != "t,0,0\nt,1,0\n" {
		t.Errorf("reset --export = %q, want offset 0 for both partitions", kept)
	}
	must(t, "# kept\nt, 0, 7\n", "group", "reset", "g", "--from-file=-", "--yes", bootstrap)
	if offsets := current(); !slices.Equal(offsets, []int64{7, 0}) {
		t.Errorf("offsets after reset --from-file = %v, want 7 and 0", offsets)
	}
	must(t, "", "group", "delete", "g", "--offsets", "--topic=t:1", bootstrap)
	if offsets := current(); !slices.Equal(offsets, []int64{7}) {
		t.Errorf("offsets after delete --offsets for t/1 = %v, want 7", offsets)
	}
	must(t, "", "group", "delete", "g", "--yes", bootstrap)
	if list := must(t, "", "group", "list", "--json", bootstrap); strings.TrimSpace(list) != "[]" {
		t.Errorf("groups after the deletion = %s, want none", list)
	}
}

func TestConsumeWithGroupContinuesAtCommittedOffset(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), quickGroups...).ready["kafka"]
	must(t, "", "topic", "create", "t", bootstrap)
	must(t, "a\nb\nc\nd\n", "produce", "t", bootstrap)
	consume := func(args ...string) string {
		return must(t, "", append([]string{"consume", "t", "--group=g", "--from-beginning", bootstrap}, args...)...)
	}
	if got := consume("--max-messages=3"); got != "a\nb\nc\n" {
		t.Errorf("records of the first run = %q, want a, b and c", got)
	}
	if got := consume("--exit-at-end"); got != "d\n" {
		t.Errorf("records of the second run = %q, want d", got)
	}
	if got := consume("--exit-at-end"); got != "" {
		t.Errorf("records of the last run = %q, want none", got)
	}
}

func TestErrorsOfGroupCommandsNameNextStep(t *testing.T) {
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir(), quickGroups...).ready["kafka"]
	must(t, "", "topic", "create", "t", bootstrap)
	file := filepath.Join(t.TempDir(), "offsets.csv")
	if err := os.WriteFile(file, []byte("t,0,5\nt,x,5\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	checkCommands(t, bootstrap, []commandCase{
		{"group describe nothing", exitFailed, "troupe group list"},
		{"group describe g --members --state", exitUsage, "exclude each other"},
		{"group history nothing", exitFailed, "troupe group list"},
		{"group delete nothing", exitFailed, "--if-exists ignores missing groups"},
		{"group delete nothing --if-exists", exitDone, ""},
		{"group delete g --offsets", exitUsage, "--offsets needs --topic"},
		{"group delete g --topic=t", exitUsage, "--topic needs --offsets"},
		{"group list --state=stabel", exitUsage, "Stable, Empty"},
		{"group reset g --topic=t", exitUsage, "no target"},
		{"group reset g --topic=t --to-earliest --to-latest", exitUsage, "--to-earliest and --to-latest exclude each other"},
		{"group reset g --to-earliest", exitUsage, "give either --all-topics or --topic"},
		{"group reset g --topic=t:x --to-earliest", exitUsage, `"x" is not a partition number`},
		{"group reset g --topic=t:7 --to-earliest", exitFailed, "there is no partition t/7"},
		{"group reset g --topic=nothing --to-earliest", exitFailed, "troupe topic list"},
		{"group reset g --topic=t --shift-by=1", exitFailed, "no committed offset for this partition"},
		{"group reset g --all-topics --to-earliest", exitFailed, "has no committed offsets"},
		{"group reset g --topic=t --to-offset=-1", exitUsage, "from 0 up"},
		{"group reset g --topic=t --to-datetime=noon", exitUsage, "--to-datetime noon"},
		{"group reset g --topic=t --by-duration=long", exitUsage, "PT1H30M"},
		{"group reset g --from-file=" + file, exitFailed, `line 2: "x" is not a partition number`},
		{"group reset g --from-file=/nonexistent", exitUsage, "/nonexistent"},
		{"group reset g --from-file=" + filepath.Dir(file), exitUsage, "is a directory"},
		{"consume nothing --group=g", exitFailed, "troupe topic create nothing"},
		{"consume t --group=g --partition=0", exitUsage, "exclude each other"},
		{"consume t --group=g --offset=5", exitUsage, "troupe group reset"},
		{"consume t --instance=i", exitUsage, "--group"},
		{"consume t --group=", exitUsage, "--group is empty"},
	})
	for _, mode := range []string{"--dry-run", "--yes"} {
		got := inProcess(t, "", "group", "reset", "billing", "--topic=t", "--to-earliest", mode, bootstrap)
		if got.code != exitDone || got.err != "troupe: group billing does not exist yet; a reset creates it\n" {
			t.Errorf("reset %s of a new group: exit code = %d, stderr = %q, want 0 and a note", mode, got.code, got.err)
		}
		if !strings.HasSuffix(got.out, "           0           -      -\n") {
			t.Errorf("reset %s of a new group =\n%s\nwant the new offset 0, and no old offset", mode, got.out)
		}
	}
	for _, args := range [][]string{{"group", "describe", bootstrap, "b"}, {"consume", "t", bootstrap, "--group", ""}} {
		got := inProcess(t, "", append([]string{cobra.ShellCompNoDescRequestCmd}, args...)...)
		if completions, _, _ := strings.Cut(got.out, ":"); completions != "billing\n" {
			t.Errorf("completions of %q = %q, want billing", args, completions)
		}
	}
}
