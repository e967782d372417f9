//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package disk

import (
	"os"
	"syscall"
)

func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }
