//go:build !linux

package testbed

// reserve does nothing on this system.
func reserve(int) bool { return true }
