package main

import "syscall"

// endWithThread makes the kernel kill a process when the thread that started it ends, also after kill -9.
func endWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
