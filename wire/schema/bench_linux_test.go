package schema

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

const order = `{"id":81733,"at":"2026-01-31T09:00:00.123Z","price":19.95,"paid":true,"customer":{"id":7,"name":"Ada"},` +
	`"items":[{"sku":"A-1","count":2},{"sku":"B-2","count":1}],"tags":{"via":"web"},"note":"%s"}`

var orderSchemas = [][2]string{
	{typeAvro, `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"price","type":` + avscDecimal + `},{"name":"paid","type":"boolean"},
		{"name":"customer","type":{"type":"record","name":"C","fields":[{"name":"id","type":"int"},{"name":"name","type":"string"}]}},
		{"name":"items","type":{"type":"array","items":{"type":"record","name":"I","fields":[{"name":"sku","type":"string"},{"name":"count","type":"int"}]}}},
		{"name":"tags","type":{"type":"map","values":"string"}},{"name":"note","type":["null","string"]}]}`},
	{typeProtobuf, `syntax = "proto3"; import "google/protobuf/timestamp.proto";
		message Order { int64 id = 1; google.protobuf.Timestamp at = 2; double price = 3; bool paid = 4; C customer = 5;
			repeated I items = 6; map<string, string> tags = 7; string note = 8; }
		message C { int32 id = 1; string name = 2; } message I { string sku = 1; int32 count = 2; }`},
	{typeJSON, `{"type":"object"}`},
}

// BenchmarkDecode measures how many records of 200 B one core decodes, including the lookup of their schema.
func BenchmarkDecode(b *testing.B) {
	fake := schematest.New(b)
	d := Decoder{Registry: connect(b, RegistryConfig{URL: fake.URL()})}
	for _, c := range orderSchemas {
		fake.Add(c[0], c[0], c[1])
		s, id, err := d.Registry.BySubject(b.Context(), c[0], "")
		if err != nil {
			b.Fatal(err)
		}
		var data []byte
		for n := 0; len(data) < 200; n++ {
			data = append(id.AppendPrefix(nil), mustEncode(b, s, fmt.Sprintf(order, strings.Repeat("x", n)))...)
		}
		b.Run(c[0], func(b *testing.B) {
			b.ReportAllocs()
			var got Decoded
			began := cpuTime(b)
			for b.Loop() {
				if got = d.Decode(b.Context(), got.JSON[:0], Value, data, nil); got.JSON == nil {
					b.Fatal(got.Err)
				}
			}
			b.ReportMetric(float64(b.N)/(cpuTime(b)-began).Seconds(), "records/cpu-s")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
