//go:build !amd64 || purego

package record

// updateBlocks leaves all bytes to package crc32. Only amd64 has faster code for large batches.
func updateBlocks(sum uint32, b []byte) (newSum uint32, rest []byte) { return sum, b }
