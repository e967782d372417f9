package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// OpenToRead opens a file, and returns it with its size.
func OpenToRead(fsys FS, name string) (File, int64, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, 0, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// ReadFile reads a whole file. It returns an error if the file is larger than limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, size, err := OpenToRead(fsys, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	if size > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: ErrTooLarge}
	}
	content := make([]byte, size)
	return content, ReadFull(f, content, 0)
}

// ReadFull reads len(p) bytes at a position, or returns an error.
func ReadFull(r io.ReaderAt, p []byte, at int64) error {
	n, err := r.ReadAt(p, at)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
