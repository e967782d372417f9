package main

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/troupe-mq/troupe/cmd/input"
)

// readLines returns all lines, and the error after them unless it is io.EOF.
func readLines(in io.Reader, maximum int) (lines [][]byte, err error) {
	reader := newLineReader(in, maximum)
	for {
		line, err := reader.next()
		if errors.Is(err, io.EOF) {
			return lines, nil
		}
		if err != nil {
			return lines, err
		}
		lines = append(lines, line)
	}
}

func TestLineReaderSplitsOnlyAtLF(t *testing.T) {
	long := strings.Repeat("x", 3*readBytes)
	for _, c := range []struct {
		name, in string
		want     []string
	}{
		{"nothing", "", nil},
		{"one line", "a\n", []string{"a"}},
		{"the last line has no LF", "a\nb", []string{"a", "b"}},
		{"CR belongs to the record", "a\r\nb\r\n\r\n", []string{"a\r", "b\r", "\r"}},
		{"empty lines are records", "\n\na\n\n", []string{"", "", "a", ""}},
		{"bytes that are no text", "\x00\xff\n\xfe", []string{"\x00\xff", "\xfe"}},
		{"longer than the buffer", "a\n" + long + "\nb", []string{"a", long, "b"}},
		{"longer than the buffer and without LF", long, []string{long}},
		{"as long as the buffer", long[:readBytes] + "\n" + long[:readBytes-1] + "\nx", []string{long[:readBytes], long[:readBytes-1], "x"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines, err := readLines(strings.NewReader(c.in), len(long))
			if err != nil || len(lines) != len(c.want) {
				t.Fatalf("lines = %d, %v, want %d", len(lines), err, len(c.want))
			}
			// The lines are compared only after the last read. So the test detects a line that the next read has overwritten.
			for i, line := range lines {
				if line == nil || string(line) != c.want[i] {
					t.Errorf("line %d begins with %.20q and has %d bytes (nil: %t), want %.20q and %d bytes",
						i+1, line, len(line), line == nil, c.want[i], len(c.want[i]))
				}
			}
		})
	}
}

func TestLineReaderRejectsLineAboveMaximum(t *testing.T) {
	for _, size := range []int{101, chunkBytes, 2*readBytes + 1, 2*readBytes + 100} {
		lines, err := readLines(strings.NewReader("ok\n"+strings.Repeat("x", size)+"\nmore"), size-1)
		var tooLong *lineTooLongError
		if !errors.As(err, &tooLong) || tooLong.line != 2 || len(lines) != 1 {
			t.Errorf("second line of %d bytes: %d lines, error %v; want 1 line, and a lineTooLongError for line 2", size, len(lines), err)
		}
	}
}

func TestLineReaderRejectsEndlessLineEarly(t *testing.T) {
	var tooLong *lineTooLongError
	if _, err := readLines(endless{}, 2*readBytes); !errors.As(err, &tooLong) {
		t.Errorf("error = %v, want a lineTooLongError", err)
	}
}

// endless is a line that never ends.
type endless struct{}

func (endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

func TestLineReaderReturnsReadError(t *testing.T) {
	broken := errors.New("disk gone")
	_, err := readLines(io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(broken)), 100)
	if !errors.Is(err, broken) {
		t.Errorf("error = %v, want the error of the reader", err)
	}
}

// FuzzLines checks that the lines, each with an LF, equal the input. The input may lack the last LF. If the input is text in UTF-16, the
// result must be errUTF16.
func FuzzLines(f *testing.F) {
	f.Add([]byte("a\r\n\nb"))
	f.Add([]byte("\n\n\n"))
	f.Add([]byte("\xff\xfea\x00\n\x00"))
	f.Add([]byte("\xff"))
	f.Fuzz(func(t *testing.T, in []byte) {
		lines, err := readLines(iotest.HalfReader(bytes.NewReader(in)), len(in))
		if input.BeginsWithUTF16Mark(in) {
			if len(lines) > 0 || !errors.Is(err, errUTF16) {
				t.Errorf("text in UTF-16 gives %d lines, error %v; want none, and errUTF16", len(lines), err)
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		got := append(bytes.Join(lines, []byte("\n")), '\n')
		if len(lines) == 0 {
			got = nil
		}
		want := in
		if len(in) > 0 && in[len(in)-1] != '\n' {
			want = append(bytes.Clone(in), '\n')
		}
		if !bytes.Equal(got, want) {
			t.Errorf("joined lines = %q, want %q", got, want)
		}
	})
}

func TestLineReaderRefusesUTF16(t *testing.T) {
	for name, text := range map[string]string{
		"little endian": "\xff\xfea\x00;\x00b\x00\r\x00\n\x00c\x00",
		"big endian":    "\xfe\xff\x00a\x00;\x00b\x00\r\x00\n\x00c",
	} {
		lines, err := readLines(strings.NewReader(text), 100)
		if len(lines) > 0 || err == nil || !strings.Contains(err.Error(), "iconv -f UTF-16 -t UTF-8") {
			t.Errorf("%s: %d lines, error %v; want none, and an error that names iconv", name, len(lines), err)
		}
	}
	if lines, err := readLines(strings.NewReader("a\n\xff\xfeb\n"), 100); len(lines) != 2 || err != nil {
		t.Errorf("text with the UTF-16 mark after its first line: %d lines, %v; want 2 lines", len(lines), err)
	}
}
