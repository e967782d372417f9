package disk

import (
	"errors"
	"io/fs"
	"syscall"
)

// ErrTooLarge is in the error of ReadFile for a file above the limit.
var ErrTooLarge = errors.New("the file is larger than any valid one")

// IsMissing returns whether err means that a file or directory does not exist.
func IsMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// IsFull returns whether err means a volume without free space, which is a temporary state and not a broken disk.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// IsOutOfDescriptors returns whether err means too many open files. Such an error is not a fault of the disk.
func IsOutOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
