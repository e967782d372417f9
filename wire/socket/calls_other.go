//go:build !linux

package socket

import "errors"

// Read fails on this system, which has no Socket.
func Read(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func write(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
