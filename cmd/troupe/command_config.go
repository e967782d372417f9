package main

import (
	"cmp"
	"os"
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
	settings, _ := c.read() // empty after an error
	addresses := strings.Fields(strings.ReplaceAll(settings["bootstrap.servers"], ",", " "))
	for i, entry := range addresses {
		parts := sourceAddress.FindStringSubmatch(entry)
		if parts == nil { // the entry may have a password, so the error does not repeat it
			c.err = usagef("%s: address %d in bootstrap.servers is not host:port; correct it, or give --bootstrap", flag.Value, i+1)
			return
		}
		addresses[i] = parts[2] + ":" + cmp.Or(parts[3], defaultPort) // like Kafka's clients, ignore a prefix such as SASL_SSL://
	}
	if len(addresses) > 0 {
		c.err = c.flags.Set(flagBootstrap, strings.Join(addresses, ","))
	}
}
