package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// codec writes or reads commands, replies, records and snapshots. One method of a struct lists its fields, for
// writing and for reading:
//
//	func (c *RemoveBroker) fields(f *codec) {
//		number(f, &c.Broker)
//		f.bool(&c.Cancel)
//	}
//
// The functions below take pointers to fields. A codec that writes does not change the fields, since another goroutine may
// read them. A codec that reads sets a field to zero if an older version did not write it.
type codec struct {
	w       *writer // nil while reading
	r       *reader // nil while writing
	written int     // number of fields of the current struct that are written already
	longest int     // largest number of elements in a list that is read; 0 for no limit
}

func (f *codec) reads() bool { return f.w == nil }

// structure writes or reads a struct, as an array of its fields.
func (f *codec) structure(fields func(*codec)) {
	if f.reads() {
		_, outer := f.r.open()
		fields(f)
		f.r.close(outer)
		return
	}
	outer, start := f.written, f.w.open()
	f.written = 0
	fields(f)
	f.w.close(start, f.written)
	f.written = outer + 1
}

// each calls write for each value, or read if the codec reads.
func each[T any](f *codec, values []*T, write func(*writer, T), read func(*reader) T) {
	for _, v := range values {
		if f.reads() {
			*v = read(f.r)
		} else {
			write(f.w, *v)
			f.written++
		}
	}
}

func (f *codec) bool(v ...*bool)            { each(f, v, (*writer).bool, (*reader).bool) }
func (f *codec) float(v ...*float64)        { each(f, v, (*writer).float, (*reader).float) }
func (f *codec) topicID(v ...*wire.TopicID) { each(f, v, (*writer).topicID, (*reader).topicID) }
func (f *codec) optional(v ...**string)     { each(f, v, (*writer).optional, (*reader).optional) }
func (f *codec) failure(v ...*error)        { each(f, v, (*writer).failure, (*reader).failure) }

// number writes or reads integers. Reading fails if a number does not fit its field.
func number[T integer](f *codec, v ...*T) { each(f, v, writeNumber[T], readNumber[T]) }

// count writes or reads fields of type int, whose values must fit an int32.
func (f *codec) count(v ...*int) {
	each(f, v, func(w *writer, n int) { w.int(int64(n)) }, func(r *reader) int { return int(readNumber[int32](r)) })
}

func text[T ~string](f *codec, v ...*T) {
	each(f, v, func(w *writer, s T) { w.string(string(s)) }, func(r *reader) T { return T(r.string()) })
}

// bytes writes or reads byte slices. A codec that reads copies the bytes, and returns nil for an empty slice.
func (f *codec) bytes(v ...*[]byte) {
	each(f, v, (*writer).bytes, func(r *reader) []byte { return append([]byte(nil), r.bytes()...) })
}

// includes reports whether the caller must write or read the next fields of a struct. These fields are always read. They
// are written only if the parameter "wanted" is true.
func (f *codec) includes(wanted bool) bool { return f.reads() || wanted }

// trustedElements is the number of elements for which a reader allocates memory before it has read any of them.
// Memory for more elements is allocated as they are read, since malformed input can claim a list of any length.
const trustedElements = 1024

// elements writes or reads a list. element writes or reads one element. The reader appends to the list, so an
// empty list stays nil.
func elements[T any](f *codec, list *[]T, element func(*T, *codec)) {
	if !f.reads() {
		outer := f.written
		f.w.array(len(*list))
		for i := range *list {
			element(&(*list)[i], f)
		}
		f.written = outer + 1
		return
	}
	n, outer := f.r.open()
	if f.longest > 0 && n > f.longest {
		f.r.fail("a list of more than %d elements", f.longest)
	}
	for ; n > 0 && f.r.err == nil; n-- {
		end := len(*list)
		if end == cap(*list) {
			*list = slices.Grow(*list, min(n, max(3*end, trustedElements)))
		}
		*list = (*list)[:end+1]
		element(&(*list)[end], f)
	}
	f.r.close(outer)
}

// list writes or reads a list of structs. fields writes or reads the fields of one struct.
func list[T any](f *codec, list *[]T, fields func(*T, *codec)) {
	elements(f, list, func(v *T, f *codec) {
		f.structure(func(f *codec) { fields(v, f) })
	})
}

func numbers[T integer](f *codec, list *[]T) {
	elements(f, list, func(v *T, f *codec) { number(f, v) })
}

func texts[T ~string](f *codec, list *[]T) {
	elements(f, list, func(v *T, f *codec) { text(f, v) })
}

// nullable writes or reads a list for which nil and an empty list have different meanings. A bool before the list says
// whether it is nil.
func nullable[T any](f *codec, list *[]T, write func(*codec, *[]T)) {
	isNil := *list == nil
	f.bool(&isNil)
	write(f, list)
	switch {
	case !f.reads():
	case isNil:
		*list = nil
	case *list == nil:
		*list = []T{}
	}
}
