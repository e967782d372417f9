package catalog_test

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
)

func TestNewAvroMayKeepFlawsOfItsSubjectAndAddThoseThatTheSettingAllows(t *testing.T) {
	const (
		old      = `{"name":"1st","type":"string","default":null,"aliases":"first"}`
		valid    = `,{"name":"f","type":"int","default":0}`
		unfit    = `,{"name":"f","type":"int","default":null}`
		misnamed = `,{"name":"2nd","type":"int","default":0}`
	)
	record := func(fields string) string {
		return `{"type":"record","name":"R","namespace":"shop-db","fields":[` + fields + `]}`
	}
	for name, c := range map[string]struct {
		subject, fields string
		unset, off, on  catalog.Code // the results, by the value of validateNewSchemas
	}{
		"valid field":     {"old", old + valid, 0, 0, catalog.InvalidSchema},
		"new default":     {"old", old + unfit, catalog.InvalidSchema, 0, catalog.InvalidSchema},
		"new name":        {"old", old + misnamed, catalog.InvalidSchema, catalog.InvalidSchema, catalog.InvalidSchema},
		"incompatible":    {"old", old + `,{"name":"f","type":"int"}`, catalog.Incompatible, catalog.Incompatible, catalog.InvalidSchema},
		"another subject": {"new", unfit[1:], catalog.InvalidSchema, 0, catalog.InvalidSchema},
		"no Avro at all":  {"old", old + `,{"name":"f"}`, catalog.InvalidSchema, catalog.InvalidSchema, catalog.InvalidSchema},
	} {
		for setting, want := range map[string]catalog.Code{"unset": c.unset, "off": c.off, "on": c.on} {
			r := load(t, foreign("old", 1, 1, record(old), ""))
			r.do(change{Action: wire.SchemaSetConfig, SetsNormalize: true, Normalize: true, SetsValidate: setting != "unset", Validate: setting == "on"})
			if _, err := r.try(add(c.subject, record(c.fields))); catalog.CodeOf(err) != want {
				t.Errorf("%s, validation %s: error = %v, want the code %d", name, setting, err, want)
			}
		}
	}
}

func TestRefusalOfUsualFlawSaysWhereToAllowIt(t *testing.T) {
	const want = "validateNewSchemas=false allows that (PUT /config/SUBJECT)"
	if _, err := load(t).try(add("s", `{"type":"fixed","name":"a-b.F","size":1}`)); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want one with %q", err, want)
	}
}

func TestPrintOfAvroWithFlawsHasTheUsualLimit(t *testing.T) {
	r := load(t)
	r.do(change{Action: wire.SchemaSetConfig, SetsValidate: true})
	// The print has 1000000.0 for each 1e6.
	text := `{"type":"fixed","name":"a-b.F","size":1,"doc":"` + strings.Repeat("x", 511<<10) + `","p":[` + strings.Repeat("1e6,", 200) + `1]}`
	if _, err := r.try(add("s", text)); catalog.CodeOf(err) != catalog.TooLarge || !strings.Contains(err.Error(), "when printed") {
		t.Errorf("error = %v, want the code %d for the print", err, catalog.TooLarge)
	}
}
