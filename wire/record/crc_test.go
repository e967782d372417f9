package record

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

func TestCRCEqualsStandardLibraryForEachSizeAndAlignment(t *testing.T) {
	data := noise(1<<20 + 100)
	for kib := 0; kib <= 1024; kib += 4 {
		for _, more := range []int{-1, 0, 1, 63} {
			from, before := kib/4%17, uint32(kib)*0x9e3779b9
			b := data[from : from+max(kib<<10+more, 0)]
			if got, want := UpdateCRC(before, b), crc32.Update(before, castagnoli, b); got != want {
				t.Fatalf("UpdateCRC(%#x, %d bytes from position %d) = %#x, want %#x", before, len(b), from, got, want)
			}
		}
	}
}

// BenchmarkCRC computes the checksums of batches of 1 MB in turn. The more batches there are, the fewer of them stay in the caches of the CPU.
func BenchmarkCRC(b *testing.B) {
	const batchBytes = 1_000_000
	for _, batches := range []int{1, 8, 256} {
		data := noise(batches * batchBytes)
		run := func(name string, update func(sum uint32, b []byte) uint32) {
			b.Run(fmt.Sprintf("batches=%d/%s", batches, name), func(b *testing.B) {
				b.SetBytes(batchBytes)
				for i := 0; b.Loop(); i++ {
					update(0, data[i%batches*batchBytes:][:batchBytes])
				}
			})
		}
		run("crc32", func(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) })
		run("UpdateCRC", UpdateCRC)
	}
}
