//go:build !linux

package objects

import "os"

func writeBack(*os.File, int64) error { return nil }

func dropFromCache(*os.File) {}
