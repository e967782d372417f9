//go:build !linux

package objects

import "os"

func dropFromCache(*os.File) {}
