//go:build !linux

package disk

import (
	"errors"
	"math"
	"os"
)

// Troupe can be built and tried on other systems than Linux, but is meant to run in production on Linux only.

func syncData(f *os.File) error { return f.Sync() }

func withDirectWrites(f *osFile) File { return f }

// WriteBack does nothing on this system.
func WriteBack(*os.File, int64) error { return nil }

func volumeSpace(string) (total, free int64, err error) { return math.MaxInt64, math.MaxInt64, nil }

func diskOf(string) (device uint64, size, free int64, err error) {
	return 0, 0, 0, errors.ErrUnsupported
}

func openVolume(string) (Volume, error) { return nil, errors.ErrUnsupported }

func mountOf(string) string { return "" }

// FileSystemType returns "", which means unknown.
func FileSystemType(string) string { return "" }

// BootID returns "", which means unknown.
func BootID() string { return "" }

// OpenFileLimit returns an assumed limit of open files, not the real limit of this process.
func OpenFileLimit() int { return 1024 }
