package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestRecordsAreReadAsWrittenOrStderrSaysWhyNot(t *testing.T) {
	slow.Test(t)
	const (
		payments = `syntax = "proto3"; message Paid { int32 cents = 1; } message Refunded { int32 cents = 1; }`
		refund   = `{"value":{"cents":5},"value_schema":{"type":"protobuf","id":3,"message":[1]}}`
		ada      = `{"id":0,"name":"Ada","tags":["admin"]}`
		order    = `{"at":"2026-01-31T09:00:00Z","price":-5}`
	)
	bootstrap, registry := brokerWithTopic(t), schematest.New(t)
	registry.Add("t-value", "avro", orderAvro)
	registry.Add("payments", "protobuf", payments)
	const withMap = `syntax = "proto3"; message M { map<bool, bool> m = 1; message Paid { int32 cents = 1; } }`
	registry.Add("mapped", "protobuf", withMap)
	avro := func(fields string) string {
		return "--value-schema=" + savedAs(t, "a.avsc", `{"type":"record","name":"R","fields":[`+fields+`]}`)
	}
	var (
		remote = "--schema-registry=" + registry.URL()
		proto  = "--value-schema=" + savedAs(t, "p.proto", payments)
		mapped = "--value-schema=" + savedAs(t, "m.proto", withMap)
		user   = avro(`{"name":"id","type":"int"},{"name":"name","type":"string"},{"name":"tags","type":{"type":"array","items":"string"}}`)
		orders = avro(`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"price","type":["null","int","double"]}`)
		quoted = avro(`{"name":"p","type":{"type":"bytes","logicalType":"decimal","precision":"10","scale":"2"}}`)
		job    = "--value-schema=" + savedAs(t, "j.proto", `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/protobuf/duration.proto";
			message Job { int32 id = 1; google.protobuf.Duration took = 3; confluent.type.Decimal cost = 4; }`)
	)
	// An empty text in out or in a note means that there must be none.
	for i, c := range []struct{ schema, line, write, writeNote, read, out, readNote string }{
		{schema: user, line: ada, out: ada, readNote: "2 records in all: value: it fits the schema both"},
		{schema: user, line: ada, read: "--value-prefix=no", out: ada},
		{schema: user, line: ada, read: "--value-prefix=yes", out: `"name":"admin"`},
		{proto, refund, "--json --value-schema-id=9", "as Refunded", "--json", `"id":9,"message":[1]`, ""},
		{remote, refund, "--json --value-subject=payments", "as Refunded", "--json", `"id":2,"message":[1]`, ""},
		{remote, refund, "--json --value-schema-id=2 --value-message=Paid", "as Paid", "--json", `"message":[0]`, ""},
		{proto, refund, "--json", "", "--value-message=Paid", `{"cents":5}`, "names the message [1], but is read as Paid"},
		{mapped, `{"cents":5}`, "--value-schema-id=9 --value-message=Paid", "counts the maps", "", `{"cents":5}`, "did not count maps"},
		{remote, `{"cents":5}`, "--value-subject=mapped --value-message=Paid", "", mapped + " --json", `"value_error"`, "use the registry instead of the file"},
		{schema: orders, line: order, read: "--where=at>=2026-01-31T10:00:00+01:00 --where=price<0", out: `{"int":-5}`},
		{schema: orders, line: order, read: "--where=at>1769850000", readNote: "2 records not compared: the field at"},
		{schema: orders, line: order, read: "--where=at>1769850000 --where=price>0"},
		{schema: job, line: `{"took":"120s","cost":{"value":"/gw=","scale":2}}`, read: "--where=took>5s --where=cost<0", out: "120s"},
		{"", `{"value":"\b\u0001\u0012\u0001x"}`, "--json", "", job + " --where=id=1", `{"id":1,"@unknown":"EgF4"}`, "no field with the number 2"},
		{remote, `{"value":"{\"id\":7}"}`, "--json", "not encoded", "", `{"id":7}`, "no schema id"},
		{quoted, `{"p":"1234"}`, "", `its precision is the text "10"`, "", "1234", "decimal in the schema is ignored"},
		{line: `{"a":1`, read: "--where=a!=2", readNote: "2 records not compared: the value is not JSON"},
	} {
		written := inProcess(t, c.line+"\n"+c.line, strings.Fields(fmt.Sprintln("produce t -p0", bootstrap, c.schema, c.write))...)
		read := inProcess(t, "", strings.Fields(fmt.Sprintln("consume t -p0 --until=end --offset", 2*i, bootstrap, c.schema, c.read))...)
		if written.code != exitDone || read.code != exitDone || strings.Count(written.err, "troupe:") > 1 {
			t.Fatalf("case %d: produce = %+v, consume = %+v; want success, and no note of produce twice", i, written, read)
		}
		for _, pair := range [][2]string{{strings.TrimSuffix(written.err, "2 records acknowledged\n"), c.writeNote}, {read.out, c.out}, {read.err, c.readNote}} {
			if got, want := pair[0], pair[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s written with %q and read with %q: output = %q, want %q", c.line, c.write, c.read, got, want)
			}
		}
	}
	checkStderr(t, inProcess(t, refund, "produce", "t", "--json", job, "--value-schema-id=9", bootstrap), exitFailed, "no message with the indexes [1]")
	checkStderr(t, inProcess(t, "", "consume", "t", "--key-prefix=no", bootstrap), exitUsage, "needs --key-schema")
	checkStderr(t, inProcess(t, "", "consume", "t", user, "--value-prefix=maybe", bootstrap), exitUsage, "yes, no or auto")
}
