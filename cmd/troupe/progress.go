package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progressInterval is the time between two updates of the progress line.
const progressInterval = 250 * time.Millisecond

// clearLine erases the current line of a terminal.
const clearLine = "\r\x1b[K"

// progress is a line on a terminal that shows the state of a command.
type progress struct {
	stop func()
	done sync.WaitGroup
}

// startProgress shows the text that line returns, and updates the text until end is called. It does nothing if w is
// not a terminal.
func startProgress(w io.Writer, line func() string) *progress {
	if !isTerminal(w) {
		return &progress{stop: func() {}}
	}
	ended := make(chan struct{})
	p := &progress{stop: func() { close(ended) }}
	p.done.Go(func() {
		ticker := time.NewTicker(progressInterval)
		defer ticker.Stop()
		shown := false
		for {
			select {
			case <-ticker.C:
				_, _ = io.WriteString(w, clearLine+line()) // ignore errors of the terminal
				shown = true
			case <-ended:
				if shown {
					_, _ = io.WriteString(w, clearLine)
				}
				return
			}
		}
	})
	return p
}

// reportLine writes a line for the user. It first erases the progress that a terminal may show.
func reportLine(w io.Writer, line string) {
	if isTerminal(w) {
		line = clearLine + line
	}
	_, _ = fmt.Fprintln(w, line) // ignore errors of the terminal
}

// end erases the line.
func (p *progress) end() {
	p.stop()
	p.done.Wait()
}
