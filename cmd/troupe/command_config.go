package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/cmd/input"
)

// commandConfig is the file that --command-config names.
type commandConfig struct {
	flags    *pflag.FlagSet
	settings map[string]string // nil until the file was read
	err      error
}

// commandConfigKey is the context key of the *commandConfig of a command.
type commandConfigKey struct{}

// read returns the settings, which are empty without a file. It reads the file only once, since the file may be a pipe.
func (c *commandConfig) read() (map[string]string, error) {
	path := c.flags.Lookup(flagCommandConfig).Value.String()
	if path == "" {
		return make(map[string]string), nil
	}
	if c.settings == nil && c.err == nil {
		if path, c.err = input.Path(path, os.Getenv("HOME")); c.err == nil {
			c.settings, c.err = readSettings(path)
		}
	}
	return c.settings, c.err
}

// supplyBootstrap sets --bootstrap to bootstrap.servers, unless the flag or TROUPE_BOOTSTRAP names brokers. It leaves its
// errors to the next call of read, so that only a command that connects fails.
func (c *commandConfig) supplyBootstrap() {
	flag := c.flags.Lookup(flagCommandConfig)
	if flag == nil || flag.Hidden || c.flags.Changed(flagBootstrap) || os.Getenv(bootstrapVariable) != "" {
		return
	}
	if addresses, err := c.servers(); err != nil {
		c.err = usagef("%s: %w; correct it, or give --bootstrap", flag.Value, err)
	} else if len(addresses) > 0 {
		c.err = c.flags.Set(flagBootstrap, strings.Join(addresses, ","))
	}
}

// servers returns the addresses in bootstrap.servers.
func (c *commandConfig) servers() ([]string, error) {
	settings, _ := c.read() // empty after an error
	addresses := strings.Fields(strings.ReplaceAll(settings["bootstrap.servers"], ",", " "))
	for i, entry := range addresses {
		parts := sourceAddress.FindStringSubmatch(entry)
		if parts == nil { // the entry may have a password, so the error does not repeat it
			return nil, fmt.Errorf("address %d in bootstrap.servers is not host:port", i+1)
		}
		addresses[i] = parts[2] + ":" + cmp.Or(parts[3], defaultPort) // like Kafka's clients, ignore a prefix such as SASL_SSL://
	}
	return addresses, nil
}

// noteOverride tells the user if TROUPE_BOOTSTRAP names none of the brokers in a file that the command line names.
func (c *commandConfig) noteOverride(stderr io.Writer) {
	used, err := parseBootstrap(os.Getenv(bootstrapVariable))
	if err != nil || !c.flags.Changed(flagCommandConfig) || c.flags.Changed(flagBootstrap) {
		return
	}
	ignored, err := c.servers()
	if err != nil || len(ignored) > 0 && !slices.ContainsFunc(used, func(address string) bool { return slices.Contains(ignored, address) }) {
		reportLine(stderr, printable(fmt.Sprintf("troupe: %s=%s overrides bootstrap.servers in %s; unset the variable to use the brokers of the file",
			bootstrapVariable, strings.Join(used, ","), c.flags.Lookup(flagCommandConfig).Value)))
	}
}
