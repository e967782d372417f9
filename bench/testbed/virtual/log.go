package virtual

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
)

// Log has the messages of all brokers of a world. With TROUPE_TEST_LOG=1, they also go to standard error.
type Log struct {
	mu    sync.Mutex
	lines []string
	from  int // first line of Summary
}

// Logger returns a logger for the test's own messages.
func (l *Log) Logger() *slog.Logger { return l.logger("test", slog.LevelInfo) }

func (l *Log) logger(on string, level slog.Leveler) *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: level})).With("on", on)
}

// Write adds one line.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	if os.Getenv("TROUPE_TEST_LOG") != "" {
		return os.Stderr.Write(line)
	}
	return len(line), nil
}

// Lines returns all lines so far. The caller must not change them.
func (l *Log) Lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines
}

// Reset makes Summary leave out the lines so far.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.from = len(l.lines)
}

// Summary returns the first line of each broker with each warning or error.
func (l *Log) Summary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var summary strings.Builder
	seen := map[string]bool{}
	for _, line := range l.lines[l.from:] {
		_, untimed, _ := strings.Cut(line, " ")
		message, rest, _ := strings.Cut(untimed, " on=")
		if key := message + strings.Fields(rest)[0]; !seen[key] && !strings.HasPrefix(message, "level=INFO") {
			seen[key] = true
			summary.WriteString(line)
		}
	}
	return summary.String()
}

// save writes all lines to a file that outlasts the test, and returns a sentence with its name.
func (l *Log) save() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := os.CreateTemp("", "troupe-virtual-*.log")
	if err == nil {
		_, err = f.WriteString(strings.Join(l.lines, ""))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Sprintf("cannot save the log of the brokers: %v", err)
	}
	return "the log of the brokers is in " + f.Name()
}
