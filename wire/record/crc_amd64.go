//go:build !purego

package record

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

// This file computes the CRC-32C of large batches. Such a batch is usually no longer in the fast caches of the CPU when it is checked.
// Package crc32 then spends most of its time waiting for memory, because it reads three short ranges at a time, and the CPU cannot
// predict the next addresses. The code here reads three long ranges, called lanes, and requests their bytes in advance. BenchmarkCRC
// compares the two.
const (
	laneBytes  = 32 << 10
	blockBytes = 3 * laneBytes
)

// laneSums returns the CRC register after each of the three lanes of a block. For the first lane, the register begins with the parameter
// "first". For the other two, it begins with 0.
//
//go:noescape
func laneSums(first uint32, block *[blockBytes]byte) (a, b, c uint32)

// updateBlocks adds all whole blocks at the beginning of b to a checksum. It returns the new checksum and the remaining bytes.
func updateBlocks(sum uint32, b []byte) (newSum uint32, rest []byte) {
	for cpu.X86.HasSSE42 && len(b) >= blockBytes {
		// A checksum is the inverted register. A CRC is linear: the register after two lanes is the register of the second lane
		// alone, XOR the register that the first lane would have after laneBytes further zeros.
		first, second, third := laneSums(^sum, (*[blockBytes]byte)(b))
		sum = ^(afterZeroLane(afterZeroLane(first)^second) ^ third)
		b = b[blockBytes:]
	}
	return sum, b
}

// afterZeroLane returns the value of a CRC register after laneBytes zeros.
func afterZeroLane(register uint32) (after uint32) {
	for i := range zeroLaneBits {
		after ^= zeroLaneBits[i] & -(register >> i & 1)
	}
	return after
}

// zeroLaneBits[i] is the value of a CRC register after laneBytes zeros, if only its bit i was set before them.
var zeroLaneBits = func() (table [32]uint32) {
	zeros := make([]byte, laneBytes)
	for i := range table {
		table[i] = ^crc32.Update(^(1 << i), castagnoli, zeros)
	}
	return table
}()
