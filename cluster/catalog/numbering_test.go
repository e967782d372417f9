package catalog_test

import (
	"encoding/base64"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// One file with a nested message after a map: as people write it, and as Java's serializer sends a generated and a dynamic message.
const (
	orderHead    = `syntax = "proto3"; package shop; message Order { `
	orderEntry   = `{ option map_entry = true; string key = 1; string value = 2; } `
	orderNested  = `message Paid {} message Refunded {} `
	orderFile    = orderHead + `map<string, string> labels = 1; ` + orderNested + `}`
	orderJava    = orderHead + `repeated .shop.Order.LabelsEntry labels = 1; message LabelsEntry ` + orderEntry + orderNested + `}`
	orderDynamic = orderHead + `repeated labelsEntry labels = 1; ` + orderNested + `message labelsEntry ` + orderEntry + `}`
)

func addProto(text string) change {
	return change{Action: wire.SchemaRegister, Subject: "s", Schema: wire.SchemaText{Format: definition.Protobuf, Text: text}}
}

func normalizing(q change) change {
	q.Normalize = true
	return q
}

func parseProto(t *testing.T, text string) *definition.Definition {
	t.Helper()
	d, err := definition.Parse(definition.Protobuf, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// orderDescriptor returns the descriptor that protoc makes of orderFile.
func orderDescriptor(t *testing.T, name string) string {
	t.Helper()
	file := schema.ProtoDescriptor(parseProto(t, orderJava).Serialized())
	file.Name = &name
	data, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

func TestEachSerializerRegistersVersionThatIsNumberedAsItCounts(t *testing.T) {
	python := addProto(orderDescriptor(t, "order.proto"))
	clients := map[string]struct {
		q        change
		refunded int32 // index that the client writes for that message
	}{
		"file":                         {addProto(orderFile), 1},
		"file, normalizing":            {normalizing(addProto(orderFile)), 1},
		"Java":                         {addProto(orderJava), 2},
		"Java, normalizing":            {normalizing(addProto(orderJava)), 1},
		"Java, dynamic":                {addProto(orderDynamic), 1},
		"Java, serialized normalizing": {normalizing(addProto(orderDescriptor(t, "default"))), 1},
		"Python":                       {python, 2},
		"Python, normalizing":          {normalizing(python), 2},
	}
	for normalizesAll, firstNames := range map[bool][]string{false: {"file", "Java", "Java, normalizing", "Python, normalizing"}, true: {"file", "Java"}} {
		for _, firstName := range firstNames {
			first := clients[firstName]
			for name, second := range clients {
				r := load(t)
				r.do(change{Action: wire.SchemaSetConfig, Level: "FULL", SetsNormalize: true, Normalize: normalizesAll})
				firstID := r.do(first.q).ID
				id := r.do(second.q).ID
				v, err := r.Find(new(catalog.Examiner), catalog.Lookup{Subject: "s", Schema: second.q.Schema, Normalize: second.q.Normalize})
				if err != nil || v.ID != id || r.do(first.q).ID != firstID {
					t.Fatalf("%s after %s: lookup = %v, %v; want the id %d, and no third version in %s", name, firstName, v, err, id, r)
				}
				if got := parseProto(t, v.Text).RecordName([]int32{0, second.refunded}); got != "shop.Order.Refunded" {
					t.Errorf("%s after %s: Refunded is read as %q", name, firstName, got)
				}
				if want := first.refunded == second.refunded; (id == firstID) != want {
					t.Errorf("%s after %s: ids = %d and %d, want the same: %t", name, firstName, id, firstID, want)
				}
			}
		}
	}
}

func TestVersionWithOtherNumberingServesOnlyClientThatCanGetNoOwn(t *testing.T) {
	java := addProto(orderJava)
	python := addProto(orderDescriptor(t, "order.proto"))
	newer := addProto(orderFile + " message Added {}")
	for name, c := range map[string]struct {
		stored        string
		q             change
		normalizesAll bool
		found         bool
	}{
		"Python, normalizing":                  {stored: orderFile, q: normalizing(python), found: true},
		"Python in a registry that normalizes": {stored: orderFile, q: python, normalizesAll: true, found: true},
		"Python":                               {stored: orderFile, q: python},
		"Java":                                 {stored: orderFile, q: java},
		"Java, normalizing, after an upgrade":  {stored: parseProto(t, orderJava).Normalized(), q: normalizing(java), found: true},
		"Java, normalizing, after Java":        {stored: parseProto(t, orderJava).Text(), q: normalizing(java)},
	} {
		t.Run(name, func(t *testing.T) {
			start := func(changes ...change) *registry {
				r := load(t, foreign("s", 1, 41, c.stored, `"schemaType":"PROTOBUF",`))
				r.do(change{Action: wire.SchemaSetConfig, SetsNormalize: true, Normalize: c.normalizesAll})
				r.do(changes...)
				return r
			}
			v, err := start().Find(new(catalog.Examiner), catalog.Lookup{Subject: "s", Schema: c.q.Schema, Normalize: c.q.Normalize})
			if (v != nil) != c.found {
				t.Errorf("lookup = %v, %v; want a version: %t", v, err, c.found)
			}
			if id := start().do(c.q).ID; id != 42 {
				t.Errorf("id of a registration = %d, want the new id 42", id)
			}
			standby := start()
			standby.env.ReadOnly = true
			for state, r := range map[string]*registry{
				"on a standby": standby, "in READONLY": start(mode("", "READONLY")), "in IMPORT": start(mode("", "IMPORT")),
				"after a newer version": start(newer),
			} {
				if answer, err := r.try(c.q); (answer.ID == 41) != c.found {
					t.Errorf("registration %s = id %d, %v; want the stored id: %t", state, answer.ID, err, c.found)
				}
			}
		})
	}
}

func TestNormalizingLookupOfJavaFindsVersionOnceItsFileIsRegistered(t *testing.T) {
	r := load(t)
	r.do(level("s", "FULL_TRANSITIVE"), addProto(orderJava))
	lookup := catalog.Lookup{Subject: "s", Schema: addProto(orderJava).Schema, Normalize: true}
	if _, err := r.Find(new(catalog.Examiner), lookup); catalog.CodeOf(err) != catalog.SchemaNotFound {
		t.Errorf("lookup of a version with the other numbering = %v, want the code %d", err, catalog.SchemaNotFound)
	}
	id := r.do(addProto(orderFile)).ID
	if v, err := r.Find(new(catalog.Examiner), lookup); err != nil || v.ID != id {
		t.Errorf("lookup after the registration of the file = %v, %v; want the id %d", v, err, id)
	}
}

func TestNormalizingLookupFindsForeignProtobufThatCannotBeParsed(t *testing.T) {
	const broken = `message A { Unknown a = 1; }`
	r := load(t, foreign("s", 1, 41, broken, `"schemaType":"PROTOBUF",`))
	if id := r.do(normalizing(addProto(broken))).ID; id != 41 {
		t.Errorf("id = %d, want 41", id)
	}
}
