package definition

import (
	"fmt"
	"strings"
)

const (
	maxFindings     = 20
	maxFindingBytes = 1000
	maxSteps        = 1_000_000 // of one check
)

// Check returns the reasons why the reader cannot read what the writer wrote, or nothing if it can. Each reason begins
// with the path of a field. Schemas that are too complex to compare count as incompatible.
func Check(reader, writer *Definition) (reasons []string) {
	if reader.format != writer.format {
		return []string{fmt.Sprintf("schemaType: the reader has %s, but the writer has %s", reader.format, writer.format)}
	}
	defer func() {
		if cause := recover(); cause != nil {
			reasons = []string{fmt.Sprintf("schema: %v: %v", errPanic, cause)}
		}
	}()
	var found findings
	reader.form.check(writer.form, &found)
	if found.exhausted() {
		return []string{"schema: the reader and the writer are too complex to compare"}
	}
	return found.messages
}

// findings collects the results of one check, and counts its work.
type findings struct {
	messages []string
	steps    int
}

// add records a reason, unless there are enough of them.
func (f *findings) add(path, format string, args ...any) {
	if len(f.messages) < maxFindings {
		f.messages = append(f.messages, shorten(path)+": "+shorten(fmt.Sprintf(format, args...)))
	}
}

// step counts a small unit of work, and reports whether the check may go on.
func (f *findings) step() bool {
	f.steps++
	return !f.exhausted()
}

// stepOver is like step, for work that reads a text of any length.
func (f *findings) stepOver(text string) bool {
	f.steps += len(text) / 256
	return f.step()
}

// exhaust ends the check as too complex.
func (f *findings) exhaust() { f.steps = maxSteps + 1 }

func (f *findings) exhausted() bool { return f.steps > maxSteps }

// shorten removes the middle of a long text.
func shorten(text string) string {
	if len(text) <= maxFindingBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxFindingBytes/2]+"..."+text[len(text)-maxFindingBytes/2:], "")
}
