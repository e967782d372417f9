package recording

import "reflect"

// sizeOf returns the bytes that a value in an interface keeps alive. It counts memory that the value shares with others, since a
// recording may outlive these others. The search ends early once the result is above maxPartBytes.
//
// Reflection cannot see that a string or a slice is a part of a larger allocation. So recorded values must not point into buffers of requests.
func sizeOf(value any) int {
	var s sizer
	s.boxed(reflect.ValueOf(value))
	return s.bytes
}

type sizer struct {
	bytes   int
	visited map[pointer]bool
}

// allocated returns at least the size that Go's allocator uses for n bytes.
func allocated(n int) int { return (n + n/4 + 15) &^ 15 }

// boxed adds a value that is stored in an interface.
func (s *sizer) boxed(v reflect.Value) {
	if v.IsValid() && v.Kind() != reflect.Pointer {
		s.bytes += allocated(int(v.Type().Size()))
	}
	s.referenced(v)
}

// referenced adds the memory to which a value refers, without the size of the value itself.
func (s *sizer) referenced(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		s.bytes += allocated(v.Len())
	case reflect.Struct:
		if v.Type() == timeType { // all times share their locations
			return
		}
		for i := range v.NumField() {
			s.referenced(v.Field(i))
		}
	case reflect.Slice:
		s.bytes += allocated(v.Cap() * int(v.Type().Elem().Size()))
		s.elements(v)
	case reflect.Array:
		s.elements(v)
	case reflect.Map:
		s.table(v)
	case reflect.Pointer:
		s.pointer(v)
	case reflect.Interface:
		s.boxed(v.Elem())
	default:
	}
}

func (s *sizer) elements(v reflect.Value) {
	if v.Type().Elem().Kind() <= reflect.Complex128 { // numbers refer to nothing
		return
	}
	for i := 0; i < v.Len() && s.bytes <= maxPartBytes; i++ {
		s.referenced(v.Index(i))
	}
}

// table adds a map. A map has a header, at least 8 slots, and one byte of control for each slot. After it has grown, less than half of
// its slots are in use.
func (s *sizer) table(v reflect.Value) {
	if v.IsNil() {
		return
	}
	const headerBytes = 128
	slots := max(v.Len()*16/7, 8)
	s.bytes += headerBytes + allocated(slots*int(v.Type().Key().Size()+v.Type().Elem().Size()+1))
	for entry := v.MapRange(); entry.Next() && s.bytes <= maxPartBytes; {
		s.referenced(entry.Key())
		s.referenced(entry.Value())
	}
}

func (s *sizer) pointer(v reflect.Value) {
	if v.IsNil() || s.visited[pointerOf(v)] || s.bytes > maxPartBytes {
		return
	}
	if s.visited == nil {
		s.visited = make(map[pointer]bool)
	}
	s.visited[pointerOf(v)] = true
	s.bytes += allocated(int(v.Type().Elem().Size()))
	s.referenced(v.Elem())
}
