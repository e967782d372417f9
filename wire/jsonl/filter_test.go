package jsonl

import "testing"

func TestFilterComparesField(t *testing.T) {
	document := []byte(`{"id":9007199254740993,"long":"18446744073709551615","price":-0.10,"zip":"007","ok":true,"none":null,"empty":"",
		"items":[{"sku":"a=b"}],"a.b":1,"@größe":2,"name":"Ann \u004cee","day":"2026-01-31"}`)
	for want, filters := range map[bool][]string{
		true: {
			"id=9007199254740993", "id>9007199254740992", "long>18446744073709551614", "long>9", "price=-0.1", "price<0", "price<=-1e-1",
			"zip=007", "ok==true", "none=null", "gone=null", "gone!=1", "empty=", "items.0.sku=a=b", ".items[0].sku!=x", "$.ok=true",
			`a\.b=1`, "@größe>=2", " name = Ann Lee ", `name="Ann Lee"`, "name='Ann Lee'", "day>2026-01-04", ".!=null",
		},
		false: {
			"id=9007199254740992", "id!=9007199254740993", "price>=0", "zip=7", `ok="true"`, "none<1", "gone<1", "gone=", "name>1",
			"a.b=1", "o*=true", "items.#=1", "empty=0", "none!=null",
		},
	} {
		for _, text := range filters {
			if f, err := ParseFilter(text); err != nil || f.Match(document) != want {
				t.Errorf("filter %s: match = %v, error = %v, want %v", text, f.Match(document), err, want)
			}
		}
	}
}

func TestFilterNeverMatchesInvalidJSON(t *testing.T) {
	f, err := ParseFilter("a!=2")
	for _, document := range []string{"", "text", `{"a":1`, `INFO {"a":1}`} {
		if err != nil || f.Match([]byte(document)) {
			t.Errorf("a!=2 matches %q (error %v), want no match", document, err)
		}
	}
}

func TestParseFilterRejectsUnclearConditions(t *testing.T) {
	for _, text := range []string{"", "id", "=1", " =1", "id<", "id=>1", "id<>1", "id===1", "id=~x", "id=1 and price<0", `id="x`} {
		if _, err := ParseFilter(text); err == nil {
			t.Errorf("ParseFilter(%q) = nil, want an error", text)
		}
	}
}
