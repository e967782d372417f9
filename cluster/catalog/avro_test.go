package catalog_test

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
)

func TestAvroWithItsReferencesWrittenOutIsTheSameSchema(t *testing.T) {
	order := func(price string) string {
		return `{"type":"record","name":"Order","fields":[{"name":"net","type":` + price + `},{"name":"gross","type":"R"}]}`
	}
	referring := func(version int32) change {
		return add("orders", order(`"R"`), wire.SchemaReference{Name: "R", Subject: "money", Version: version})
	}
	r := load(t)
	r.do(add("money", avro("a")), add("money", avro("a", "b?")))
	first := r.do(referring(1)).ID
	second := r.do(referring(2)).ID
	wantID := func(q change, want int32) {
		t.Helper()
		before := len(r.log)
		v, err := r.Find(new(catalog.Examiner), catalog.Lookup{Subject: q.Subject, Schema: q.Schema})
		if id := r.do(q).ID; err != nil || v.ID != want || id != want || len(r.log) != before {
			t.Errorf("%s: lookup = %v, %v; registration = %d with %d records; want the id %d and none", q.Schema.Text, v, err, id, len(r.log)-before, want)
		}
	}
	wantID(add("orders", order(avro("a"))), first)
	wantID(add("orders", order(avro("a", "b?"))), second)
	other := catalog.Lookup{Subject: "orders", Schema: add("", order(avro("a", "c?"))).Schema}
	if _, err := r.Find(new(catalog.Examiner), other); catalog.CodeOf(err) != catalog.SchemaNotFound {
		t.Errorf("lookup with another inner type: error = %v, want the code %d", err, catalog.SchemaNotFound)
	}

	// A version that has the written-out schema itself keeps its producers, also before a newer one with references.
	r.Apply(foreign("orders", 3, 50, " "+order(avro("a")), ""),
		foreign("orders", 4, 51, order(`"R"`), `"references":[{"name":"R","subject":"money","version":1}],`))
	wantID(add("orders", order(avro("a"))), 50)
}
