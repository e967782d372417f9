package registry_test

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
)

func TestFranzGoUsesAllFormatsAtAnyBroker(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		t, ctx, c := w.T, w.T.Context(), found(w, 3)
		writer := visit(w, c.Brokers[1]).franz()
		readers := []*sr.Client{visit(w, c.Brokers[2]).franz(), visitor{transport: w.Connect(c.Brokers...).SchemaRegistry(), url: "http://a.invalid"}.franz()}
		for format, texts := range map[sr.SchemaType][2]string{
			sr.TypeAvro:     {`{"type":"record","name":"R","fields":[{"name":"price","type":"%s"}]}`, "int"},
			sr.TypeProtobuf: {`syntax = "proto3"; message R { %s price = 1; }`, "int32"},
			sr.TypeJSON:     {`{"type":"object","properties":{"price":{"type":"%s"}}}`, "integer"},
		} {
			subject := "a/b %" + format.String()
			first, other := sr.Schema{Type: format, Schema: fmt.Sprintf(texts[0], texts[1])}, sr.Schema{Type: format, Schema: fmt.Sprintf(texts[0], "string")}
			created := must(writer.CreateSchema(ctx, subject, first))
			for _, reader := range readers {
				if got := must(reader.SchemaByID(ctx, created.ID)); !reflect.DeepEqual(got, created.Schema) || got.Type != format {
					t.Errorf("schema by id = %+v, want %+v", got, created.Schema)
				}
				serialized := must(reader.SchemaByID(sr.WithParams(ctx, sr.Format("serialized")), created.ID))
				if got := must(reader.LookupSchema(ctx, subject, serialized)); got.ID != created.ID || (serialized.Schema != got.Schema.Schema) != (format == sr.TypeProtobuf) {
					t.Errorf("lookup of %+v = %+v, want id %d, and a descriptor only for Protobuf", serialized, got, created.ID)
				}
				if got := must(reader.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, -1, other)); got.Is || !strings.Contains(fmt.Sprint(got.Messages), "price") {
					t.Errorf("check of another type = %+v, want a refusal that names the field", got)
				}
			}
			if got := writer.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, subject)[0]; got.Err != nil || got.Level != sr.CompatNone {
				t.Errorf("new level = %+v, want NONE", got)
			}
			must(writer.CreateSchema(ctx, subject, other))
			if got := must(readers[1].DeleteSubject(ctx, subject, sr.SoftDelete)); len(got) != 2 {
				t.Errorf("deleted versions = %v, want 2", got)
			}
		}
	})
}

func TestCallsAnswerInConfluentsForm(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		v := visit(w, found(w, 1).Brokers[0])
		v.play(`
			GET / => {}
			GET /contexts => ["."]
			GET /schemas/types => ["JSON","PROTOBUF","AVRO"]
			GET /subjects => []
			POST /subjects/s/versions?normalize=False {"schema":"\"int\"","metadata":{"tags":{}},"ruleSet":null,"id":-1} => {"id":1}
			POST /subjects/s/versions/ {"schema":"\"long\""} => {"id":2}
			POST /subjects/s/versions {"schema":"\"string\""} => error 409:
			POST /subjects/t%2Fu/versions {"schema":"\"int\""} => {"id":1}
			POST /subjects/s {"schema":"{\"type\":\"int\"}"} => {"subject":"s","version":1,"id":1,"schema":"\"int\""}
			POST /subjects/s {"schema":"\"null\""} => error 40403
			POST /subjects/x {"schema":"\"null\""} => error 40401
			POST /compatibility/subjects/s/versions/1 {"schema":"\"int\""} => {"is_compatible":true}
			POST /compatibility/subjects/s/versions {"schema":"\"int\""} => {"is_compatible":false}
			GET //subjects?limit=-1&subjectPrefix=:*: => ["s","t/u"]
			GET /subjects?limit=1 => ["s"]
			GET /subjects?offset=1 => ["t/u"]
			GET /subjects?offset=9 => []
			GET /schemas?subjectPrefix=s&latestOnly=True => [{"subject":"s","version":2,"id":2,"schema":"\"long\""}]
			GET /schemas/ids/1 => {"schema":"\"int\""}
			GET /schemas/ids/1/schema => "int"
			GET /schemas/ids/1/subjects => ["s","t/u"]
			GET /schemas/ids/2/versions => [{"subject":"s","version":2}]
			GET /subjects/s/versions/-1/schema => "long"
			GET /subjects/s/versions/1/schema => "int"
			GET /subjects/s/versions/latest/referencedby => []
			GET /config/s => error 40408
			PUT /config {"compatibility":"FULL","alias":null,"validateFields":false} => {"compatibility":"FULL"}
			GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL"}
			PUT /config/s {"normalize":true} => {"normalize":true}
			DELETE /config/s => {"compatibilityLevel":"FULL","normalize":true}
			DELETE /config => {"compatibilityLevel":"FULL"}
			GET /config => {"compatibilityLevel":"BACKWARD"}
			PUT /mode/s {"mode":"IMPORT"} => error 42205
			PUT /mode/s?force=true {"mode":"IMPORT"} => {"mode":"IMPORT"}
			POST /subjects/s/versions {"schema":"\"null\"","id":70,"version":7} => {"id":70}
			DELETE /mode/s => {"mode":"IMPORT"}
			GET /mode/s => error 40409
			GET /mode => {"mode":"READWRITE"}
			DELETE /subjects/s/versions/latest => 7
			GET /subjects/s/versions/7 => error 40402
			GET /subjects/s/versions => [1,2]
			GET /subjects/s/versions?deleted=true => [1,2,7]
			GET /subjects/s/versions?deletedOnly=true => [7]
			DELETE /subjects/s => [1,2]
			GET /subjects => ["t/u"]
			GET /subjects?deletedOnly=true => ["s"]
			DELETE /subjects/s?permanent=true => [1,2,7]
			GET /schemas/ids/2 => error 40403
			GET /troupe/status => {"owned":true,"subjects":1,"schemas":1}`)
		v.with("Confluent-Accept-Unknown-Properties", "true").play(`
			POST /subjects/n/versions {"schema":"\"int\""} => {"version":1,"id":1,"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32"}
			GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32 => {"guid":"ef524ea1-b91e-7317-3d93-8ade36c1db32","schemaType":"AVRO","schema":"\"int\""}
			GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32/ids => [{"context":".","id":1}]`)
		for agent, next := range map[string]string{"python-httpx2/2.0": "guid", "franz-go": "guid", "troupe": "guid", "Java/1.8.0": "schema"} {
			v.with("User-Agent", agent).play(`GET /subjects/n/versions/latest => {"subject":"n","version":1,"id":1,"` + next)
		}
	})
}

func TestFirstSchemaIsCompatibleWithLatestVersion(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		visit(w, found(w, 1).Brokers[0]).play(`
			POST /compatibility/subjects/s/versions/latest?verbose=true {"schema":"\"int\""} => {"is_compatible":true,"messages":[]}
			POST /compatibility/subjects/s/versions/latest {"schema":"{"} => error 42201
			POST /compatibility/subjects/s/versions/1 {"schema":"\"int\""} => error 40401
			POST /compatibility/subjects/:.other:s/versions/latest {"schema":"\"int\""} => error 42208
			POST /subjects/s/versions {"schema":"\"string\""} => {"id":1}
			POST /compatibility/subjects/s/versions/-1 {"schema":"\"int\""} => {"is_compatible":false}
			DELETE /subjects/s => [1]
			POST /compatibility/subjects/s/versions/-1 {"schema":"\"int\""} => {"is_compatible":true}`)
	})
}

func TestFieldsAndParametersTakeEffectOrAreRefused(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		b := found(w, 1).Brokers[0]
		const hyphen = `{"schema":"{\"type\":\"fixed\",\"name\":\"a-b.F\",\"size\":1}"}`
		visit(w, b).play(`
			GET /v1/metadata/id => {"id":"","scope":{"clusters":{"kafka-cluster":"` + b.Node().Broker().View().ClusterID() + `","schema-registry-cluster":"schema-registry"},"path":[]}}
			GET /v1/metadata/version => {"version":"unknown","commitId":""}
			GET /contexts?contextPrefix=.other => []
			POST /subjects/s/versions ` + hyphen + ` => error 42201
			PUT /config/s {"compatibility":"NONE","validateNewSchemas":false} => {"compatibility":"NONE","validateNewSchemas":false}
			POST /compatibility/subjects/s/versions ` + hyphen + ` => {"is_compatible":true}
			POST /subjects/s/versions ` + hyphen + ` => {"id":1}
			PUT /config/s {"compatibility":null,"normalize":null} => {}
			GET /config/s => {"compatibilityLevel":"BACKWARD","validateNewSchemas":false}
			PUT /config/s {"validateNewSchemas":null} => {}
			PUT /config/s {"validateNewSchemas":null} => {}
			GET /config/s => error 40408
			POST /subjects/s/versions?force=true {"schema":"\"int\""} => error 409: the schema is incompatible
			POST /subjects/t/versions?force=true {"schema":"\"int\""} => {"id":2}
			POST /subjects/t/versions {"schema":"{\"type\":\"int\",\"confluent:tags\":[\"PII\"]}","propagateSchemaTags":true} => {"id":3}
			POST /subjects/t/versions {"schema":"\"long\"","propagateSchemaTags":true} => error 42201: this registry does not support
			POST /subjects/t/versions {"schema":"\"int\"","version":-1} => {"id":2}
			DELETE /subjects/t/versions/2 => 2
			GET /subjects/t/versions?deletedAsNegative=true => [1,-2,3]
			GET /schemas/ids/2?fetchMaxId=true => {"schema":"\"int\"","maxId":3}
			GET /schemas/ids/2?fetchMaxId=false&findTags= => {"schema":"\"int\""}
			GET /schemas/ids/3?findTags=PII => error 42205
			GET /schemas?ruleType=ENCRYPT => error 42205
			DELETE /mode?recursive=true => error 42205`)
		if got := visit(w, b).send(`POST /subjects/s/versions?force=true {"schema":"\"int\""}`); !strings.Contains(got, "does not support force=true") {
			w.T.Errorf("forced registration = %s, want a refusal that names the parameter", got)
		}
	})
}

func TestFormatResolvedWritesOutReferencesOfAvroOnly(t *testing.T) {
	const (
		references = `"references":[{"name":"F","subject":"f","version":1}]`
		resolved   = `{"type":"array","items":{"type":"fixed","name":"F","size":1}}`
	)
	answer := fmt.Sprintf(`%s,"schema":%q}`, references, resolved)
	virtual.Run(t, func(w *virtual.World) {
		visit(w, found(w, 1).Brokers[0]).play(`
			POST /subjects/f/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}"} => {"id":1}
			POST /subjects/s/versions {"schema":"{\"type\":\"array\",\"items\":\"F\"}",` + references + `} => {"id":2}
			GET /schemas/ids/2?format=resolved => {` + answer + `
			GET /schemas/ids/2/schema?format=resolved => ` + resolved + `
			GET /subjects/s/versions/latest?format=resolved => {"subject":"s","version":1,"id":2,` + answer + `
			GET /subjects/s/versions/1/schema?format=resolved => ` + resolved + `
			POST /subjects/s?format=resolved {"schema":` + strconv.Quote(resolved) + `} => {"subject":"s","version":1,"id":2,` + answer + `
			GET /schemas/ids/2/schema => {"type":"array","items":"F"}
			POST /subjects/j/versions {"schemaType":"JSON","schema":"{}"} => {"id":3}
			POST /subjects/k/versions {"schemaType":"JSON","schema":"{\"$ref\":\"j\"}","references":[{"name":"j","subject":"j","version":1}]} => {"id":4}
			GET /schemas/ids/4/schema?format=resolved => {"$ref":"j"}`)
	})
}

func TestNormalizingLookupOfJavaFindsProtoFile(t *testing.T) {
	const (
		file = `{"schemaType":"PROTOBUF","schema":"message M { map<bool, bool> m = 1; message N {} }"}`
		java = `{"schemaType":"PROTOBUF","schema":"message M { repeated .M.MEntry m = 1; ` +
			`message MEntry { option map_entry = true; optional bool key = 1; optional bool value = 2; } message N {} }"}`
	)
	virtual.Run(t, func(w *virtual.World) {
		visit(w, found(w, 1).Brokers[0]).play(`
			POST /subjects/s/versions ` + file + ` => {"id":1}
			POST /subjects/s ` + java + ` => error 40403
			POST /subjects/s/versions ` + java + ` => {"id":2}
			POST /subjects/s?normalize=true ` + java + ` => {"subject":"s","version":1,"id":1,
			POST /subjects/s/versions?normalize=true ` + java + ` => {"id":1}`)
	})
}

func TestInvalidRequestsGetJSONErrorsAndChangeNothing(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		w.Network.FloodBytes += 10 << 20 // for the large bodies
		b := found(w, 1).Brokers[0]
		for _, v := range []visitor{visit(w, b), {t: w.T, transport: w.Connect(b).SchemaRegistry()}} {
			v.play(`
				GET /associations/resources/-/orders => error 404:
				PATCH /config => error 405:
				DELETE /subjects//versions/1 => error 404:
				GET /subjects?limit=x => error 400:
				GET /subjects?%zz => error 400:
				GET /subjects/s/versions/0 => error 42202
				GET /schemas/ids/4294967297 => error 40403
				GET /schemas/guids/abcd => error 40403
				POST /subjects/s/versions { => error 400:
				POST /subjects/s/versions null => error 42201
				POST /subjects/s/versions {"schema":"\"int\"","schemaType":"XML"} => error 42201
				POST /subjects/s/versions {"schema":"\"int\"","ruleSet":{"domainRules":[{}]}} => error 42201: this registry does not support the field "ruleSet"
				POST /subjects/s/versions {"schema":"\"int\"","metadata":{"properties":{"a":"b"}}} => error 42201
				PUT /config {"compatibility":"NONE","alias":"x"} => error 42203: this registry does not support the field "alias"
				PUT /config {} => error 42203
				PUT /mode {"mode":"x"} => error 42204
				POST /subjects/s/versions {"schema":"\"int\"","references":[` + strings.Repeat("{},", 1000) + `{}]} => error 42209
				POST /subjects/s/versions ` + strings.Repeat("x", 5<<20) + ` => error 42209
				GET /` + strings.Repeat("x", 9000) + ` => error 414
				GET /config => {"compatibilityLevel":"BACKWARD"}
				GET /subjects => []`)
		}
	})
}

func TestClusterWithoutRegistryNamesSetting(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := found(w, 1, "schema.registry.listen=off")
		visitor{t: w.T, transport: w.Connect(c.Brokers...).SchemaRegistry()}.play(`GET /subjects => error 503: the cluster has no built-in schema registry`)
	})
}

func TestImportedRulesAreServed(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := found(w, 1)
		v := visit(w, c.Brokers[0])
		v.play(`
			PUT /config {"compatibility":"NONE"} => {
			POST /troupe/release => {}`)
		const version = `{"subject":"s","version":1,"id":9,"metadata":{"a":1},"ruleSet":{"b":2},"schema":"\"int\""}`
		foreign := must(kgo.NewClient(kgo.SeedBrokers(virtual.Addresses(c.Brokers)...), kgo.Dialer(w.Dial), kgo.DefaultProduceTopic(wire.SchemasTopic)))
		defer foreign.Close()
		w.Must("write as a foreign registry", func(ctx context.Context) error {
			return foreign.ProduceSync(ctx, kgo.KeyStringRecord(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`, version)).FirstErr()
		})
		v.play(`
			POST /troupe/take-over?force=true => {}
			GET /subjects/s/versions/1 => ` + version)
	})
}

func TestDeletionsOfForeignRegistryGetTombstonesAfterTakeOver(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := found(w, 1)
		v := visit(w, c.Brokers[0])
		v.play(`
			PUT /config {"compatibility":"NONE"} => {
			POST /troupe/release => {}`)
		foreign := must(kgo.NewClient(kgo.SeedBrokers(virtual.Addresses(c.Brokers)...), kgo.Dialer(w.Dial),
			kgo.DefaultProduceTopic(wire.SchemasTopic), kgo.ConsumeTopics(wire.SchemasTopic)))
		defer foreign.Close()
		w.Must("delete as Karapace", func(ctx context.Context) error {
			return foreign.ProduceSync(ctx, kgo.KeySliceRecord([]byte(`{"subject":null,"magic":0,"keytype":"CONFIG"}`), []byte{})).FirstErr()
		})
		v.play(`
			GET /config => {"compatibilityLevel":"BACKWARD"}
			POST /troupe/take-over => {}`)
		kept := map[string]bool{}
		w.Await("no key has a value", func(ctx context.Context) error {
			for _, r := range foreign.PollFetches(ctx).Records() {
				kept[string(r.Key)] = r.Value != nil
			}
			if len(kept) != 2 || slices.Contains(slices.Collect(maps.Values(kept)), true) {
				return fmt.Errorf("whether compaction keeps each key = %v", kept)
			}
			return nil
		})
	})
}

func TestKnownSchemasStayReadableWhileChangesWaitForLeader(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		c := found(w, 3)
		visit(w, c.Brokers[0]).play(`POST /subjects/s/versions {"schema":"\"int\""} => {"id":1}`)
		time.Sleep(5 * time.Second)
		view := c.Brokers[0].Node().Broker().View()
		topic, _ := view.Topic(wire.SchemasTopic)
		partition, _ := view.Partition(topic.ID, 0)
		v := visit(w, c.Brokers[partition.Leader%3])
		c.Brokers[partition.Leader-1].Kill()
		c.Brokers[(partition.Leader+1)%3].Kill()
		for range 80 {
			go v.send(`PUT /config {"compatibility":"NONE"}`)
		}
		for range 2 {
			time.Sleep(time.Second)
			began := time.Now()
			v.play(`
				GET /schemas/ids/1/schema => "int"
				GET /subjects/s/versions/1/schema => "int"
				POST /subjects/s {"schema":"\"int\""} => {"subject"`)
			if took := time.Since(began); took > time.Second {
				w.T.Errorf("virtual time for known schemas = %v, want at most 1s", took)
			}
			v.play(`
				GET /schemas/ids/2 => error 50
				GET /subjects/s/versions/latest => error 50`)
		}
	})
}
