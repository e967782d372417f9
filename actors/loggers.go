package actors

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// LogLevels are the levels of a broker's log. The root level applies to all modules without a level of their own. The levels can change at any time.
type LogLevels interface {
	Modules() []string // sorted
	Root() slog.Level
	SetRoot(level slog.Level)
	Own(module string) (slog.Level, bool)    // false if the module has no level of its own
	SetOwn(module string, level *slog.Level) // nil removes the level
}

// rootLogger is the name of the logger whose level applies to all modules without a level of their own. Kafka brokers have a logger with
// this name, too. The name of every other logger is that of its module.
const rootLogger = "root"

// logLevels maps Kafka's log levels to those of slog.
var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError,
}

// checkLogger returns an error if the resource is another broker, or if the levels of this broker's log cannot be changed.
func (b *Broker) checkLogger(resource wire.ConfigResource) error {
	switch {
	case resource.Name != strconv.Itoa(int(b.cfg.ID)):
		return wire.Errorf(wire.InvalidRequest, "this is broker %d: ask broker %.300q itself for its loggers", b.cfg.ID, resource.Name)
	case b.logLevels == nil:
		return wire.Errorf(wire.InvalidRequest, "this broker has no log whose level can be changed")
	}
	return nil
}

// loggerEntries describes the levels of the broker's log.
func (b *Broker) loggerEntries(resource wire.ConfigResource) ([]wire.ConfigEntry, error) {
	if err := b.checkLogger(resource); err != nil {
		return nil, err
	}
	root := wire.ConfigSynonym{Name: rootLogger, Value: new(b.logLevels.Root().String()), Source: wire.SourceDynamicBrokerLogger}
	entries := []wire.ConfigEntry{{
		Name: rootLogger, Value: root.Value, Source: root.Source, Type: wire.TypeString, Synonyms: []wire.ConfigSynonym{root},
		Doc: "The lowest level that is logged: DEBUG, INFO, WARN or ERROR. The setting is lost when the broker stops.",
	}}
	for _, module := range b.logLevels.Modules() {
		values := []wire.ConfigSynonym{root}
		if level, own := b.logLevels.Own(module); own {
			values = []wire.ConfigSynonym{{Name: module, Value: new(level.String()), Source: wire.SourceDynamicBrokerLogger}, root}
		}
		entries = append(entries, wire.ConfigEntry{
			Name: module, Value: values[0].Value, Source: wire.SourceDynamicBrokerLogger, Type: wire.TypeString, Synonyms: values,
			Doc: "The lowest level that module " + module + " logs. " +
				"Without a level of its own, the level of root applies. The setting is lost when the broker stops.",
		})
	}
	return entries, nil
}

// alterLogger changes levels of the broker's log until the broker stops. It applies either all changes or none.
func (b *Broker) alterLogger(change wire.AlterConfigs, validateOnly bool) error {
	if err := b.checkLogger(change.Resource); err != nil {
		return err
	}
	levels := make([]*slog.Level, len(change.Changes))
	for i, c := range change.Changes {
		switch {
		case c.Name != rootLogger && !slices.Contains(b.logLevels.Modules(), c.Name):
			return wire.Errorf(wire.InvalidConfig, "there is no logger %.300s, only: %s, %s", c.Name, rootLogger, strings.Join(b.logLevels.Modules(), ", "))
		case c.Op == wire.OpDelete && c.Name != rootLogger:
			continue
		case c.Op != wire.OpSet || c.Value == nil:
			return wire.Errorf(wire.InvalidRequest, "set logger %s to DEBUG, INFO, WARN or ERROR", c.Name)
		}
		level, known := logLevels[*c.Value]
		if !known {
			return wire.Errorf(wire.InvalidConfig, "invalid level %.300s of logger %s: it must be DEBUG, INFO, WARN or ERROR", *c.Value, c.Name)
		}
		levels[i] = &level
	}
	if validateOnly {
		return nil
	}
	for i, c := range change.Changes {
		if c.Name == rootLogger {
			b.logLevels.SetRoot(*levels[i])
		} else {
			b.logLevels.SetOwn(c.Name, levels[i])
		}
	}
	return nil
}
