package kafka

import (
	"flag"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var thorough = flag.Bool("thorough", false, "try all inputs of random tests, not only a third of them")

// sampleOf returns how many inputs a random test tries: all of them with -thorough, otherwise a third.
func sampleOf(all uint64) uint64 {
	if *thorough {
		return all
	}
	return all / 3
}

func randomSource() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// fill sets every field of a request to a random value. Arrays get at most three elements.
func fill(v reflect.Value, r *rand.Rand) {
	switch v.Kind() {
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[kmsg.Tags]() {
			if r.IntN(3) == 0 {
				v.Addr().Interface().(*kmsg.Tags).Set(100+r.Uint32N(5), []byte("tagged"))
			}
			return
		}
		for i := range v.NumField() {
			if v.Type().Field(i).Name != "Version" {
				fill(v.Field(i), r)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte("bytes"))
			return
		}
		n := r.IntN(4)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			if d, ok := v.Index(i).Addr().Interface().(interface{ Default() }); ok {
				d.Default()
			}
			fill(v.Index(i), r)
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), r)
		}
	case reflect.Pointer:
		if r.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), r)
		}
	case reflect.String:
		v.SetString([]string{"", "a", "orders", "a-rather-long-name-of-something"}[r.IntN(4)])
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(r.Int64N(100) - 3)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(r.Uint64N(100))
	case reflect.Float64:
		v.SetFloat(r.Float64())
	default:
		panic("fields of this kind are not supported: " + v.Kind().String())
	}
}

// eachVersion calls f for every supported version of every API.
func eachVersion(f func(a *api, version int16)) {
	for i := range apis {
		for version := apis[i].min; version <= apis[i].max; version++ {
			f(&apis[i], version)
		}
	}
}

// A shape is the layout of a request's body. The broker checks each body against its shape before kmsg decodes it.
func TestShapesMatchKmsg(t *testing.T) {
	r := randomSource()
	eachVersion(func(a *api, version int16) {
		if a.key == keyProduce {
			return // the shape of this request has no fields: produceRequest.parse checks the body
		}
		for range sampleOf(50) {
			q := kmsg.RequestForKey(a.key)
			q.SetVersion(version)
			fill(reflect.ValueOf(q).Elem(), r)
			if q.IsFlexible() != (version >= a.shape.flexible) {
				t.Fatalf("%s version %d: flexible in kmsg = %v, want the same in the shape", a.name, version, q.IsFlexible())
			}
			body := q.AppendTo(nil)
			w := walker{decoder: decoder{rest: body, flexible: q.IsFlexible()}, version: version}
			w.structure(a.shape.fields, a.shape.tags)
			if w.bad || len(w.rest) > 0 {
				t.Fatalf("%s version %d: bytes left over after the shape = %d, malformed = %t, want 0 and false for request %x",
					a.name, version, len(w.rest), w.bad, body)
			}
			for n := range body {
				if a.shape.fits(body[:n], version) {
					again := kmsg.RequestForKey(a.key)
					again.SetVersion(version)
					if err := again.ReadFrom(body[:n]); err != nil {
						t.Fatalf("%s version %d: the shape accepts the first %d of %d bytes, want them refused as in kmsg: %v",
							a.name, version, n, len(body), err)
					}
				}
			}
		}
	})
}

func TestShapeRefusesTooLargeCounts(t *testing.T) {
	manyTopics := []byte{0x7f, 0xff, 0xff, 0xff, 0}
	if metadataShape.fits(manyTopics, 8) {
		t.Error("the shape accepts an array of 2^31-1 topics in 5 bytes, want it refused")
	}
	manyTags := []byte{0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0}
	if metadataShape.fits(manyTags, 12) {
		t.Error("the shape accepts 4 billion tagged fields in 2 bytes, want them refused")
	}
	withTag := shape{tags: []field{inTag(1, bytesOf(4))}}
	if !withTag.fits([]byte{1, 1, 5, 0, 0, 0, 0, 0}, 0) || withTag.fits([]byte{1, 1, 9, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f}, 0) {
		t.Error("the shape refuses a valid tagged field or accepts an invalid one, want the content of the field checked")
	}
	elements := append([]byte{0x00, 0x10, 0x00, 0x00}, make([]byte, 4<<20)...)
	if metadataShape.fits(elements, 1) {
		t.Error("the shape accepts a million topics, want them refused")
	}
}
