package catalog_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
)

// The spellings of the keys of a version of the subject "é", of its level, and of the mode of all subjects.
var (
	versionKeys = []string{
		`{"keytype":"SCHEMA","subject":"é","version":%d,"magic":1}`,
		`{"keytype":"SCHEMA","subject":"é","version":%d,"magic":0}`,
		`{"subject":"é","version":%d,"magic":1,"keytype":"SCHEMA"}`,
		`{"subject": "\u00e9", "version": %d, "magic": 1, "keytype": "SCHEMA"}`,
	}
	levelKeys = []string{`{"keytype":"CONFIG","subject":"é","magic":0}`, `{"subject":"é","magic":0,"keytype":"CONFIG"}`}
	modeKeys  = []string{`{"keytype":"MODE","subject":null,"magic":0}`, `{"keytype":"MODE","magic":0}`}
	deletions = [][]byte{nil, {}, []byte("null"), []byte("{}")}
)

func raw(key, value string) catalog.Record {
	return catalog.Record{Key: []byte(key), Value: []byte(value)}
}

// state returns the versions and the settings.
func (r *registry) state() string {
	config, ownLevel := r.Config("é")
	mode, ownMode := r.Mode("")
	return fmt.Sprint(r, config.Level(), ownLevel, mode, ownMode)
}

// wantFinalDeletions checks that compaction changes nothing, and leaves no value that an older broker would not take for a deletion.
func (r *registry) wantFinalDeletions() {
	r.t.Helper()
	compacted := load(r.t, r.compacted()...)
	if got := compacted.state(); got != r.state() || r.HasUnfinishedDeletions() || compacted.HasUnfinishedDeletions() {
		r.t.Fatalf("after compaction = %s, want %s and no unfinished deletion; log: %q", got, r.state(), r.log)
	}
}

func TestEachSpellingOfDeletionDeletes(t *testing.T) {
	for _, gone := range deletions {
		r := load(t, foreign("é", 1, 1, `"int"`, ""), raw(levelKeys[0], `{"compatibilityLevel":"NONE"}`), raw(modeKeys[0], `{"mode":"IMPORT"}`))
		for _, key := range []string{fmt.Sprintf(versionKeys[2], 1), levelKeys[1], modeKeys[1]} {
			r.Apply(catalog.Record{Key: []byte(key), Value: gone})
		}
		if got, want := r.state(), load(t).state(); got != want || r.problems() != nil {
			t.Errorf("after the value %q = %s with the problems %q, want %s", gone, got, r.problems(), want)
		}
	}
}

func TestDeletedStaysDeletedAfterCompactionInAnySpelling(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var log []catalog.Record
		for id := range rapid.IntRange(0, 12).Draw(t, "records") {
			number := rapid.IntRange(1, 2).Draw(t, "version")
			version := foreign("é", number, id, `"int"`, "")
			version.Key = fmt.Appendf(nil, rapid.SampledFrom(versionKeys).Draw(t, "key"), number)
			record := rapid.SampledFrom([]catalog.Record{
				version,
				raw(rapid.SampledFrom(levelKeys).Draw(t, "key"), `{"compatibilityLevel":"NONE"}`),
				raw(rapid.SampledFrom(modeKeys).Draw(t, "key"), `{"mode":"READWRITE"}`),
			}).Draw(t, "record")
			if rapid.Bool().Draw(t, "deletes") {
				record.Value = rapid.SampledFrom(deletions).Draw(t, "value")
			}
			log = append(log, record)
		}
		r := load(t, log...)
		before := r.state()
		r.do(change{Action: wire.SchemaFinishDeletions})
		if r.state() != before {
			t.Fatalf("after the tombstones = %s, want %s", r.state(), before)
		}
		r.wantFinalDeletions()
		changes := []change{
			{Action: wire.SchemaDeleteConfig, Subject: "é"},
			{Action: wire.SchemaDeleteMode},
			drop("é", 1), erase("é", 1), drop("é", 0), erase("é", 0), add("é", `"long"`), level("é", "FULL"), mode("", "READWRITE"),
		}
		for _, q := range rapid.SliceOfN(rapid.SampledFrom(changes), 0, 6).Draw(t, "changes") {
			_, _ = r.try(q)
			r.wantFinalDeletions()
		}
	})
}

func TestClearedVersionDoesNotReturnAfterAnotherDeletionOfItsSubject(t *testing.T) {
	r := load(t, foreign("s", 2, 2, `"int"`, ""), raw(`{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}`, `{"subject":"s","version":2}`),
		raw(`{"keytype":"CLEAR_SUBJECT","magic":0}`, `{}`))
	r.do(mode("", "READONLY"), change{Action: wire.SchemaFinishDeletions}, mode("", "READWRITE"), add("s", `"long"`), drop("s", 0))
	r.wantFinalDeletions()
}

func TestRecordThatCannotBeReadGetsNoTombstone(t *testing.T) {
	reused := fmt.Sprintf(versionKeys[2], 2)
	r := load(t, raw(fmt.Sprintf(versionKeys[2], 1), `{"id":"one"}`), foreign(":.other:s", 1, 1, `"int"`, ""),
		raw(reused, ""), raw(reused, `{"id":"two"}`))
	if r.HasUnfinishedDeletions() {
		t.Error("skipped records count as deletions")
	}
}

func TestOneIDInSeveralSpellingsIsOneSchema(t *testing.T) {
	for _, c := range []struct{ format, sent, karapace, confluent string }{
		{
			"AVRO", `{"type": "record", "name": "a.R", "doc": "é", "fields": [{"name": "f", "type": {"type": "int"}}]}`,
			`{"doc":"\u00e9","fields":[{"name":"f","type":{"type":"int"}}],"name":"a.R","type":"record"}`,
			`{"type":"record","name":"R","namespace":"a","doc":"é","fields":[{"name":"f","type":"int"}]}`,
		},
		{"JSON", `{"type": "string", "title": "T"}`, `{"title":"T","type":"string"}`, `{"type":"string","title":"T"}`},
		{
			"PROTOBUF", "syntax = \"proto3\"; // a comment\nmessage M { int32 f = 1; }",
			"syntax = \"proto3\";\n\n// a comment\nmessage M {\n  int32 f = 1;\n}\n", "syntax = \"proto3\";\n\nmessage M {\n  int32 f = 1;\n}\n",
		},
	} {
		format := fmt.Sprintf(`"schemaType":%q,`, c.format)
		q := add("new", c.sent)
		q.Schema.Format = c.format
		r := load(t, foreign("k", 1, 7, c.karapace, format))
		if id := r.do(q).ID; id != 7 {
			t.Errorf("%s: id in another subject = %d, want 7", c.format, id)
		}
		r.Apply(foreign("c", 1, 7, c.confluent, format))
		uses, err := r.ByID(new(catalog.Examiner), 7, "")
		if err != nil || r.problems() != nil {
			t.Fatalf("%s: error = %v with the problems %q, want none", c.format, err, r.problems())
		}
		var texts []string
		for _, v := range uses {
			texts = append(texts, v.Text)
		}
		if want := []string{c.confluent, c.karapace, c.karapace}; !slices.Equal(texts, want) {
			t.Errorf("%s: texts = %q, want %q", c.format, texts, want)
		}
		q.Subject = "imported"
		r.do(drop("k", 0), erase("k", 0), mode("", "IMPORT"), imported(q, 7, 1))
	}
}

func TestOwnPrintsAndOtherSchemasWithTheSameWordsKeepTheirOwnIDs(t *testing.T) {
	r := load(t, foreign("old", 1, 1, " "+avro("a", "b"), ""))
	for i, text := range []string{avro("b", "a"), `{"type":"int","p":1,"q":2}`, `{"type":"int","q":2,"p":1}`} {
		if id := r.do(add(fmt.Sprint(i), text)).ID; id != int32(i+2) {
			t.Errorf("id of %s = %d, want the new id %d", text, id, i+2)
		}
	}
}

func TestJSONSchemaIsFoundWithKarapacesNumbers(t *testing.T) {
	r := load(t, foreign("s", 1, 7, `{"maximum":1000000.0,"multipleOf":1e-05}`, `"schemaType":"JSON",`))
	r.Apply(foreign("t", 1, 7, `{"maximum":1E+6,"multipleOf":0.00001}`, `"schemaType":"JSON",`))
	if problems := r.problems(); problems != nil {
		t.Errorf("problems = %q, want none", problems)
	}
	r.do(level("s", "NONE"))
	for text, same := range map[string]bool{`{"multipleOf":0.00001,"maximum":1e6}`: true, `{"multipleOf":0.00002,"maximum":1e6}`: false} {
		q := add("s", text)
		q.Schema.Format = "JSON"
		id := r.do(q).ID
		if v, _ := r.Version("s", catalog.Latest, false); (id == 7) != same || !same && v.Text != text {
			t.Errorf("%s: id = %d, latest text = %s; want the id 7 (%t), or else the client's spelling", text, id, v.Text, same)
		}
	}
}

func TestLevelEndsWhenKarapaceErasesLastVersion(t *testing.T) {
	first := foreign("é", 1, 1, `"int"`, "")
	second := foreign("é", 2, 2, `"long"`, "")
	none := raw(levelKeys[1], `{"compatibilityLevel":"NONE"}`)
	nameless := foreign("", 1, 1, `"int"`, "")
	byKarapace := catalog.Record{Key: first.Key, Value: []byte{}}
	for name, c := range map[string]struct {
		log  []catalog.Record
		want catalog.Level
	}{
		"last version":                {[]catalog.Record{first, none, byKarapace}, "BACKWARD"},
		"subject is registered again": {[]catalog.Record{first, none, byKarapace, first}, "BACKWARD"},
		"level is set again":          {[]catalog.Record{first, none, byKarapace, none}, "NONE"},
		"another version remains":     {[]catalog.Record{first, second, none, byKarapace}, "NONE"},
		"versions are compacted":      {[]catalog.Record{none, byKarapace, second}, "NONE"},
		"version without a subject": {[]catalog.Record{
			raw(`{"keytype":"CONFIG"}`, `{"compatibilityLevel":"NONE"}`), nameless, {Key: nameless.Key, Value: []byte{}},
		}, "NONE"},
		"tombstone of Confluent": {[]catalog.Record{first, none, {Key: first.Key}}, "NONE"},
	} {
		t.Run(name, func(t *testing.T) {
			r := load(t, c.log...)
			r.do(change{Action: wire.SchemaFinishDeletions})
			r.wantFinalDeletions()
			if config, _ := r.Config("é"); config.Level() != c.want {
				t.Errorf("level = %s, want %s", config.Level(), c.want)
			}
		})
	}
}

func TestMissingTombstonesComeInSmallBatchesAndSpareNewVersions(t *testing.T) {
	subject := strings.Repeat("s", 100<<10) // another registry has no limit
	var log []catalog.Record
	for number := range 12 {
		log = append(log, catalog.Record{Key: foreign(subject, number+1, 0, "", "").Key, Value: []byte{}})
	}
	r := load(t, log...)
	r.do(change{Action: wire.SchemaFinishDeletions})
	if written := len(r.log) - len(log); written*len(subject) > 1<<20 || !r.HasUnfinishedDeletions() {
		t.Fatalf("the first batch has %d tombstones, want less than 1 MiB", written)
	}
	next := load(t, append(r.log, foreign(subject, 12, 7, `"int"`, ""))...) // the next leader
	next.do(change{Action: wire.SchemaFinishDeletions})
	next.wantFinalDeletions()
	if !next.HasID(subject, 7) {
		t.Error("a tombstone has deleted the version that was registered between two batches")
	}
}

func TestSchemaOfManySubjectsIsParsedOnceForAllRegistrations(t *testing.T) {
	texts := []string{`{"type":"int","p":1,"q":2,"r":3}`, `{"type":"int","q":2,"p":1,"r":3}`}
	r := load(t)
	for i := range 20 {
		r.Apply(foreign(fmt.Sprintf("s%02d", i), 1, 1+i%2, texts[i%2], ""))
	}
	turns := 0
	env := catalog.Env{Examiner: &catalog.Examiner{Turn: func(work func()) error {
		turns++
		work()
		return nil
	}}}
	q := add("new", `{"type":"int","r":3,"p":1,"q":2}`)
	for range 2 { // the second decision blocks all other changes
		if d, err := r.Decide(&q, env); err != nil || d.Answer.ID != 3 || turns != 3 {
			t.Fatalf("decision = id %d, %v after %d turns; want the id 3, and one turn for each of the three schemas", d.Answer.ID, err, turns)
		}
	}
}
