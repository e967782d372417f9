package group

import (
	"errors"
	"math"

	"github.com/troupe-mq/troupe/cluster/fields"
	"github.com/troupe-mq/troupe/wire"
)

// ErrMalformed is wrapped by all errors about malformed records of the offsets topic and about malformed metadata of
// consumers.
var ErrMalformed = errors.New("malformed group record")

// maxStringBytes limits the length of strings, because Kafka's older encoding has 16 bits for the length. Requests with
// longer strings are rejected.
const maxStringBytes = math.MaxInt16

// reader decodes the fields of records and of consumers' metadata.
type reader struct{ fields.Reader }

func newReader(b []byte, flexible bool) reader {
	return reader{fields.Reader{Rest: b, Flexible: flexible, Malformed: ErrMalformed}}
}

// version reads the version at the start of a value.
func (r *reader) version(highest int16) int16 {
	v := r.Int16()
	if r.Err == nil && (v < 0 || v > highest) {
		r.Fail("unknown version %d", v)
	}
	return v
}

func (r *reader) topicID() (id wire.TopicID) {
	copy(id[:], r.Take(len(id)))
	return id
}

// writer encodes the fields of records and of consumers' metadata.
type writer struct{ fields.Writer }

// newWriter returns a writer that appends to b.
func newWriter(b []byte, flexible bool) writer {
	return writer{fields.Writer{Written: b, Flexible: flexible}}
}

func (w *writer) topicID(v wire.TopicID) { w.Raw(v[:]) }
