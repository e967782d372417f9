package catalog

import (
	"crypto/md5" //nolint:gosec // Confluent's GUID; equality goes by SHA-256
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// Schema is what an id means. It is immutable.
type Schema struct {
	wire.SchemaText

	ID   int32
	GUID GUID
	// Metadata and RuleSet come only from the log of a foreign registry. Clients need them, for example to decrypt fields.
	Metadata, RuleSet json.RawMessage

	content digest                  // of the stored text
	words   words                   // likewise
	summary atomic.Pointer[summary] // nil until an Examiner has needed it
}

// Version is a schema in a subject. It is immutable.
type Version struct {
	*Schema

	Subject string
	Number  int32
	Deleted bool // soft-deleted: hidden from lists, but its id resolves
}

// Latest is the number by which clients name the newest version of a subject.
const Latest = -1

// GUID names a schema in the header of a record.
type GUID [16]byte

// String returns the GUID as a UUID.
func (g GUID) String() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

// usualTextBytes is the size up to which a text is hashed on the stack. Copies on the heap raise the memory of a broker that loads its catalog.
const usualTextBytes = 8 << 10

// guidOf computes a GUID as Confluent's registry does for a schema without metadata and rules.
func guidOf(s wire.SchemaText) GUID {
	hashed := append(make([]byte, 0, usualTextBytes), s.Text...)
	for _, r := range s.References {
		hashed = binary.BigEndian.AppendUint32(append(hashed, r.Name+r.Subject...), uint32(r.Version))
	}
	return md5.Sum(hashed) //nolint:gosec // see the import
}

// digest is equal for schemas with the same format, text and references.
type digest [sha256.Size]byte

func digestOf(s wire.SchemaText) digest {
	references := slices.SortedFunc(slices.Values(s.References), func(a, b wire.SchemaReference) int { return strings.Compare(a.Name, b.Name) })
	hashed := fmt.Appendf(make([]byte, 0, usualTextBytes), "%q%d", s.Format, len(references))
	for _, r := range references {
		hashed = fmt.Appendf(hashed, "%q%q%d", r.Name, r.Subject, r.Version)
	}
	return sha256.Sum256(append(append(hashed, '\n'), s.Text...))
}
