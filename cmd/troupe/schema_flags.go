package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/schema"
)

// registryHelp explains how commands connect to a schema registry.
const registryHelp = `--schema-registry builtin means the registry of the cluster, which needs no address and no second login.
The login and the certificates for a URL come from the file of --command-config: basic.auth.user.info has
USER:PASSWORD, and schema.registry.ssl.truststore.location and schema.registry.ssl.keystore.location name files.`

// builtInRegistry is the value of --schema-registry for the registry of the cluster.
const builtInRegistry = "builtin"

func registryFlag(set *pflag.FlagSet, registry *string, preset string) {
	set.StringVar(registry, "schema-registry", preset, "`URL` of a schema registry with Confluent's API, or "+builtInRegistry)
}

// clusterTransport reaches the built-in registry. Commands check their flags before they connect, so it gets its client later.
type clusterTransport struct{ http.RoundTripper }

func (t *clusterTransport) use(c *client.Client) { t.RoundTripper = c.SchemaRegistry() }

// schemaFlags are the flags that say where consume and produce find schemas.
type schemaFlags struct {
	registry   string
	cluster    clusterTransport
	key, value partFlags
	inHeader   bool // only for produce
}

// partFlags choose the schema of the keys or of the values.
type partFlags struct {
	name    string // "key" or "value", with which the flags begin
	files   []string
	message string
	prefix  string // only for consume
	subject string // only for produce
	id      int32  // only for produce
}

func (f *schemaFlags) add(set *pflag.FlagSet) {
	registryFlag(set, &f.registry, "")
	f.key.name, f.value.name = "key", "value"
	for _, p := range []*partFlags{&f.key, &f.value} {
		set.StringArrayVar(&p.files, p.name+"-schema", nil, ".avsc, .proto or .json `file` for the "+p.name+"s; repeat it for imported files")
		set.StringVar(&p.message, p.name+"-message", "", "`name` of the Protobuf message of the "+p.name+"s, if it is not the first")
	}
}

// addForConsume adds the flags of add, and those that say how to read records with a file.
func (f *schemaFlags) addForConsume(cmd *cobra.Command) {
	f.add(cmd.Flags())
	for _, p := range []*partFlags{&f.key, &f.value} {
		cmd.Flags().StringVar(&p.prefix, p.name+"-prefix", "auto", "whether the "+p.name+"s begin with a schema id: `yes`, no or auto")
		completeFlag(cmd, p.name+"-prefix", "yes", "no", "auto")
	}
}

// parsePrefix parses --key-prefix or --value-prefix.
func (p *partFlags) parsePrefix() (schema.Prefix, error) {
	prefix, ok := map[string]schema.Prefix{"auto": schema.PrefixAuto, "yes": schema.PrefixPresent, "no": schema.PrefixAbsent}[p.prefix]
	switch {
	case !ok:
		return 0, usagef("--%s-prefix %s: write yes, no or auto", p.name, p.prefix)
	case prefix != schema.PrefixAuto && len(p.files) == 0:
		return 0, usagef("--%[1]s-prefix needs --%[1]s-schema", p.name)
	}
	return prefix, nil
}

// addForProduce adds the flags of add, and those that choose a schema of the registry.
func (f *schemaFlags) addForProduce(set *pflag.FlagSet) {
	f.add(set)
	for _, p := range []*partFlags{&f.key, &f.value} {
		set.StringVar(&p.subject, p.name+"-subject", "", "encode the "+p.name+"s with the latest schema of this `subject`")
		set.Int32Var(&p.id, p.name+"-schema-id", 0, "encode the "+p.name+"s with the schema of this `id`")
	}
	set.BoolVar(&f.inHeader, "schema-id-in-header", false, "name the schema in a header instead of a prefix")
}

// open reads the schema files and the settings of the registry. It does not connect.
func (f *schemaFlags) open(cmd *cobra.Command) (schemas schema.Decoder, err error) {
	if schemas.Key, err = f.key.readSchema(); err != nil {
		return schemas, err
	}
	switch schemas.Value, err = f.value.readSchema(); {
	case err != nil:
	case cmd.Flags().Changed("schema-registry"):
		schemas.Registry, err = openRegistry(cmd.Context(), f.registry, &f.cluster, 0)
	case f.key.subject != "" || f.value.subject != "":
		schemas.Registry = schema.BuiltIn(&f.cluster)
	}
	return schemas, err
}

// openRegistry returns the registry for a value of --schema-registry. The timeout of a request is 0 for the default.
func openRegistry(ctx context.Context, address string, cluster *clusterTransport, timeout time.Duration) (*schema.Registry, error) {
	if address == builtInRegistry {
		return schema.NewRegistry(schema.RegistryConfig{Transport: cluster, Timeout: timeout})
	}
	cfg, err := registryConfig(ctx)
	if err != nil {
		return nil, err
	}
	cfg.URL, cfg.Timeout = address, timeout
	registry, err := schema.NewRegistry(cfg)
	if err != nil {
		return nil, usagef("--schema-registry: %w", err)
	}
	return registry, nil
}

// readSchema returns the schema in the files, or nil without files.
func (p *partFlags) readSchema() (*schema.Schema, error) {
	if len(p.files) == 0 {
		return nil, nil
	}
	files := make([]schema.File, len(p.files))
	for i, path := range p.files {
		var err error
		if files[i].Name, err = input.Path(path, os.Getenv("HOME")); err == nil {
			files[i].Text, err = input.ReadFile(files[i].Name, schema.MaxBytes)
		}
		if err != nil {
			return nil, fmt.Errorf("--%s-schema: %w", p.name, err)
		}
	}
	parsed, err := schema.Parse(p.message, files...)
	if err != nil {
		return nil, fmt.Errorf("--%s-schema: %w", p.name, err)
	}
	return parsed, nil
}

// registryConfig returns the login and the TLS settings of the registry in a client's file, which is optional. The
// registry never gets the credentials for the brokers.
func registryConfig(ctx context.Context) (cfg schema.RegistryConfig, err error) {
	file, ok := ctx.Value(commandConfigKey{}).(*commandConfig)
	if !ok {
		return cfg, nil
	}
	all, err := file.read()
	if err != nil {
		return cfg, err
	}
	settings := make(map[string]string)
	for key, value := range all {
		if key, found := strings.CutPrefix(key, "schema.registry."); found {
			settings[key] = value
		}
	}
	const loginKey = "basic.auth.user.info"
	if login := cmp.Or(settings[loginKey], all[loginKey]); login != "" {
		var found bool
		if cfg.User, cfg.Password, found = strings.Cut(login, ":"); !found {
			return cfg, usagef("%s in --command-config: write USER:PASSWORD", loginKey)
		}
	}
	if cfg.TLS, err = clientTLS(settings); err != nil {
		return cfg, fmt.Errorf("schema.registry.ssl.* in --command-config: %w", err)
	}
	return cfg, nil
}
