package node

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire/console"
)

// maxConfigFileBytes limits a configuration file. A larger file is probably the wrong one.
const maxConfigFileBytes = 1 << 20

// Setting is a key with its value and its origin. Error messages show the origin.
type Setting struct {
	Key, Value string
	Origin     string // for example "--listen", "TROUPE_LISTENERS" or "server.properties:12"
}

// Sources holds all settings of a broker. Flags take precedence over the environment, the environment over the file, and the
// file over the defaults. In the environment, TROUPE_ variables take precedence over KAFKA_ variables. If a source sets a key
// twice, the last setting counts.
type Sources struct {
	Flags   []Setting
	Environ []string // in the form of os.Environ
	File    string   // a YAML file or a server.properties; "" for none
}

// LoadConfig combines the sources into a Config. The error lists every problem on a line of its own, each with a hint how to
// solve it.
func LoadConfig(sources Sources) (Config, error) {
	var layers [][]Setting
	if sources.File != "" {
		path, err := input.Path(sources.File, homeOf(sources.Environ))
		if err != nil {
			return Config{}, fmt.Errorf("configuration file: %w", err)
		}
		layer, err := ReadConfigFile(path)
		if err != nil {
			return Config{}, err
		}
		layers = append(layers, layer)
	}
	kafka, unknown, err := kafkaVariables(sources.Environ, imageSecrets)
	if err != nil {
		return Config{}, err
	}
	layers = append(layers, kafka, environmentSettings(sources.Environ), sources.Flags)

	settings := make(map[string]Setting)
	for _, layer := range layers {
		for _, setting := range layer {
			setting.Key = strings.TrimSpace(setting.Key)
			setting.Value = strings.TrimSpace(setting.Value)
			if key, ok := aliases[setting.Key]; ok {
				setting.Key = key
			}
			settings[setting.Key] = setting
		}
	}
	listenWhereAdvertised(settings)
	config, err := newConfig(settings, reader{home: homeOf(sources.Environ), names: listenerNames{
		controllers: settings[keyControllerNames].Value,
		protocols:   settings[keyProtocols].Value,
	}})
	config.Unknown = unknown
	return config, err
}

// reader holds the settings that are needed to read other settings.
type reader struct {
	names listenerNames
	home  string // home directory, or ""
}

// newConfig checks all settings and puts them into a Config.
func newConfig(settings map[string]Setting, r reader) (Config, error) {
	config := DefaultConfig()
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		setting := settings[key]
		if err := config.apply(setting, r); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", cmp.Or(setting.Origin, key), err))
		}
	}
	var err error
	if config.Quorum, err = readQuorum(settings, r.names); err != nil {
		problems = append(problems, err)
	}
	if config.Listeners, err = r.readListeners(settings); err != nil {
		problems = append(problems, err)
	}
	if config.AdminSecurity.TLS, err = r.adminTLS(settings); err != nil {
		problems = append(problems, err)
	}
	if len(problems) > 0 {
		return Config{}, errors.Join(problems...)
	}
	secured := config.Listeners
	if tls := config.AdminSecurity.TLS; tls != nil {
		secured = append(slices.Clone(secured), Listener{Name: console.Listener, TLS: tls})
	}
	if err := r.checkClientAuth(settings, secured); err != nil {
		return Config{}, err
	}
	config.Ignored = append(config.Ignored, unusedByListeners(settings, secured)...)
	slices.Sort(config.Ignored)
	if err := config.Validate(); err != nil {
		return Config{}, err
	}
	return config, nil
}

// apply checks one setting and puts it into c.
func (c *Config) apply(setting Setting, r reader) (err error) {
	switch own, isOwn := ownKeys[setting.Key]; {
	case setting.Key == KeyData:
		c.Data, err = r.paths(setting.Value)
	case setting.Key == KeyListen, setting.Key == KeyAdvertise: // see reader.readListeners
	case isOwn:
		err = own.set(c, setting.Value, r)
	default:
		if o, ofListener := splitOverride(setting.Key); ofListener && metadata.IsListenerKey(o.key) {
			if _, setting.Value, err = checkKey(o.key, setting.Value); err == nil {
				c.Static[setting.Key] = setting.Value
			}
			return err
		}
		var use keyUse
		use, setting.Value, err = checkKey(setting.Key, setting.Value)
		if use != keyInForce && !isOfQuorum(setting.Key) {
			c.Ignored = append(c.Ignored, setting.Key)
		}
		if use == keyDropped {
			return nil
		}
	}
	if err == nil {
		c.Static[setting.Key] = setting.Value
	}
	return err
}

func parseBool(value string) (bool, error) {
	is, err := strconv.ParseBool(value)
	if err != nil {
		err = fmt.Errorf("%q is not valid: write true or false", value)
	}
	return is, err
}

// paths splits a list of paths.
func (r reader) paths(value string) ([]string, error) {
	paths := splitList(value)
	for i := range paths {
		var err error
		if paths[i], err = input.Path(paths[i], r.home); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// splitList splits a list at its commas and trims the entries, as Kafka does.
func splitList(value string) []string {
	if value == "" {
		return nil
	}
	var entries []string
	for entry := range strings.SplitSeq(value, ",") {
		entries = append(entries, strings.TrimSpace(entry))
	}
	return entries
}

// ReadConfigFile reads the settings in a file: YAML from .yaml and .yml files, and properties from all others.
func ReadConfigFile(path string) ([]Setting, error) {
	text, err := input.ReadFile(path, maxConfigFileBytes)
	if err != nil {
		return nil, fmt.Errorf("configuration file: %w", err)
	}
	var settings []Setting
	switch strings.ToLower(filepath.Ext(path)) {
	case ".yaml", ".yml":
		settings, err = yamlSettings(text, path)
	default:
		settings, err = propertiesSettings(text, path)
	}
	if err != nil {
		// Errors of the YAML parser have several lines. Join them, because the error must fit on one line.
		return nil, fmt.Errorf("configuration file %s: %s", path, strings.Join(strings.Fields(err.Error()), " "))
	}
	return settings, nil
}

func propertiesSettings(text, path string) ([]Setting, error) {
	properties, err := parseProperties(text)
	if err != nil {
		return nil, err
	}
	settings := make([]Setting, 0, len(properties))
	for _, p := range properties {
		settings = append(settings, Setting{Key: p.key, Value: p.value, Origin: fmt.Sprintf("%s:%d", path, p.line)})
	}
	return settings, nil
}
