package main

import (
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
)

// checkStart returns an error if a broker of a cluster cannot restart with a configuration that config.Load has accepted. It only
// logs the settings that a new broker refuses, since a running cluster may have them. It opens no port, and writes no file.
func checkStart(cfg config.Config, log *slog.Logger, stdout io.Writer) error {
	for _, o := range cfg.Objections {
		node.LogObjection(log, o)
	}
	if err := cfg.CheckFiles(time.Now, log); err != nil { //nolint:forbidigo // the command line's clock
		return &usageError{err}
	}
	_, err := fmt.Fprintln(stdout, "a broker of a cluster accepts these settings")
	return err
}
