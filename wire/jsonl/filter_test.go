package jsonl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/schema"
)

// verdict returns "true", "false", or the cause for which the document cannot be compared.
func verdict(t *testing.T, condition string, document []byte) string {
	t.Helper()
	f, err := ParseFilter(condition, time.Date(2026, 1, 31, 11, 0, 0, 0, time.UTC))
	if err != nil {
		t.Fatal(err)
	}
	match, err := f.Match(document)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(match)
}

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
			"id=9007199254740992", "id!=9007199254740993", "price>=0", "zip=7", `ok="true"`, "none<1", "gone<1", "gone=",
			"a.b=1", "o*=true", "items.#=1", "empty=0", "none!=null",
		},
	} {
		for _, text := range filters {
			if got := verdict(t, text, document); got != fmt.Sprint(want) {
				t.Errorf("filter %s: match = %s, want %v", text, got, want)
			}
		}
	}
}

func TestFilterComparesByMeaningOrNamesCause(t *testing.T) {
	document := []byte(`{"at":"2026-01-31T09:00:00.000Z","paris":"2026-01-31 10:00:00+01:00","local":"2026-01-31T09:00:00.500",
		"clock":"09:00:00.000","took":"120s","union":{"double":-2.5},"when":{"long":"2026-01-31T09:00:00.000Z"},"named":{"Color":"RED"},
		"cost":{"value":"/gw=","precision":0,"scale":2},"price":{"value":"B8s=","precision":4,"scale":2},"digits":{"value":"1234","precision":4,"scale":2},
		"n":5,"long":"1769850000000","name":"Ann","nan":"NaN","tags":["a"],"any":{"@type":"x/Note","@unknown_message":"CAE="}}`)
	for want, filters := range map[string][]string{
		"true": {
			"at=2026-01-31T09:00:00Z", "at>=2026-01-31T10:00:00+01:00", "at=1769850000000", "at>@5", "at<-1h", "at>-7d", "at>2026-01", "at!=null", "at!=",
			"paris=2026-01-31 09:00", "local>2026-01-31T09:00:00", "clock=9:00", "took>5s", "took=2m", "took>-1s", "took>0", `took<"5s"`,
			"union<0", "union.double<0", `union={"double":-2.5}`, "when<-1h", "cost<0", "cost=-5", "price=19.95", "cost.scale=2",
			"long=1769850000000", "name!=5s", "name<Bo", "tags!=[]", "tags!=null", "any.@type=x/Note",
		},
		"false":              {"at>2026-01-31T09:00:00Z", `at="2026-01-31T09:00:00Z"`, "at<-3h", "gone<-1h", "union!=-2.5", "name=1", "n=x"},
		"it is a time;":      {"at>1769850000", "at=2026", "at>yesterday", "at<1h", "at>09:00", "at>2026-1-5", "at!=1769850000"},
		"without a zone":     {"local>2026-01-31T09:00:00Z", "local<-1h"},
		"time of day":        {"clock>2026-01-31"},
		"is a duration":      {"took>5", "took!=120"},
		"unit is not known":  {"n>5s", "long>2026-01-31"},
		"another type":       {"name>1", "name>2026-01-31", "n<x", "nan<0"},
		"object or an array": {"tags=a", "named!=RED", "digits<0"},
		"the schema lacks":   {"any.id=1", "any.id=null"},
	} {
		for _, text := range filters {
			if got := verdict(t, text, document); !strings.Contains(got, want) {
				t.Errorf("filter %s: result = %q, want %q", text, got, want)
			}
		}
	}
}

func TestFilterAnswersIfAllReadingsAgree(t *testing.T) {
	for _, c := range []struct{ value, holds, fails, open string }{ // conditions without their field, separated by blanks
		{`{"code":500}`, `!="" != !=none !=0 !=5s !=2026-01-31`, `="" =`, `!=500`},
		{`{"message":""}`, `!="" !=`, `="" =`, ``},
		{`{}`, `!="" !=0`, `!={}`, ``},
		{`["no disk"]`, `!="" != !=0 !=none`, `="" =`, ``},
		{`"2026-02-11T08:00:00Z"`, `!=0 !=5s !=09:00 <2026-13 >=2026-02-1 <2026-02-11T24:00`, `>2026-02-30`, `!=1770796800`},
		{`"2026-02-11"`, `>=2026-01-31T00:00:00Z <2026-03-01T00:00:00+01:00 !=2026-01-31T00:00:00Z >-1h`, `<-1h`, `>2026-02-10T20:00:00Z`},
		{`"2026-02-11 08:00:00 IST"`, `>=2026-01-31 >2026-02-10T17:59:59Z <2026-02-11T20:00:01Z`, ``, `>2026-02-10T18:00:00Z <2026-02-11T20:00:00Z`},
		{`"2026-02-11_08-00"`, `>=2026-01-31 <2026-03`, `<2026-01-31 =2026-02-11`, ``},
		{`"2026-02-11 08:00 Pacific Standard Time"`, `>2026-01-31T09:00:00Z <2026-02-12T13:00Z >-1h`, `<-1h`, `>2026-02-11T01:00:00Z`},
		{`"0000-00-00 00:00:00"`, `<2026-01-31`, ``, ``},
		{`"09:30:00Z"`, `>=09:00`, `>10:00`, ``},
		{`"120s"`, `!=0 !=7 !=2026-01-31`, ``, `!=120000 !=2`},
		{`7`, `!=5s !=2026-01-31`, ``, `!=7d`},
		{`"PT9S"`, `>PT5S <PT10S >5s`, `>1m`, ``},
		{`"7d"`, `>=1d <10d !=7D`, ``, ``},
		{`"P1"`, `>P0 !=P0`, `<=P0`, ``},
	} {
		for want, conditions := range map[string]string{"true": c.holds, "false": c.fails, "cannot be compared": c.open} {
			for condition := range strings.FieldsSeq(conditions) {
				if got := verdict(t, "x"+condition, []byte(`{"x":`+c.value+`}`)); !strings.Contains(got, want) {
					t.Errorf("filter x%s for %s: result = %q, want %q", condition, c.value, got, want)
				}
			}
		}
	}
}

func TestFilterNamesOperandAndCauseOfFailedComparison(t *testing.T) {
	for _, c := range []struct{ value, condition, want string }{
		{`{"` + schema.UnknownMessage + `":"CAE="}`, `.id=""`, `compared with "": it would be in a message`},
		{`"2026-01-31 09:00:00 IST"`, `>=2026-01-31T09:00:00Z`, "zone is ambiguous or unknown"},
		{`"2026-01-31T09:00[Mars/Olympus]"`, `>=2026-01-31T09:00:00Z`, "zone is ambiguous or unknown"},
	} {
		if got := verdict(t, "x"+c.condition, []byte(`{"x":`+c.value+`}`)); !strings.Contains(got, c.want) {
			t.Errorf("filter x%s for %s: result = %q, want %q", c.condition, c.value, got, c.want)
		}
	}
}

func TestValueThatCannotBeComparedMayMatchAsText(t *testing.T) {
	for _, c := range []struct {
		value, condition string
		want             bool
	}{
		{`"2026-01-31T12:00:00"`, `>=2026-01-31T09:00:00Z`, true},
		{`"2026-01-31T08:00:00"`, `>=2026-01-31T09:00:00Z`, false},
		{`"2027"`, `>=2026-01-31`, true},
		{`"2026/02/11"`, `>=2026-01-31`, true},
		{`"never"`, `>=2026-01-31`, false},
		{`"ab"`, `>=7d`, true},
		{`"many"`, `>5`, false},
		{`{"code":500}`, `!=500`, true},
		{`["x"]`, `=x`, false},
		{`["x"]`, `>A`, false},
		{`7`, `>5s`, false},
	} {
		document := []byte(`{"x":` + c.value + `}`)
		f, err := ParseFilter("x"+c.condition, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Match(document); err == nil || f.MatchesAsText(document) != c.want {
			t.Errorf("filter x%s for %s: Match has the error %v; want an error, and MatchesAsText = %t", c.condition, c.value, err, c.want)
		}
	}
}

func TestFilterComparesTimesWithZoneNames(t *testing.T) {
	texts := []string{
		"2026-02-11 08:00:00 UTC", "2026-02-11 08:00:00.000 GMT", "2026-02-11T08:00Z[UTC]", "2026-02-11t08:00:00z",
		"2026-02-11T09:00:00+01:00[Europe/Paris]", "2026-02-11T05:00:00.000000000-03:00[America/Argentina/Buenos_Aires]",
		"2026-02-11T09:00+01:00[GMT+01:00]", "2026-02-11 09:00:00 +0100", "2026-02-11 09:00 +0100", "2026-02-11 09:00:00 GMT+01:00",
		"2026-02-11 09:00:00 +0100 CET m=+0.001", "2026-02-11 12:00:00 +0400 +04", "2026-02-11 09:00:00 CET", "2026-02-11 00:00:00 PST",
	}
	if _, err := time.LoadLocation("Europe/Paris"); err == nil {
		texts = append(texts, "2026-02-11 09:00:00 Europe/Paris", "2026-02-11T09:00[Europe/Paris]")
	}
	for _, text := range texts {
		for condition, value := range map[string]string{".=2026-02-11T08:00:00Z": text, ".>=2026-01-31": text, ".=" + text: "2026-02-11T08:00:00Z"} {
			if got := verdict(t, condition, []byte(`"`+value+`"`)); got != "true" {
				t.Errorf("filter %s for %s: result = %q, want true", condition, value, got)
			}
		}
	}
	if got := verdict(t, ".=2026-02-11 08:00:00 CST", []byte(`"2026-02-11 08:00:00 IST"`)); got != "false" {
		t.Errorf("equality of the same clock in two unknown zones = %q, want false", got)
	}
}

func TestParseFilterRejectsUnclearConditions(t *testing.T) {
	for _, text := range []string{"", "id", "=1", " =1", "id<", "id=>1", "id<>1", "id===1", "id=~x", "id=1 and price<0", `id="x`} {
		if _, err := ParseFilter(text, time.Time{}); err == nil {
			t.Errorf("ParseFilter(%q) = nil, want an error", text)
		}
	}
}
