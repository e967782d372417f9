package jsonl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
)

// Splitter splits a stream into JSON documents without validating them. A document ends with its closing bracket,
// so it may take several lines, as in the output of jq. A document without brackets ends with its line.
type Splitter struct {
	// Unwrap makes each element of an outermost array a document.
	Unwrap bool

	in       *bufio.Reader
	maxBytes int
	line     int64 // number of the line that is being read
	inArray  bool
	document []byte
}

// NewSplitter returns a Splitter for UTF-8 text whose documents have at most maxBytes.
func NewSplitter(in io.Reader, maxBytes int) *Splitter {
	return &Splitter{in: bufio.NewReaderSize(in, 64<<10), maxBytes: maxBytes, line: 1}
}

// Next returns the next document, which is valid until the next call, or io.EOF after the last. It returns the number
// of the document's first line, also with an error.
func (s *Splitter) Next() (document []byte, line int64, err error) {
	if err := s.skipSeparators(); err != nil {
		return nil, s.line, err
	}
	line = s.line
	err = s.readDocument()
	return s.document, line, err
}

func (s *Splitter) skipSeparators() error {
	for {
		r, _, err := s.in.ReadRune()
		switch {
		case errors.Is(err, io.EOF) && s.inArray:
			return errors.New("the input ends before the ] of its array")
		case err != nil:
			return err
		case r == '\n':
			s.line++
		case r == ' ', r == '\t', r == '\r', r == ',', r == '\ufeff': // each of several joined files may have a byte order mark
		case r == '[' && s.Unwrap && !s.inArray, r == ']' && s.inArray:
			s.inArray = !s.inArray
		default:
			return s.in.UnreadRune()
		}
	}
}

func (s *Splitter) readDocument() error {
	s.document = s.document[:0]
	depth, inString, afterBackslash := 0, false, false
	for len(s.document) < s.maxBytes {
		b, err := s.in.ReadByte()
		if errors.Is(err, io.EOF) {
			return nil // the parser reports an incomplete document
		} else if err != nil {
			return err
		}
		s.document = append(s.document, b)
		switch {
		case b == '\n':
			if s.line++; inString || depth == 0 {
				return nil
			}
		case afterBackslash:
			afterBackslash = false
		case b == '"':
			inString = !inString
		case inString:
			afterBackslash = b == '\\'
		case b == '{', b == '[':
			depth++
		case b == '}', b == ']':
			if depth--; depth <= 0 {
				return nil
			}
		}
	}
	return fmt.Errorf("the JSON does not end within %d bytes: a closing bracket is missing, or the record is too large", s.maxBytes)
}
