//go:build !linux

package config

// isMountPoint returns false, because the container image runs only on Linux.
func isMountPoint(string) bool { return false }

// checkWritable returns nil, because the container image runs only on Linux.
func checkWritable(string) error { return nil }
