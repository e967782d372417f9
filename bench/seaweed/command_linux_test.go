package seaweed

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
)

const backupURL = "s3://backups/production"

// shell runs the command troupe.
type shell struct {
	*testing.T
	binary, endpoint string
	bootstrap        string // "" without a cluster
}

// startBroker returns a shell for a new broker.
func (s shell) startBroker(secret string, settings ...string) (shell, *testbed.Process) {
	args := testbed.BrokerArgs(s.TempDir())
	for _, setting := range append(settings, "backup.s3.endpoint="+s.endpoint, "backup.s3.access.key.id="+keyID, "backup.s3.secret.access.key="+secret) {
		args = append(args, "--set", setting)
	}
	broker, err := testbed.StartProcess(s.Context(), s.binary, args...)
	must(s.T, err)
	s.Cleanup(broker.Kill)
	s.bootstrap = broker.Kafka()
	return s, broker
}

func (s shell) try(input, line string) (out, complaint string, code int) {
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Minute)
	defer cancel()
	var stderr strings.Builder
	command := exec.CommandContext(ctx, s.binary, strings.Fields(line)...)
	command.Stdin, command.Stderr = strings.NewReader(input), &stderr
	command.Env = []string{
		"TROUPE_BOOTSTRAP=" + s.bootstrap, "AWS_ENDPOINT_URL=" + s.endpoint, "AWS_ACCESS_KEY_ID=" + keyID, "AWS_SECRET_ACCESS_KEY=" + secretKey,
	}
	stdout, err := command.Output()
	if _, hasEnded := errors.AsType[*exec.ExitError](err); !hasEnded {
		must(s.T, err)
	}
	return string(stdout), stderr.String(), command.ProcessState.ExitCode()
}

func (s shell) run(input, line string) string {
	s.Helper()
	out, complaint, code := s.try(input, line)
	if code != 0 {
		s.Fatalf("troupe %s: exit code %d\n%s%s", line, code, out, complaint)
	}
	return out
}

func (s shell) wantFailure(line, cause string) {
	s.Helper()
	if out, complaint, code := s.try("", line); code != 1 || !strings.Contains(out+complaint, cause) || strings.Contains(out+complaint, "hunter2") {
		s.Errorf("troupe %s: exit code %d, want 1, with %q and without a secret\n%s%s", line, code, cause, out, complaint)
	}
}

func (s shell) wantOutput(line, want string) {
	s.Helper()
	if got := s.run("", line); got != want {
		s.Errorf("troupe %s prints %d bytes %.30q, want %d bytes %.30q", line, len(got), got, len(want), want)
	}
}

// lines returns records of 1 KB.
func lines(from, to int) string {
	var all strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&all, "%-999d\n", i)
	}
	return all.String()
}

func TestCommandsCreateVerifyAndRestoreBackups(t *testing.T) {
	_, access := StartServer(t)
	binary, err := testbed.Build(t.Context(), t.TempDir(), "cmd/troupe")
	must(t, err)
	alone := shell{T: t, binary: binary, endpoint: access.Endpoint}

	source, broker := alone.startBroker(secretKey, "backup.url="+backupURL)
	source.run("", "topic create orders --partitions 1")
	source.run(lines(0, 20_000), "produce orders")
	source.run("", "backup create")
	source.run(lines(20_000, 21_000), "produce orders")
	source.run("", "consume orders --group readers --from-beginning --max-messages 20500")
	source.run("", "backup create")
	source.run(lines(21_000, 21_001), "produce orders")
	source.run("", "backup verify")
	source.run("", "backup restore --topic orders --as copy")
	source.wantOutput("consume copy --from-beginning --exit-at-end", lines(0, 21_000))
	broker.Kill()

	alone.run("", "backup verify --url "+backupURL)
	refused, _ := alone.startBroker("hunter2", "backup.url="+backupURL)
	refused.wantFailure("backup create", "SignatureDoesNotMatch")

	store, err := objects.Open(backupURL, access)
	must(t, err)
	all, err := store.List(t.Context(), "")
	must(t, err)
	largest := slices.MaxFunc(all, func(a, b objects.Object) int { return int(a.Bytes - b.Bytes) }).Key
	content, err := objectstest.Read(t.Context(), store, largest, 0, -1)
	must(t, err)
	must(t, store.Delete(t.Context(), largest))
	alone.wantFailure("backup verify --url "+backupURL, largest)
	target, _ := alone.startBroker(secretKey)
	target.wantFailure("backup restore --url "+backupURL, largest)

	must(t, store.Put(t.Context(), largest, content))
	target, _ = alone.startBroker(secretKey)
	target.run("", "backup restore --url "+backupURL)
	target.wantOutput("consume orders --from-beginning --exit-at-end", lines(0, 21_000))
	target.wantOutput("consume orders --group readers --exit-at-end", lines(20_500, 21_000))
}
