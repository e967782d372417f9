package catalog_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
)

type change = wire.ChangeSchemas

// registry is a catalog with its log.
type registry struct {
	*catalog.Catalog

	t   rapid.TB
	log []catalog.Record
	env catalog.Env
}

func load(t rapid.TB, log ...catalog.Record) *registry {
	r := &registry{Catalog: catalog.New(), t: t, log: slices.Clone(log)}
	r.Apply(log...)
	return r
}

func (r *registry) try(q change) (wire.SchemasChanged, error) {
	r.env.Examiner = new(catalog.Examiner)
	d, err := r.Decide(&q, r.env)
	r.Apply(d.Records...)
	r.log = append(r.log, d.Records...)
	return d.Answer, err
}

func (r *registry) do(changes ...change) (answer wire.SchemasChanged) {
	r.t.Helper()
	for _, q := range changes {
		var err error
		if answer, err = r.try(q); err != nil {
			r.t.Fatalf("%+v: %v", q, err)
		}
	}
	return answer
}

func (r *registry) problems() []string {
	r.t.Helper()
	problems, err := r.Problems(new(catalog.Examiner))
	if err != nil {
		r.t.Fatalf("problems: %v", err)
	}
	return problems
}

// compacted returns the last record of each key, without tombstones.
func (r *registry) compacted() (kept []catalog.Record) {
	for i, rec := range r.log {
		if rec.Value != nil && !slices.ContainsFunc(r.log[i+1:], func(later catalog.Record) bool { return slices.Equal(later.Key, rec.Key) }) {
			kept = append(kept, rec)
		}
	}
	return kept
}

func (r *registry) String() (dump string) {
	for _, subject := range r.Subjects(true) {
		versions, _ := r.Versions(subject, true)
		for _, v := range versions {
			dump += fmt.Sprintf("%s/%d=%d,%t ", subject, v.Number, v.ID, v.Deleted)
		}
	}
	return dump
}

// avro returns a record with fields of the type int. A name that ends in "?" has a default.
func avro(names ...string) string {
	var fields []string
	for _, name := range names {
		if bare, optional := strings.CutSuffix(name, "?"); optional {
			fields = append(fields, `{"name":"`+bare+`","type":"int","default":0}`)
		} else {
			fields = append(fields, `{"name":"`+name+`","type":"int"}`)
		}
	}
	return `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`
}

func add(subject, text string, references ...wire.SchemaReference) change {
	return change{Action: wire.SchemaRegister, Subject: subject, Schema: wire.SchemaText{Format: "AVRO", Text: text, References: references}}
}

func imported(q change, id, version int32) change {
	q.ID, q.Version = id, version
	return q
}

// drop deletes a version, or the subject for version 0.
func drop(subject string, version int32) change {
	if version == 0 {
		return change{Action: wire.SchemaDeleteSubject, Subject: subject}
	}
	return change{Action: wire.SchemaDeleteVersion, Subject: subject, Version: version}
}

func erase(subject string, version int32) change {
	q := drop(subject, version)
	q.Permanent = true
	return q
}

func level(subject, name string) change {
	return change{Action: wire.SchemaSetConfig, Subject: subject, Level: name}
}

func mode(subject, name string) change {
	return change{Action: wire.SchemaSetMode, Subject: subject, Mode: name, Force: true}
}

// foreign returns a record of another registry.
func foreign(subject string, version, id int, text, further string) catalog.Record {
	return catalog.Record{
		Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
		Value: fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,%s"schema":%q,"deleted":false}`, subject, version, id, further, text),
	}
}

func TestChangesAfterFirstVersion(t *testing.T) {
	first, second := add("s", avro("a")), add("s", avro("a", "b?"))
	referrer := add("t", `["null","R"]`, wire.SchemaReference{Name: "R", Subject: "s", Version: catalog.Latest})
	for name, c := range map[string]struct {
		changes []change
		want    any // the catalog, or the code for the last change
	}{
		"same meaning":           {[]change{add("s", `{"fields":[{"type":{"type":"int"},"name":"a"}], "name":"R", "type":"record"}`)}, "s/1=1,false "},
		"other subject":          {[]change{add("t", avro("a"))}, "s/1=1,false t/1=1,false "},
		"old version again":      {[]change{second, first}, "s/1=1,false s/2=2,false "},
		"known version":          {[]change{second, imported(first, 0, 1)}, "s/1=1,false s/2=2,false "},
		"known as the next":      {[]change{second, imported(first, 0, 3), imported(first, 0, 1)}, "s/1=1,false s/2=2,false s/3=1,false "},
		"known as the latest":    {[]change{second, imported(first, 0, -1), imported(first, 0, -1)}, "s/1=1,false s/2=2,false s/3=1,false "},
		"known as another":       {[]change{second, imported(first, 0, 2)}, catalog.InvalidSchema},
		"after soft deletion":    {[]change{drop("s", 0), first}, "s/1=1,true s/2=1,false "},
		"after erasure":          {[]change{drop("s", 0), erase("s", 0), second}, "s/1=2,false "},
		"latest twice":           {[]change{second, drop("s", -1), drop("s", -1)}, "s/1=1,true s/2=2,true "},
		"known while read-only":  {[]change{mode("", "READONLY"), first}, "s/1=1,false "},
		"import":                 {[]change{mode("s", "IMPORT"), imported(add("s", `"int"`), 9, 5), add("t", `"long"`)}, "s/1=1,false s/5=9,false t/1=10,false "},
		"import twice":           {[]change{mode("", "IMPORT"), imported(first, 1, 1), imported(first, 1, 0)}, "s/1=1,false "},
		"invalid":                {[]change{add("s", "{")}, catalog.InvalidSchema},
		"huge":                   {[]change{add("s", strings.Repeat(" ", 4<<20))}, catalog.TooLarge},
		"context":                {[]change{add(":.x:s", `"int"`)}, catalog.InvalidSubject},
		"unknown level":          {[]change{level("", "SIDEWAYS")}, catalog.InvalidLevel},
		"level of deleted":       {[]change{level("s", "NONE"), drop("s", 0), first, add("s", `"int"`)}, catalog.Incompatible},
		"erase live subject":     {[]change{erase("s", 0)}, catalog.SubjectNotDeleted},
		"erase live version":     {[]change{erase("s", 1)}, catalog.VersionNotDeleted},
		"delete subject twice":   {[]change{drop("s", 0), drop("s", 0)}, catalog.SubjectDeleted},
		"delete version twice":   {[]change{drop("s", 1), drop("s", 1)}, catalog.VersionDeleted},
		"delete referenced":      {[]change{referrer, second, drop("s", 1)}, catalog.StillReferenced},
		"erase referenced":       {[]change{referrer, drop("t", 0), drop("s", 0), erase("s", 0)}, catalog.StillReferenced},
		"refer to deleted":       {[]change{drop("s", 0), referrer}, catalog.InvalidSchema},
		"delete while read-only": {[]change{mode("s", "READONLY"), drop("s", 1)}, catalog.NotPermitted},
		"overriding mode":        {[]change{mode("s", "READWRITE"), mode("", "READONLY_OVERRIDE"), second}, catalog.NotPermitted},
		"import without force":   {[]change{{Action: wire.SchemaSetMode, Mode: "IMPORT"}}, catalog.NotPermitted},
		"id without import":      {[]change{imported(second, 7, 0)}, catalog.NotPermitted},
		"import taken id":        {[]change{mode("", "IMPORT"), imported(second, 1, 2)}, catalog.NotPermitted},
		"import erased id":       {[]change{drop("s", 0), erase("s", 0), mode("", "IMPORT"), imported(second, 1, 1)}, catalog.NotPermitted},
		"import taken version":   {[]change{mode("", "IMPORT"), imported(second, 2, 1)}, catalog.IDMismatch},
		"no ids left":            {[]change{mode("s", "IMPORT"), imported(second, math.MaxInt32, 0), add("t", `"int"`)}, catalog.StoreError},
	} {
		t.Run(name, func(t *testing.T) {
			r, last := load(t), len(c.changes)-1
			r.do(append([]change{first}, c.changes[:last]...)...)
			_, err := r.try(c.changes[last])
			if code := catalog.CodeOf(err); code != c.want && (err != nil || r.String() != c.want) {
				t.Errorf("result = %q with code %d (%v), want %v", r, code, err, c.want)
			}
		})
	}
}

func TestLevelChoosesVersionsAndDirections(t *testing.T) {
	// Each offer breaks one pair, at the field that is its key: it cannot read version 1 or 2, or version 1 or 2 cannot read it.
	versions := []change{level("", "NONE"), add("s", avro("f1", "b2?")), add("s", avro("f2", "b1?"))}
	offers := map[string]string{"b1": avro("f1?", "f2?", "b1"), "b2": avro("f1?", "f2?", "b2"), "f1": avro("f2?"), "f2": avro("f1?")}
	for name, refused := range map[string]string{
		"NONE": "", "backward": "b2", "BACKWARD_TRANSITIVE": "b1 b2", "FORWARD": "f2", "FORWARD_TRANSITIVE": "f1 f2",
		"FULL": "b2 f2", "FULL_TRANSITIVE": "b1 b2 f1 f2",
	} {
		for field, text := range offers {
			r := load(t)
			r.do(append(versions, level("s", name))...)
			_, err := r.try(add("s", text))
			if want := strings.Contains(refused, field); (err != nil) != want || want && !strings.Contains(err.Error(), field) {
				t.Errorf("%s, offer %s: error = %v, want a refusal that names the field: %t", name, field, err, want)
			}
		}
	}
}

func TestNoIDMeansTwoSchemasAfterDeletionsCompactionsAndLosses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, meant := load(t), map[int32]string{}
		var backup []catalog.Record
		reload := func(log []catalog.Record) { r.Catalog, r.log = load(t, log...).Catalog, slices.Clone(log) }
		subjects, versions := rapid.SampledFrom([]string{"s", "t"}), rapid.Int32Range(-1, 3)
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) {
				text := avro(fmt.Sprintf("f%d?", rapid.IntRange(0, 9).Draw(t, "field")))
				id := r.do(add(subjects.Draw(t, "subject"), text)).ID
				if old, taken := meant[id]; taken && old != text {
					t.Fatalf("id %d means %s, but has meant %s", id, text, old)
				}
				meant[id] = text
			},
			"delete":  func(t *rapid.T) { _, _ = r.try(drop(subjects.Draw(t, "subject"), versions.Draw(t, "version"))) },
			"erase":   func(t *rapid.T) { _, _ = r.try(erase(subjects.Draw(t, "subject"), versions.Draw(t, "version"))) },
			"back up": func(*rapid.T) { backup = slices.Clone(r.log) },
			"restore": func(*rapid.T) {
				reload(backup)
				r.env.Lineage++
				r.env.Random = r.env.Lineage * 0x9e3779b97f4a7c15
			},
			"compact": func(t *rapid.T) {
				before := r.String()
				if reload(r.compacted()); r.String() != before {
					t.Fatalf("after compaction = %s, want %s", r, before)
				}
			},
		})
	})
}

func TestIDsSkipOncePerLineageAndLastForHundredsOfSkips(t *testing.T) {
	r := load(t)
	for i := range uint64(500) {
		r.env.Lineage, r.env.Random = i+1, i*0x9e3779b97f4a7c15
		first, second := r.do(add("s", avro(fmt.Sprintf("a%d?", i)))).ID, r.do(add("s", avro(fmt.Sprintf("b%d?", i)))).ID
		if first < int32(i+1)*100_000 || second != first+1 {
			t.Fatalf("ids after skip %d = %d and %d, want two consecutive ones beyond the skips", i+1, first, second)
		}
	}
}

func TestRecordsHaveConfluentsFormat(t *testing.T) {
	r := load(t)
	r.do(add("<s>", `"int"`), level("", "FULL"), mode("t", "IMPORT"), drop("<s>", 0))
	want := []string{
		`{"keytype":"SCHEMA","subject":"<s>","version":1,"magic":1} {"subject":"<s>","version":1,"id":1,"schema":"\"int\"","deleted":false}`,
		`{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}`,
		`{"keytype":"MODE","subject":"t","magic":0} {"mode":"IMPORT"}`,
		`{"keytype":"DELETE_SUBJECT","subject":"<s>","magic":0} {"subject":"<s>","version":1}`,
	}
	for i, line := range want {
		if got := fmt.Sprintf("%s %s", r.log[i].Key, r.log[i].Value); got != line {
			t.Errorf("record %d = %s, want %s", i, got, line)
		}
	}
}

func TestForeignSchemaKeepsTextAndGUIDAndIsFoundByMeaning(t *testing.T) {
	const sloppy = `{"name":"R", "type":"record", "fields":[{"name":"a","type":"int","default":"none"}]}`
	r := load(t, foreign("s", 3, 41, sloppy, `"md5":"AAECAwQFBgcICQoLDA0ODw==",`), catalog.Record{Key: []byte(`{"keytype":"NOOP","magic":0}`)})
	if id := r.do(add("s", strings.ReplaceAll(sloppy, " ", ""))).ID; id != 41 {
		t.Errorf("id of the schema in another layout = %d, want 41", id)
	}
	r.do(drop("s", 3))
	guid, _ := catalog.ParseGUID("00010203-0405-0607-0809-0a0b0c0d0e0f")
	if uses, err := load(t, r.compacted()...).ByGUID(guid); err != nil || uses[0].Text != sloppy || r.problems() != nil {
		t.Errorf("ByGUID = %v, %v with the problems %q, want the text as it was", uses, err, r.problems())
	}
}

func TestOdditiesOfForeignLogAreNamedAndNeverGuessed(t *testing.T) {
	r := load(t, foreign("s", 1, 1, `"int"`, ""), foreign("t", 1, 1, `"long"`, ""),
		foreign("secret", 1, 2, avro(), `"ruleSet":{"domainRules":[{"type":"ENCRYPT"}]},`), foreign(":.other:s", 1, 2, `"bytes"`, ""),
		catalog.Record{Key: []byte(`{"keytype":"CONFIG","subject":"u","magic":0}`), Value: []byte(`{"alias":"s"}`)})
	for _, want := range []string{"skips 1 of the records", "contexts", "have the id 1", "has rules", "alias"} {
		if got := strings.Join(r.problems(), "\n"); !strings.Contains(got, want) {
			t.Errorf("problems = %s, want %q among them", got, want)
		}
	}
	if _, err := r.ByID(new(catalog.Examiner), 1, ""); catalog.CodeOf(err) != catalog.StoreError {
		t.Errorf("ambiguous id: error = %v, want a refusal", err)
	}
	if uses, err := r.ByID(new(catalog.Examiner), 1, "t"); err != nil || uses[0].Text != `"long"` {
		t.Errorf("ambiguous id with a subject = %v, %v, want the subject's schema", uses, err)
	}
	if _, err := r.try(add("secret", avro("a?"))); catalog.CodeOf(err) != catalog.NotPermitted {
		t.Errorf("version that would lose rules: error = %v, want a refusal", err)
	}
}

func TestOneTextInTwoFormatsHasTwoGUIDs(t *testing.T) {
	r, q := load(t), add("json", `{"type":"array","items":{"type":"string","a":"b"}}`)
	asAvro := r.do(add("avro", q.Schema.Text))
	q.Schema.Format = "JSON"
	guid, _ := catalog.ParseGUID(r.do(q).GUID)
	if uses, err := r.ByGUID(guid); err != nil || len(uses) != 1 || uses[0].ID == asAvro.ID {
		t.Errorf("ByGUID = %v, %v, want only the JSON Schema", uses, err)
	}
}

func TestPermanentDeletionOfSubjectHasALimit(t *testing.T) {
	r := load(t)
	for n := 1; n <= 10_001; n++ {
		r.Apply(foreign("s", n, n, `"int"`, ""))
	}
	r.do(drop("s", 0))
	if _, err := r.try(erase("s", 0)); catalog.CodeOf(err) != catalog.TooLarge {
		t.Fatalf("error for 10,001 versions = %v, want the code %d", err, catalog.TooLarge)
	}
	r.do(erase("s", 1), erase("s", 0))
}

func TestSecondDecisionParsesNothing(t *testing.T) {
	r, q, turns := load(t), add("s", avro("c?")), 0
	r.do(level("", "FULL_TRANSITIVE"), add("s", avro("a?")), add("s", avro("b?")))
	env := catalog.Env{Examiner: &catalog.Examiner{Turn: func(work func()) error { turns++; work(); return nil }}}
	for _, parses := range []bool{true, false} {
		turns = 0
		if _, err := r.Decide(&q, env); err != nil || turns > 0 != parses {
			t.Errorf("decision took %d turns (%v), want any: %t", turns, err, parses)
		}
	}
}

func FuzzApply(f *testing.F) {
	seed := foreign("s", 1, 1, `"R"`, `"references":[{"name":"R","subject":"s","version":1}],`)
	f.Add(seed.Key, seed.Value)
	f.Add([]byte(`{"keytype":"CLEAR_SUBJECT","subject":null}`), []byte(`{}`))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := load(t, catalog.Record{Key: key, Value: value})
		for _, q := range []change{add("s", avro()), level("s", "FULL"), drop("s", 1), drop("s", 0), erase("s", 0)} {
			if _, err := r.try(q); err != nil && catalog.CodeOf(err) == 0 {
				t.Errorf("error without a code: %v", err)
			}
		}
	})
}
