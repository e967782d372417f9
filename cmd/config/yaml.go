package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// quotedYAML matches the quoted values in an error of the YAML parser. Such a value can be a password: if a password begins with *, the
// parser takes it for an alias, and quotes it in the error.
var quotedYAML = regexp.MustCompile("`.*`|'.*'")

// yamlSettings reads a YAML file. It takes values as they are written, because YAML would read 010 as 8, and the rack 01 as 1.
func yamlSettings(text, path string) ([]Setting, error) {
	var document map[string]yamlValue
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return nil, errors.New(quotedYAML.ReplaceAllString(err.Error(), "[hidden]"))
	}
	flat := make(map[string]string)
	if err := flattenYAML(flat, "", document); err != nil {
		return nil, err
	}
	settings := make([]Setting, 0, len(flat))
	for _, key := range slices.Sorted(maps.Keys(flat)) {
		settings = append(settings, Setting{Key: key, Value: flat[key], Origin: path + ": " + key})
	}
	return settings, nil
}

// yamlValue is a scalar, a list or a nested map. The zero value is null.
type yamlValue struct {
	text   string
	list   []yamlValue
	nested map[string]yamlValue
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (v *yamlValue) UnmarshalYAML(node *yaml.Node) error {
	switch node.Kind {
	case yaml.SequenceNode:
		return node.Decode(&v.list)
	case yaml.MappingNode:
		v.nested = make(map[string]yamlValue) // not nil, so that an empty map differs from a scalar
		return node.Decode(&v.nested)
	default:
		v.text = node.Value
		return nil
	}
}

// flattenYAML joins nested keys with dots, so that log: {dirs: x} and log.dirs: x mean the same. A key in both forms is an error.
func flattenYAML(flat map[string]string, prefix string, node map[string]yamlValue) error {
	for key, value := range node {
		key = prefix + key
		if value.nested != nil {
			if err := flattenYAML(flat, key+".", value.nested); err != nil {
				return err
			}
			continue
		}
		if _, twice := flat[key]; twice {
			return fmt.Errorf("%s is set twice, flat and nested; keep one of them", key)
		}
		text, err := value.property()
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		flat[key] = text
	}
	return nil
}

// property returns a value as a server.properties file has it: the entries of a list are separated by commas.
func (v yamlValue) property() (string, error) {
	if v.list == nil {
		return v.text, nil
	}
	entries := make([]string, len(v.list))
	for i, entry := range v.list {
		if entry.list != nil || entry.nested != nil {
			return "", errors.New("a list may only hold texts and numbers")
		}
		entries[i] = entry.text
	}
	return strings.Join(entries, ","), nil
}
