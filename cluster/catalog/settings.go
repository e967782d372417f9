package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Level says with which earlier versions a new schema must be compatible, and in which direction.
type Level string

// DefaultLevel means that a new schema must read the data of the latest version.
const DefaultLevel Level = "BACKWARD"

var levels = []Level{"NONE", DefaultLevel, "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

func (l Level) backward() bool   { return l != "NONE" && !strings.HasPrefix(string(l), "FORWARD") }
func (l Level) forward() bool    { return l != "NONE" && !strings.HasPrefix(string(l), "BACKWARD") }
func (l Level) transitive() bool { return strings.HasSuffix(string(l), "_TRANSITIVE") }

// Mode says which changes are allowed.
type Mode string

// The modes.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE" // as the global mode, it also holds for subjects with a mode of their own
	Import           Mode = "IMPORT"            // clients choose ids and versions, and compatibility is not checked
)

var modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Config has the settings of one subject or of all, as the API and the log name them. It keeps the fields that Troupe does not know.
type Config map[string]json.RawMessage

const (
	fieldLevel     = "compatibilityLevel"
	fieldNormalize = "normalize"
	fieldValidate  = "validateNewSchemas"
)

// Level returns the level of compatibility, or "".
func (c Config) Level() (level Level) {
	_ = json.Unmarshal(c[fieldLevel], &level) // a missing field leaves the level empty
	return level
}

func (c Config) normalizes() bool { return string(c[fieldNormalize]) == "true" }

// Config returns the settings that hold for a subject, and whether the subject has any of its own. The subject "" stands for all.
func (c *Catalog) Config(subject string) (_ Config, own bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	merged := Config{fieldLevel: marshal(DefaultLevel)}
	for _, config := range []Config{c.configs[""], c.configs[subject]} {
		for name, value := range config {
			if notNull(value) != nil && name != "subject" {
				merged[name] = value
			}
		}
	}
	return merged, c.configs[subject] != nil
}

// HasOwnSetting reports whether a subject itself has a value in a field of its Config.
func (c *Catalog) HasOwnSetting(subject, field string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return notNull(c.configs[subject][field]) != nil
}

// Mode is like Config.
func (c *Catalog) Mode(subject string) (_ Mode, own bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	mode, own := c.modes[subject]
	if c.modes[""] == ReadOnlyOverride {
		return ReadOnlyOverride, own
	}
	return cmp.Or(mode, c.modes[""], ReadWrite), own
}

func (c *Catalog) checkWritable(subject string) error {
	if mode, _ := c.Mode(subject); mode != ReadWrite && mode != Import {
		return Errorf(NotPermitted, "%s is in the mode %.50s", describe(subject), mode)
	}
	return nil
}

func describe(subject string) string {
	if subject == "" {
		return "the registry"
	}
	return fmt.Sprintf("subject %.300q", subject)
}

func (c *Catalog) setConfig(q *wire.ChangeSchemas) (Decision, error) {
	level := Level(strings.ToUpper(q.Level))
	onlyOthers := level == "" && (q.SetsNormalize || q.SetsValidate || len(q.Unset) > 0)
	if !onlyOthers && !slices.Contains(levels, level) {
		return Decision{}, Errorf(InvalidLevel, "%.50q is no level of compatibility: choose one of %v", q.Level, levels)
	}
	config := Config{}
	c.mu.RLock()
	maps.Copy(config, c.configs[q.Subject])
	c.mu.RUnlock()
	if level != "" {
		config[fieldLevel] = marshal(level)
	}
	if q.SetsNormalize {
		config[fieldNormalize] = marshal(q.Normalize)
	}
	if q.SetsValidate {
		config[fieldValidate] = marshal(q.Validate)
	}
	for _, field := range q.Unset {
		delete(config, field)
	}
	if len(config) == 0 {
		return writing(c.dropSettings(q.Subject, keyConfig)...), nil
	}
	return writing(put(subjectKey(keyConfig, q.Subject), config)), nil
}

func (c *Catalog) setMode(q *wire.ChangeSchemas) (Decision, error) {
	mode := Mode(strings.ToUpper(q.Mode))
	if !slices.Contains(modes, mode) {
		return Decision{}, Errorf(InvalidMode, "%.50q is no mode: choose one of %v", q.Mode, modes)
	}
	if before, _ := c.Mode(q.Subject); mode == Import && before != Import && !q.Force && c.hasSchemas(q.Subject) {
		return Decision{}, Errorf(NotPermitted, "%s has schemas already: add force=true to import more", describe(q.Subject))
	}
	return writing(put(subjectKey(keyMode, q.Subject), modeValue{mode})), nil
}

func (c *Catalog) hasSchemas(subject string) bool {
	if subject == "" {
		return len(c.Subjects(false)) > 0
	}
	_, err := c.Version(subject, Latest, false)
	return err == nil
}

func (c *Catalog) deleteSetting(keyType, subject string) (Decision, error) {
	d := writing(c.dropSettings(subject, keyType)...)
	if len(d.Records) == 0 && subject != "" {
		return d, Errorf(SubjectNotFound, "%s has no such setting of its own", describe(subject))
	}
	return d, nil
}

// dropSettings returns the records that remove a subject's own settings of the given types.
func (c *Catalog) dropSettings(subject string, keyTypes ...string) (records []Record) {
	for _, keyType := range keyTypes {
		records = append(records, c.tombstones(entry{keyType: keyType, subject: subject})...)
	}
	return records
}
