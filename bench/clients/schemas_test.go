package clients

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
)

// judgedValues has the values of python/schema_judge.py as Troupe must show them. Each schema has a reference.
var judgedValues = map[string]string{
	"avro": `{"id":9007199254740993,"customer":{"id":7,"name":"Zoë"},"at":"2026-01-31T09:00:00.000Z","day":"1969-12-31",` +
		`"price":-19.90,"raw":"AP8=","code":{"string":"7"},"limits":{"z":[0.1,"Infinity"],"a":[]}}`,
	"protobuf": `{"order_id":"9007199254740993","customer":{"id":7,"name":"Zoë"},"at":"2026-01-31T09:00:00Z",` +
		`"price":{"currency_code":"EUR","units":"-19","nanos":0},"sizes":[-1,2]}`,
	"json": `{"id":9007199254740993,"customer":{"id":7}}`,
}

func TestCommandLineAndConfluentSerializersReadEachOther(t *testing.T) {
	skipWithBootstrap(t)
	t.Parallel()
	url := schematest.New(t).URL()
	exchangeWithSerializers(t, bootstrap, url, url, url, nil)
}

// outputOf runs a program that must succeed.
func outputOf(t *testing.T, input, program string, args ...string) string {
	t.Helper()
	var complaint strings.Builder
	command := exec.CommandContext(t.Context(), program, args...)
	command.Stdin, command.Stderr = strings.NewReader(input), &complaint
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, complaint.String())
	}
	return string(out)
}

// exchangeWithSerializers lets the command line and Python read each other's records, in topics with the given configs. The command
// line, the serializers and the deserializers each have their own address of one registry.
func exchangeWithSerializers(t *testing.T, bootstrap, registry, writerURL, readerURL string, configs map[string]string) {
	t.Helper()
	python, prefix := findPython(t, "confluent"), topicName(t)
	troupe := func(input string, args ...string) string {
		t.Helper()
		return outputOf(t, input, binary, append(args, "--json", "--bootstrap", bootstrap, "--schema-registry", registry)...)
	}
	formats := map[string]string{} // by topic
	for format := range judgedValues {
		for _, place := range []string{"prefix", "header"} {
			topic := prefix + "-" + format + "-" + place
			formats[topic] = format
			must(t, franz{bootstrap}, request{Op: "create", Topic: topic, Partitions: 1, Configs: configs})
		}
	}

	outputOf(t, "", python, "python/schema_judge.py", "write", bootstrap, writerURL, prefix)
	for topic, format := range formats {
		exported, want := troupe("", "consume", topic, "--until", "end"), judgedValues[format]
		var got struct{ Key, Value json.RawMessage }
		if err := json.Unmarshal([]byte(exported), &got); err != nil || string(got.Key) != want || string(got.Value) != want {
			t.Fatalf("record of %s = %s, want %s as key and value", topic, exported, want)
		}
		produce := []string{"produce", topic, "--key-subject", topic + "-key"}
		if format == "protobuf" {
			produce = append(produce, "--key-message", "Order", "--value-message", "Order")
		}
		if strings.HasSuffix(topic, "header") {
			produce = append(produce, "--schema-id-in-header")
		}
		troupe(`{"key":`+want+`,"value":`+want+"}\n", produce...)
		troupe(exported, "produce", topic)
	}
	outputOf(t, "", python, "python/schema_judge.py", "check", bootstrap, readerURL, prefix)
}
