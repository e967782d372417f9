//go:build !linux

package measure

import (
	"errors"
	"fmt"
)

// DropFromCache returns an error, because it works only on Linux.
func DropFromCache(name string) error {
	return fmt.Errorf("remove %s from the page cache: %w: run this on Linux", name, errors.ErrUnsupported)
}

// TouchMemory does nothing on systems other than Linux.
func TouchMemory(int64) error { return nil }
