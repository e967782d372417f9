package recording

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/troupe-mq/troupe/wire"
)

// maxCopied limits the size of a copy, in steps (see copier.steps). Now and then, a Recording replaces its oldest calls by
// a newer copy of the actor's state. The actor makes this copy between two calls, so copying must not take long.
const maxCopied = 4_000

// deepCopy returns a deep copy of the state of an actor's rules, given as a pointer. Later calls of the rules do not change the copy. deepCopy follows
// only pointers to types of the same package: other pointers lead to immutable messages, which need no copy. It also returns the size of the
// copy in steps. The copy is nil if the value is too large.
func deepCopy(value any) (copied any, steps int) {
	of := reflect.ValueOf(value)
	c := copier{rules: of.Type().Elem().PkgPath(), copies: make(map[pointer]reflect.Value)}
	to := c.pointer(of)
	if c.steps > maxCopied {
		return nil, c.steps
	}
	return to.Interface(), c.steps
}

type copier struct {
	rules  string                    // import path of the package with the rules
	copies map[pointer]reflect.Value // from each pointer in the original to the pointer to its copy
	steps  int                       // one for each call of separate, and one for every 64 bytes of a slice
}

type pointer struct {
	to unsafe.Pointer
	of reflect.Type
}

func pointerOf(v reflect.Value) pointer { return pointer{v.UnsafePointer(), v.Type()} }

// pointer returns a pointer to a deep copy.
func (c *copier) pointer(from reflect.Value) reflect.Value {
	key := pointerOf(from)
	to, known := c.copies[key]
	if !known {
		to = reflect.New(from.Type().Elem())
		c.copies[key] = to
		to.Elem().Set(from.Elem())
		c.separate(to.Elem())
	}
	return to
}

// separate turns v from a shallow copy into a deep copy. It replaces everything that v shares with the original by a new copy.
// v must be addressable.
func (c *copier) separate(v reflect.Value) {
	if c.steps++; c.steps > maxCopied || !c.shares(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, i := range c.sharingFields(v.Type()) {
			c.separate(accessible(v.Field(i)))
		}
	case reflect.Array:
		for i := range v.Len() {
			c.separate(v.Index(i))
		}
	case reflect.Slice:
		c.slice(v)
	case reflect.Map:
		c.table(v)
	case reflect.Pointer:
		if !v.IsNil() {
			v.Set(c.pointer(v))
		}
	case reflect.Interface:
		if view, ok := v.Interface().(wire.View); ok {
			v.Set(reflect.ValueOf(seenBy(view)))
		}
	default:
	}
}

func (c *copier) slice(v reflect.Value) {
	if v.IsNil() {
		return
	}
	const stepBytes = 64 // number of bytes whose copy counts as one step
	c.steps += v.Len() * int(v.Type().Elem().Size()) / stepBytes
	if c.steps > maxCopied {
		return
	}
	to := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(to, v)
	v.Set(to)
	if c.shares(v.Type().Elem()) {
		for i := range v.Len() {
			c.separate(v.Index(i))
		}
	}
}

func (c *copier) table(v reflect.Value) {
	if v.IsNil() {
		return
	}
	to := reflect.MakeMapWithSize(v.Type(), min(v.Len(), maxCopied))
	key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for entry := v.MapRange(); entry.Next() && c.steps <= maxCopied; {
		key.SetIterKey(entry)
		value.SetIterValue(entry)
		c.separate(key)
		c.separate(value)
		to.SetMapIndex(key, value)
	}
	v.Set(to)
}

var viewInterface = reflect.TypeFor[wire.View]()

// sharingFields returns the indexes of the fields of a struct for which shares returns true.
func (c *copier) sharingFields(t reflect.Type) (fields []int) {
	if known, ok := sharing.Load(t); ok {
		return known.([]int)
	}
	for i := range t.NumField() {
		if c.shares(t.Field(i).Type) {
			fields = append(fields, i)
		}
	}
	sharing.Store(t, fields)
	return fields
}

// sharing caches the results of sharingFields for all copiers. Copiers for different rules never need different
// results for a type: for example, only copiers for package replica copy types of package replica.
var sharing sync.Map // from reflect.Type to []int

// shares returns whether a simple assignment of a value of this type gives a copy that shares changeable memory with the
// original.
func (c *copier) shares(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Slice, reflect.Map:
		return true
	case reflect.Array:
		return c.shares(t.Elem())
	case reflect.Pointer:
		return t.Elem().PkgPath() == c.rules
	case reflect.Interface:
		return t == viewInterface
	case reflect.Struct:
		return len(c.sharingFields(t)) > 0
	default:
		return false
	}
}

// addressableCopy returns an addressable copy of a value.
func addressableCopy(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

// accessible lets reflection read and set an unexported field.
func accessible(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}
