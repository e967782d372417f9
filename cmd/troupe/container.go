package main

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/cmd/config"
)

// With "docker exec" or "kubectl exec", a command runs beside a broker whose listeners can have any port and any name. The command
// has the same variables and files as this broker, so it works out the address from them.

// containerBroker returns the configuration of the broker that runs in the same container, or false unless there is exactly one.
// The parameter "processes" is /proc.
func containerBroker(environ []string, processes fs.FS) (_ config.Config, found bool) {
	if processes == nil || !config.IsImage(environ) {
		return config.Config{}, false
	}
	var cfg config.Config
	files, _ := fs.Glob(processes, "[0-9]*/cmdline") // the pattern is valid
	for _, file := range files {
		line, _ := fs.ReadFile(processes, file) // empty if the process has ended
		args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		if len(args) < 2 || path.Base(args[0]) != "troupe" || args[1] != "broker" || !hasSameMounts(processes, path.Dir(file)) {
			continue
		}
		var flags brokerFlags
		cmd := new(cobra.Command)
		flags.add(cmd)
		if cmd.ParseFlags(args[2:]) != nil || flags.isReady || flags.check {
			continue
		}
		loaded, err := flags.load(cmd, environ)
		if err != nil || found {
			return config.Config{}, false
		}
		cfg = loaded
		found = true
	}
	return cfg, found
}

// hasSameMounts reports whether a process runs in the same container. With "docker run --pid host", a command also sees other brokers.
func hasSameMounts(processes fs.FS, id string) bool {
	own, _ := fs.ReadFile(processes, "self/mountinfo")
	other, _ := fs.ReadFile(processes, id+"/mountinfo") // empty if the process has ended
	return bytes.Equal(own, other)
}

// supplyContainerBroker changes the default of --bootstrap to the broker in the same container, and reports whether there is such a
// broker. The listener depends on whether the command encrypts and logs in.
func supplyContainerBroker(set *pflag.FlagSet, configFile *commandConfig, processes fs.FS) bool {
	bootstrap := set.Lookup(flagBootstrap)
	if bootstrap == nil || bootstrap.Hidden || set.Lookup(flagLogin) == nil {
		return false
	}
	cfg, found := containerBroker(os.Environ(), processes)
	if !found || bootstrap.Changed || os.Getenv(bootstrapVariable) != "" {
		return found
	}
	settings, _ := configFile.read() // readLogin reports an error
	protocol := strings.ToUpper(settings["security.protocol"])
	logsIn := set.Lookup(flagLogin).Value.String() != "" || strings.HasPrefix(protocol, "SASL")
	return bootstrap.Value.Set(cfg.InsideAddress(readTLSReason(set, protocol) != "", logsIn)) == nil
}

// inContainerKey is the context key of a value that is true if a command runs in the container of a broker.
type inContainerKey struct{}
