package main

import (
	"errors"
	"io"
	"log/slog"
	"slices"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/logs"
)

// brokerLog is the log of a broker. Its levels can change while the broker runs.
type brokerLog struct {
	logger *slog.Logger
	levels *logs.Levels
}

// warnOfSettings logs the settings that the broker does not use. The broker itself logs its objections.
func (l brokerLog) warnOfSettings(cfg config.Config) {
	harmless := slices.DeleteFunc(slices.Clone(cfg.Ignored), func(key string) bool {
		return slices.ContainsFunc(cfg.Objections, func(o config.Objection) bool { return o.Refusal && o.Key == key })
	})
	if len(harmless) > 0 {
		l.logger.Warn("kafka settings without effect in troupe", "keys", harmless)
	}
	if len(cfg.Unknown) > 0 {
		l.logger.Warn("unknown environment variables that begin with KAFKA_", "variables", cfg.Unknown)
	}
}

// refusalAsUsage gives the settings that a new broker refuses the exit code of all other wrong settings.
func refusalAsUsage(err error) error {
	if errors.As(err, new(*config.RefusedError)) {
		return &usageError{err}
	}
	return err
}

func newLogger(w io.Writer, format, level string) (log brokerLog, err error) {
	var lowest slog.Level
	if err := lowest.UnmarshalText([]byte(level)); err != nil {
		return log, usagef("--log-level %s: write debug, info, warn or error", level)
	}
	log.levels = logs.NewLevels(lowest)
	if log.logger, err = logs.New(w, format, log.levels); err != nil {
		return log, usagef("--log-format: %w", err)
	}
	return log, nil
}
