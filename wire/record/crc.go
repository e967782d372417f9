package record

import (
	"encoding/binary"
	"hash/crc32"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// VerifyCRC reports whether the checksum of a whole batch is right.
func VerifyCRC(batch []byte) bool {
	return len(batch) >= HeaderBytes && UpdateCRC(0, batch[AttributesAt:]) == binary.BigEndian.Uint32(batch[CRCAt:])
}

func setCRC(batch []byte) {
	binary.BigEndian.PutUint32(batch[CRCAt:], UpdateCRC(0, batch[AttributesAt:]))
}

// UpdateCRC adds the bytes of b to a CRC-32C, and returns the new checksum. The checksum of no bytes is 0.
func UpdateCRC(sum uint32, b []byte) uint32 {
	sum, rest := updateBlocks(sum, b)
	return crc32.Update(sum, castagnoli, rest)
}
