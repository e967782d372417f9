//go:build !linux

package main

import "syscall"

// endWithThread returns nil: only Linux can end a process with its parent.
func endWithThread() *syscall.SysProcAttr { return nil }
