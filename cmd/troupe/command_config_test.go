package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func TestBrokersComeFromFlagThenEnvironmentThenCommandConfig(t *testing.T) {
	serve := func(topic string) string {
		address := serveInMemory(t, nativetest.New())
		must(t, "", "topic", "create", topic, "-b", address)
		return address
	}
	settings := "bootstrap.servers = PLAINTEXT://" + serve("of-file") + " ,\n"
	file, flag, variable := writeFile(t, settings), serve("of-flag"), serve("of-variable")
	t.Setenv(bootstrapVariable, "")
	expectOutput(t, exitDone, "of-file", "topic", "list", "--command-config", file)
	expectOutput(t, exitDone, "of-file", "__complete", "topic", "describe", "--command-config", file, "")
	expectOutput(t, exitDone, "of-file", "__complete", "consume", "--command-config", file, "")
	expectOutput(t, exitDone, "of-flag", "topic", "list", "--command-config", file, "-b", flag)

	pipe, filler, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	fmt.Fprint(filler, settings, "security.protocol=OTHER\n")
	filler.Close()
	expectOutput(t, exitUsage, "security.protocol=OTHER", "topic", "list", "--command-config", fmt.Sprint("/dev/fd/", pipe.Fd()))

	wrong := writeFile(t, "bootstrap.servers=alice:secret@"+flag)
	if out := expectOutput(t, exitUsage, "address 1 in bootstrap.servers", "topic", "list", "--command-config", wrong); strings.Contains(out, "secret") {
		t.Errorf("message for an address with a password = %q, want it without the password", out)
	}

	t.Setenv("TROUPE_COMMAND_CONFIG", file)
	expectOutput(t, exitDone, "of-file", "topic", "list")
	t.Setenv(bootstrapVariable, variable)
	expectOutput(t, exitDone, "of-variable", "topic", "list", "--command-config", file)
	for args, want := range map[string]bool{
		file: true, file + " -b " + flag: false, writeFile(t, "bootstrap.servers="+flag+","+variable): false, writeFile(t, "client.id=a"): false,
	} {
		got := inProcess(t, "", strings.Fields("topic list --command-config "+args)...)
		if got.code != exitDone || strings.Contains(got.err, variable+" overrides bootstrap.servers") != want {
			t.Errorf("with %s: exit code = %d, stderr = %q, want 0 and a note = %t", args, got.code, got.err, want)
		}
	}
	expectOutput(t, exitDone, "--bootstrap 127.0.0.1:9093 --command-config", "cluster", "secure", "--new-cluster", "127.0.0.1", "--dir", t.TempDir()+"/new")
}

// expectOutput checks the exit code of a command, and a text in its stdout or stderr. It returns both streams.
func expectOutput(t *testing.T, code int, text string, args ...string) string {
	t.Helper()
	got := inProcess(t, "", args...)
	if got.code != code || !strings.Contains(got.out+got.err, text) {
		t.Errorf("troupe %s: exit code = %d, output = %s%s\nwant %d, %q", strings.Join(args, " "), got.code, got.out, got.err, code, text)
	}
	return got.out + got.err
}
