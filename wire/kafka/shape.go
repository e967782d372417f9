package kafka

import "math"

// maxElements limits the elements in one request: topics, partitions, configs, tags. Without this limit, a small request could take much
// memory: an element may have a single byte in the request, but takes some tens of bytes once it is decoded.
const maxElements = 256 << 10

// shape is the layout of a request's body. The broker checks each body against its shape before kmsg decodes it. The check
// allocates no memory, and refuses a body that is shorter than its counts and lengths say. The check is needed because kmsg trusts
// the counts too much. kmsg allocates an array with up to one element for each remaining byte of the frame, and loops over any
// number of tagged fields.
type shape struct {
	flexible int16 // the first flexible version
	fields   []field
	tags     []field // tagged fields with known content
}

// field is a part of a shape. Requests have this field in the versions from field.since to field.until, inclusive.
type field struct {
	kind         fieldKind
	size         int // size of a fixed field, in bytes
	since, until int16
	tag          uint32
	fields       []field // fields of an array element or a nested structure
	tags         []field
}

type fieldKind uint8

const (
	fixed          fieldKind = iota
	text                     // string that must not be null
	nullableText             // string or null
	rawBytes                 // bytes that must not be null
	array                    // array of structures, which have tagged fields; null counts as empty
	values                   // array of single values, without tagged fields
	nullableStruct           // one byte, which is -1 for null, and then a structure
	structure                // content of a tagged field
)

func bytesOf(n int) field    { return field{kind: fixed, size: n, until: math.MaxInt16} }
func str() field             { return field{kind: text, until: math.MaxInt16} }
func blob() field            { return field{kind: rawBytes, until: math.MaxInt16} }
func nullableStr() field     { return field{kind: nullableText, until: math.MaxInt16} }
func list(of ...field) field { return field{kind: array, fields: of, until: math.MaxInt16} }
func listOf(value field) field {
	return field{kind: values, fields: []field{value}, until: math.MaxInt16}
}

func maybe(of ...field) field { return field{kind: nullableStruct, fields: of, until: math.MaxInt16} }

func (f field) from(version int16) field { f.since = version; return f }
func (f field) upTo(version int16) field { f.until = version; return f }

// inTag returns a tagged field with the given content.
func inTag(tag uint32, of ...field) field {
	return field{kind: structure, tag: tag, fields: of, until: math.MaxInt16}
}

// walker checks a body against a shape.
type walker struct {
	decoder
	version  int16
	elements int
}

// fits reports whether body is a whole request of that version. Further bytes at the end are allowed, as in Kafka.
func (s *shape) fits(body []byte, version int16) bool {
	_, fits := s.measure(body, version)
	return fits
}

// measure does the same as fits, and also returns the number of elements and tagged fields.
func (s *shape) measure(body []byte, version int16) (elements int, fits bool) {
	w := walker{decoder: decoder{rest: body, flexible: version >= s.flexible}, version: version}
	w.structure(s.fields, s.tags)
	return w.elements, !w.bad
}

func (w *walker) structure(fields, tags []field) {
	for i := range fields {
		f := &fields[i]
		if w.version < f.since || w.version > f.until {
			continue
		}
		if w.field(f); w.bad {
			return
		}
	}
	if w.flexible {
		w.tagged(tags)
	}
}

func (w *walker) field(f *field) {
	switch f.kind {
	case fixed:
		w.take(f.size)
	case text:
		w.take(w.stringLength())
	case nullableText:
		w.nullable(w.stringLength())
	case rawBytes:
		w.take(w.bytesLength())
	case array:
		for n := w.elementCount(); n > 0 && !w.bad; n-- {
			w.structure(f.fields, f.tags)
		}
	case values:
		for n := w.elementCount(); n > 0 && !w.bad; n-- {
			w.field(&f.fields[0])
		}
	case nullableStruct:
		if there := w.take(1); there != nil && int8(there[0]) != null {
			w.structure(f.fields, f.tags)
		}
	case structure:
		w.structure(f.fields, f.tags)
	}
}

// elementCount reads the length of an array; null counts as 0. It fails if the body is too short for so many elements, or if the request has
// more than maxElements in total.
func (w *walker) elementCount() int {
	n := w.arrayLength()
	if n == null {
		return 0
	}
	w.elements += n
	if n < 0 || n > len(w.rest) || w.elements > maxElements {
		w.fail()
		return 0
	}
	return n
}

// tagged skips tagged fields, and checks the content of the known ones.
func (w *walker) tagged(known []field) {
	n := w.uvarint()
	w.elements += int(min(n, maxElements))
	if w.elements > maxElements {
		w.fail()
	}
	for ; n > 0 && !w.bad; n-- {
		tag := w.uvarint()
		content := w.take(int(w.uvarint()))
		for i := range known {
			if known[i].tag != tag || w.bad {
				continue
			}
			after := w.rest
			w.rest = content
			if w.field(&known[i]); w.bad {
				return
			}
			w.rest = after
		}
	}
}
