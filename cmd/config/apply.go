package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire/console"
)

// reader holds the settings that are needed to read other settings.
type reader struct {
	names listenerNames
	home  string // home directory, or ""
}

// newConfig checks all settings and puts them into a Config.
func newConfig(given map[string]Setting, r reader) (Config, error) {
	config := Default()
	given, config.Objections = dropInvalidLenient(given)
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(given)) {
		setting := given[key]
		if err := config.apply(setting, r); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", cmp.Or(setting.Origin, key), err))
		}
	}
	var err error
	if config.Quorum, err = readQuorum(given, r.names); err != nil {
		problems = append(problems, err)
	}
	if config.Listeners, err = r.readListeners(given); err != nil {
		problems = append(problems, err)
	}
	if config.AdminSecurity.TLS, err = r.httpTLS(KeyAdmin, console.Listener, given); err != nil {
		problems = append(problems, err)
	}
	if config.RegistryTLS, err = r.httpTLS(KeyRegistryListen, RegistryListener, given); err != nil {
		problems = append(problems, err)
	}
	if err = config.readStores(given); err != nil {
		problems = append(problems, err)
	}
	if config.registry, err = readRegistry(given); err != nil {
		problems = append(problems, err)
	}
	if len(problems) > 0 {
		return Config{}, errors.Join(problems...)
	}
	if err := config.checkSecurity(given, r); err != nil {
		return Config{}, err
	}
	config.objectToKeys(given, r.names)
	config.Objections = slices.Concat(config.Objections, replicationObjections(config.Static), config.registryObjections())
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
		if own.set != nil {
			err = own.set(c, setting.Value, r)
		}
		if own.secret {
			setting.Value = "hidden"
		}
	default:
		if o, ofListener := SplitOverride(setting.Key); ofListener && settings.IsListenerKey(o.Key) {
			if _, setting.Value, err = checkKey(o.Key, setting.Value); err == nil {
				c.Static[setting.Key] = setting.Value
			}
			return err
		}
		var use keyUse
		use, setting.Value, err = checkKey(setting.Key, setting.Value)
		if use != keyInForce {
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
