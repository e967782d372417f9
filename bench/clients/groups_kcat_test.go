package clients

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// kcatMember is a group member: a process that runs kcat -G. It commits every five seconds, because kcat ignores
// auto.commit.interval.ms.
type kcatMember struct {
	kcat
	cmd       *exec.Cmd
	complaint strings.Builder
	ended     chan struct{}

	mu   sync.Mutex
	read []record
}

func openKcatMember(t *testing.T, bootstrap string) client {
	t.Helper()
	m := &kcatMember{kcat: openKcat(t, bootstrap).(kcat), ended: make(chan struct{})}
	t.Cleanup(m.die)
	return m
}

func (m *kcatMember) do(ctx context.Context, r request) (answer, error) {
	return doAsMember(ctx, m, m.kcat, r)
}

func (m *kcatMember) join(r request) error {
	args := []string{
		"-b", m.bootstrap, "-q", "-u", "-f", `%p %o %T %S\n%s\n`,
		"-X", "partition.assignment.strategy=" + r.Assignor, "-X", "auto.offset.reset=earliest",
		"-X", fmt.Sprintf("session.timeout.ms=%d", sessionTimeout.Milliseconds()),
		"-X", fmt.Sprintf("heartbeat.interval.ms=%d", heartbeatInterval.Milliseconds()),
	}
	if r.Instance != "" {
		args = append(args, "-X", "group.instance.id="+r.Instance)
	}
	m.cmd = exec.Command(m.path, append(args, "-G", r.Group, r.Topic)...)
	m.cmd.Stderr = &m.complaint
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := m.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := m.cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(m.ended)
		in := bufio.NewReader(out)
		for err := error(nil); err == nil; {
			err = m.readOne(in)
		}
		_ = m.cmd.Wait() // ignores the error, because poll returns kcat's error output
	}()
	return nil
}

// readOne reads a line "partition offset timestamp length", and the value after it.
func (m *kcatMember) readOne(in *bufio.Reader) error {
	head, err := in.ReadString('\n')
	if err != nil {
		return err
	}
	var r record
	var length int
	if _, err := fmt.Sscan(head, &r.Partition, &r.Offset, &r.Timestamp, &length); err != nil {
		return err
	}
	value := make([]byte, length+1)
	if _, err := io.ReadFull(in, value); err != nil {
		return err
	}
	value = value[:length]
	r.Value = &value
	m.mu.Lock()
	defer m.mu.Unlock()
	m.read = append(m.read, r)
	return nil
}

// poll returns the records that kcat has read since the last call.
func (m *kcatMember) poll(ctx context.Context, r request) (answer, error) {
	select {
	case <-m.ended:
		return answer{}, fmt.Errorf("kcat has ended:\n%s", m.complaint.String())
	case <-ctx.Done():
	case <-time.After(time.Duration(r.Millis) * time.Millisecond):
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	a := answer{Records: m.read}
	m.read = nil
	return a, nil
}

func (m *kcatMember) leave(context.Context) error {
	_ = m.cmd.Process.Signal(syscall.SIGTERM) // kcat then commits and leaves the group
	<-m.ended
	return nil
}

// die kills kcat before it can leave the group.
func (m *kcatMember) die() {
	if m.cmd != nil && m.cmd.Process != nil {
		_ = m.cmd.Process.Kill() // kcat may already have ended
		<-m.ended
	}
}
