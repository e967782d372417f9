package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
	"github.com/troupe-mq/troupe/wire/slow"
)

// brokerWithTopic starts a broker with the topic t, which keeps records of any age. It returns the flag --bootstrap.
func brokerWithTopic(t *testing.T, args ...string) string {
	t.Helper()
	bootstrap := "--bootstrap=" + startBroker(t, t.TempDir()).ready["kafka"]
	must(t, "", append([]string{"topic", "create", "t", "--config=retention.ms=-1", bootstrap}, args...)...)
	return bootstrap
}

// export returns the sorted lines that consume writes for the topic t.
func export(t *testing.T, args ...string) string {
	t.Helper()
	out := must(t, "", append([]string{"consume", "t", "--until=end"}, args...)...)
	return strings.Join(slices.Sorted(strings.Lines(out)), "")
}

func TestImportOfExportKeepsEveryRecord(t *testing.T) {
	slow.Test(t)
	want := `{"topic":"t","partition":0,"offset":0,"timestamp_ms":0,"key":"","value":null,"headers":[]}
{"topic":"t","partition":0,"offset":1,"timestamp_ms":-1,"key":null,"value":"","headers":[{"key":"a","value":null},{"key":"a","value":""}]}
{"topic":"t","partition":1,"offset":0,"timestamp_ms":1700000000123,"key":"k","value":{"base64":"/wA="},"headers":[{"key":"","value":"x"},{"key":{"base64":"/g=="},"value":{"base64":"/g=="}}]}
{"topic":"t","partition":2,"offset":0,"timestamp_ms":5,"key":"k","value":"` + strings.Repeat(`\u0000`, 1_000_000) + `","headers":[]}
`
	bootstrap := brokerWithTopic(t, "--partitions=3")
	must(t, want, "produce", "t", "--json", "--keep-partitions", bootstrap)
	if got := export(t, "--json", bootstrap); got != want {
		t.Errorf("export after the import =\n%.600s\nwant\n%.600s", got, want)
	}
}

func TestImportReadsFilesAsPeopleSaveThem(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	a, b := `{"key":"ü","value":"😀"}`, `{"value":{"id": 1}}`
	var pretty bytes.Buffer
	if err := json.Indent(&pretty, []byte("["+a+","+b+"]"), "", "  "); err != nil {
		t.Fatal(err)
	}
	files := []string{"\ufeff" + a + "\r\n\r\n" + b, pretty.String()}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		for _, file := range files[:2] {
			encoded, err := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(file)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, encoded)
		}
	}
	for i, file := range files {
		must(t, file, "produce", "t", "--json", "-Hfrom=file", bootstrap)
		want := " {\"id\":1} from=file\nü 😀 from=file\n"
		if got := export(t, fmt.Sprint("--offset=", 2*i), `--format=%k %s %h\n`, bootstrap); got != want {
			t.Errorf("records of %q = %q, want %q", file, got, want)
		}
	}
}

func TestBadLineNamesItsNumberAndRecordsBeforeIt(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t, "--config=max.message.bytes=1000")
	good, written := `{"partition":0,"value":"`+strings.Repeat("x", 600)+"\"}\n", 0
	for bad, want := range map[string]string{
		`{"key":"a"}`:                `"value" is missing`,
		`{"id":7}`:                   "leave --json out",
		`{"value":"a"`:               "invalid JSON",
		`{"value":""}`:               `the field "partition"`,
		`{"partition":1,"value":""}`: "t has only 1 partition",
		`{"partition":0,"value":"","timestamp_ms":1700000000000000}`:      "in the future",
		`{"partition":0,"value":1,"value_schema":{"type":"avro","id":1}}`: "give --schema-registry",
		`{"partition":0,"value":"` + strings.Repeat("x", 990) + `"}`:      "max.message.bytes is 1000",
	} {
		got := inProcess(t, good+"\n"+good+bad+"\n"+good, "produce", "t", "--json", "--keep-partitions", bootstrap)
		checkStderr(t, got, exitFailed, "line 4: ", want, "2 records written before this line")
		written += 2
	}
	if got := strings.Count(export(t, bootstrap), "\n"); got != written {
		t.Errorf("records in the topic = %d, want %d", got, written)
	}
}

func checkStderr(t *testing.T, got result, code int, texts ...string) {
	t.Helper()
	if got.code != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got.err, text) }) {
		t.Errorf("exit code = %d, stderr = %q, want %d and %q", got.code, got.err, code, texts)
	}
}

func TestImportWarnsIfTopicDoesNotKeepTimestampsOrRecords(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	const old = `{"value":"a","timestamp_ms":5}`
	if got := inProcess(t, old, "produce", "t", "--json", bootstrap); got.err != "1 record acknowledged\n" {
		t.Errorf("stderr without a retention = %q, want no warning", got.err)
	}
	must(t, "", "topic", "create", "week", bootstrap)
	checkStderr(t, inProcess(t, old, "produce", "week", "--json", bootstrap), exitDone, "older than the retention of week")
	must(t, "", "topic", "create", "stamped", "--config=message.timestamp.type=LogAppendTime", bootstrap)
	checkStderr(t, inProcess(t, old, "produce", "stamped", "--json", bootstrap), exitDone, "get new timestamps")
	checkStderr(t, inProcess(t, old, "produce", "new", "--json", "--keep-partitions", bootstrap), exitFailed, "troupe topic create new")
}

func TestRecordThatTopicRejectsNamesItsLine(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t, "--config=cleanup.policy=compact", "--config=max.message.bytes=1000")
	got := inProcess(t, "k:a\n:b\nkeyless\nk:c\n", "produce", "t", "-K:", bootstrap)
	checkStderr(t, got, exitFailed, "line 3: ", "has no key", "2 records written before this line")
	got = inProcess(t, "d\n"+strings.Repeat("x", 990), "produce", "t", "--key=d", bootstrap) // only the broker rejects this one
	checkStderr(t, got, exitFailed, "1 record not acknowledged", "in line 2; 1 record written before this line")
	checkValues(t, bootstrap, "", "abd")
}

func TestImportOfFileWritesNothingIfPartitionsAreMissing(t *testing.T) {
	slow.Test(t)
	bootstrap, path := brokerWithTopic(t), filepath.Join(t.TempDir(), "t.jsonl")
	lines := `{"partition":0,"value":"a"}
{"partition":1,"value":"b"}
{"value":"c","partition":2}`
	if err := os.WriteFile(path, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	importFile := func() result {
		var out, errs bytes.Buffer
		code := run([]string{"produce", "t", "--json", "--keep-partitions", bootstrap}, streams{in: file, out: &out, err: &errs, now: time.Now})
		return result{code, out.String(), errs.String()}
	}
	checkStderr(t, importFile(), exitFailed, "nothing was written: line 3: ", `"troupe topic alter t --partitions 3"`)
	must(t, "", "topic", "alter", "t", "--partitions=3", bootstrap)
	checkStderr(t, importFile(), exitDone, "3 records acknowledged")
	checkValues(t, bootstrap, "", "abc")
}

func TestImportEncodesNeitherEncodedValuesNorPlainKeys(t *testing.T) {
	slow.Test(t)
	bootstrap, registry := brokerWithTopic(t), schematest.New(t)
	encoded := string(schematest.Prefix(registry.Add("t-value", "avro", `"string"`), 2, 'a'))
	args := []string{"produce", "t", "--json", "--schema-registry=" + registry.URL(), "--value-subject=t-value", bootstrap}
	must(t, `{"key":7,"value":"a"}`, args...)
	must(t, export(t, "--json", bootstrap), args...)
	checkValues(t, bootstrap, "--format=%k%s", strings.Repeat("7"+encoded, 2))
}
