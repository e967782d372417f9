//go:build !linux && !darwin && !dragonfly && !freebsd && !netbsd && !openbsd

package disk

import (
	"errors"
	"os"
)

// lockFile returns an error, because this package has no file lock for this operating system. Without a lock, two
// brokers could write to one directory and destroy its data.
func lockFile(*os.File) error { return errors.ErrUnsupported }
