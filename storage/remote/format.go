package remote

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// A manifest or page is a listHead, its entries, its epochs, and a checksum. A list of aborted transactions is the
// content of a chunk. All are the fields of the Go structs in their order, big-endian; a golden test guards the bytes.
const (
	listMagic     = "TROUPET\x01"
	checksumBytes = 4
	abortedBytes  = 16 // size of a wire.AbortedTransaction
	maxListBytes  = 64 << 20
	maxChunkBytes = 128 << 20 // above the largest batch
)

type listHead struct {
	Magic           [len(listMagic)]byte
	Name            tier.Name
	Entries, Epochs uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendFixed appends values of a fixed size, or slices of such values.
func appendFixed(b []byte, values ...any) []byte {
	for _, v := range values {
		var err error
		if b, err = binary.Append(b, binary.BigEndian, v); err != nil {
			panic("remote: " + err.Error())
		}
	}
	return b
}

func encodeList(name tier.Name, m *tier.Manifest) []byte {
	head := listHead{Name: name, Entries: uint32(len(m.Entries)), Epochs: uint32(len(m.Epochs))}
	copy(head.Magic[:], listMagic)
	return withChecksum(appendFixed(nil, head, m.Entries, m.Epochs))
}

func withChecksum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeList(name tier.Name, b []byte) (*tier.Manifest, error) {
	end := len(b) - checksumBytes
	if end < 0 || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errors.New("it has a wrong checksum")
	}
	var head listHead
	at, err := binary.Decode(b[:end], binary.BigEndian, &head)
	entryBytes := int64(head.Entries) * int64(binary.Size(tier.Entry{}))
	switch {
	case err != nil || string(head.Magic[:]) != listMagic:
		return nil, errors.New("it has an unknown format")
	case head.Name != name:
		return nil, errors.New("it has the content of another object")
	case int64(end-at) != entryBytes+int64(head.Epochs)*int64(binary.Size(tier.EpochStart{})):
		return nil, errors.New("it has a wrong length")
	}
	m := &tier.Manifest{Entries: make([]tier.Entry, head.Entries), Epochs: make([]tier.EpochStart, head.Epochs)}
	_, _ = binary.Decode(b[at:], binary.BigEndian, m.Entries) // the length is checked above
	_, _ = binary.Decode(b[at+int(entryBytes):], binary.BigEndian, m.Epochs)
	return m, validateList(name, m)
}

// validateList checks what readers rely on: the order, the sizes that they allocate, and that pages do not nest.
func validateList(name tier.Name, m *tier.Manifest) error {
	var end wire.Offset
	for _, e := range m.Entries {
		isPage := e.Object.Kind == tier.KindPage && name.Kind == tier.KindManifest
		isChunk := e.Object.Kind == tier.KindData && e.Bytes <= maxChunkBytes && e.Aborted <= maxChunkBytes/abortedBytes
		if !isPage && !isChunk || e.Bytes <= 0 || e.From < end || e.To <= e.From {
			return errors.New("it has an invalid entry")
		}
		end = e.To
	}
	for i := 1; i < len(m.Epochs); i++ {
		if m.Epochs[i].Start < m.Epochs[i-1].Start {
			return errors.New("its epochs are not sorted")
		}
	}
	return nil
}
