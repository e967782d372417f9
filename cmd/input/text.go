// Package input reads what people type and save: addresses, paths, and text files in the encodings that editors, shells and
// spreadsheets write. Package wire/amount reads durations and sizes.
//
//	text.go     text files in UTF-8 or UTF-16, with any line ends
//	path.go     paths that begin with ~
//	address.go  host:port; a scheme such as http:// in front of it is removed
//	password.go passwords in files
//
// Ambiguous input causes an error that says what to write instead. This package never converts the records that clients
// produce, because they are bytes and not text.
package input

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// ReadFile returns the text of a file that a person has written. A file of more than maxBytes is an error, since it
// is probably the wrong file.
func ReadFile(path string, maxBytes int64) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // an error cannot matter, since the file was only read
	info, err := file.Stat()
	switch {
	case err != nil:
		return "", err
	case info.IsDir():
		return "", fmt.Errorf("%s is a directory", path)
	case info.Size() > maxBytes:
		return "", fmt.Errorf("%s has %d bytes; at most %d are allowed", path, info.Size(), maxBytes)
	}
	text, err := ReadText(file, maxBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadText returns the text of a stream of at most maxBytes.
func ReadText(in io.Reader, maxBytes int64) (string, error) {
	content, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if err != nil {
		return "", err
	}
	if int64(len(content)) > maxBytes {
		return "", fmt.Errorf("more than %d bytes", maxBytes)
	}
	return Text(content)
}

// Stream returns a reader that converts UTF-16 to UTF-8, and drops the byte order mark at the start. Other bytes stay
// as they are. Unlike ReadText, it works for text of any length.
func Stream(in io.Reader) io.Reader { return &stream{raw: bufio.NewReader(in)} }

type stream struct {
	raw     *bufio.Reader
	decoded io.Reader // nil before the first read
}

func (s *stream) Read(p []byte) (int, error) {
	if s.decoded != nil {
		return s.decoded.Read(p)
	}
	if _, err := s.raw.Peek(1); err != nil {
		return 0, err
	}
	start, _ := s.raw.Peek(min(s.raw.Buffered(), 4)) // does not wait for more than a person has typed
	s.decoded = s.raw
	switch order := unmarkedUTF16(start); {
	case BeginsWithUTF16Mark(start), order == binary.LittleEndian:
		s.decoded = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(s.raw)
	case order == binary.BigEndian:
		s.decoded = unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewDecoder().Reader(s.raw)
	case bytes.HasPrefix(start, markUTF8):
		_, _ = s.raw.Discard(len(markUTF8)) // the bytes are in the buffer
	}
	return s.decoded.Read(p)
}

// Byte order marks at the start of a text.
var (
	markUTF8  = []byte{0xEF, 0xBB, 0xBF}
	markUTF16 = map[[2]byte]binary.ByteOrder{{0xFF, 0xFE}: binary.LittleEndian, {0xFE, 0xFF}: binary.BigEndian}
)

// BeginsWithUTF16Mark reports whether a text begins with the byte order mark of UTF-16.
func BeginsWithUTF16Mark(content []byte) bool {
	if len(content) < 2 {
		return false
	}
	_, marked := markUTF16[[2]byte(content)]
	return marked
}

// Text decodes the bytes of a text file: UTF-8, or UTF-16 as Windows PowerShell writes it. The result has no byte
// order mark, and each line ends in \n. Text in any other encoding is an error.
func Text(content []byte) (string, error) {
	if len(content) >= 2 {
		if order, marked := markUTF16[[2]byte(content)]; marked {
			return decodeUTF16(content[2:], order)
		}
	}
	content = bytes.TrimPrefix(content, markUTF8)
	if order := unmarkedUTF16(content); order != nil {
		return decodeUTF16(content, order)
	}
	for number, rest := 1, content; len(rest) > 0; number++ {
		var line []byte
		line, rest, _ = bytes.Cut(rest, []byte("\n"))
		if !utf8.Valid(line) {
			return "", fmt.Errorf("line %d is not UTF-8 text; save the file as UTF-8", number)
		}
		if bytes.IndexByte(line, 0) >= 0 {
			return "", fmt.Errorf("line %d has a zero byte: this is not a text file", number)
		}
	}
	return unixLines(string(content)), nil
}

// unmarkedUTF16 detects UTF-16 text that has no byte order mark, and returns its byte order. For any other text it returns nil. In
// UTF-16, every second byte of Latin characters is zero.
func unmarkedUTF16(content []byte) binary.ByteOrder {
	switch {
	case len(content) < 4 || len(content)%2 != 0:
		return nil
	case content[0] != 0 && content[1] == 0 && content[2] != 0 && content[3] == 0:
		return binary.LittleEndian
	case content[0] == 0 && content[1] != 0 && content[2] == 0 && content[3] != 0:
		return binary.BigEndian
	}
	return nil
}

func decodeUTF16(content []byte, order binary.ByteOrder) (string, error) {
	if len(content)%2 != 0 {
		return "", errors.New("the UTF-16 text ends within a character; save the file as UTF-8")
	}
	units := make([]uint16, len(content)/2)
	for i := range units {
		units[i] = order.Uint16(content[2*i:])
	}
	return unixLines(string(utf16.Decode(units))), nil
}

func unixLines(text string) string {
	if !strings.Contains(text, "\r") {
		return text
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}
