package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

// inSchemaDirectory lets the test run in a directory with schema files.
func inSchemaDirectory(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"order.avsc":   orderAvro,
		"WINDOWS.AVSC": "\xff\xfe" + strings.Join(strings.Split(orderAvro+"\r\n", ""), "\x00") + "\x00",
		"wider.avsc":   strings.Replace(orderAvro, `"int"`, `"long"`, 1),
		"text.avsc":    strings.Replace(orderAvro, `"int"`, `"string"`, 1),
		"broken.avsc":  orderAvro[:30],
		"avro.json":    orderAvro,
		"answer.json":  `{"schema":"{}"}`,
		"empty.proto":  "\n",
		"order.proto":  orderProto,
		"cart.proto":   `syntax = "proto3"; import "a/order.proto"; message Cart { Order order = 1; }`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkOutputs is like checkCommands, but also finds the text in stdout, with single spaces between the words.
func checkOutputs(t *testing.T, stdin, flag string, cases []commandCase) {
	t.Helper()
	for _, c := range cases {
		got := inProcess(t, stdin, append(strings.Fields(c.args), flag)...)
		if output := strings.Join(strings.Fields(got.out+got.err), " "); got.code != c.code || !strings.Contains(output, c.want) {
			t.Errorf("troupe %s %s: exit code = %d, output = %q, want %d and %q", c.args, flag, got.code, output, c.code, c.want)
		}
	}
}

func brokerWithRegistry(t *testing.T) map[string]string {
	t.Helper()
	return startBroker(t, t.TempDir(), "--set", "schema.registry.listen=127.0.0.1:0").ready
}

func TestSchemaCommandsWorkWithAndWithoutAddress(t *testing.T) {
	slow.Test(t)
	inSchemaDirectory(t)
	for flag, port := range map[string]string{"--bootstrap=": "kafka", "--schema-registry=http://": "registry"} {
		checkOutputs(t, orderAvro, flag+brokerWithRegistry(t)[port], []commandCase{
			{"schema list --json", exitDone, "[]"},
			{"schema check s order.avsc", exitDone, "not compared: the subject s does not exist yet"},
			{"schema check s broken.avsc", exitFailed, "invalid"},
			{"schema check s order.avsc --version latest", exitUnknown, "not checked"},
			{"schema register s order.avsc", exitDone, "version 1 of s, and has the id 1"},
			{"schema register s WINDOWS.AVSC", exitDone, "version 1 of s"},
			{"schema register s - --type avro --json", exitDone, `"version": 1, "id": 1, "type": "avro"`},
			{"schema check s wider.avsc", exitDone, "compatible with s (level BACKWARD)"},
			{"schema check s text.avsc", exitFailed, "Order.id"},
			{"schema check s text.avsc --json", exitFailed, `"valid": true, "compatible": false`},
			{"schema register s text.avsc", exitFailed, "Order.id"},
			{"schema register s wider.avsc", exitDone, "version 2 of s"},
			{"schema check s order.avsc --version 1", exitDone, "compatible"},
			{"schema check s order.avsc --version 2", exitFailed, "incompatible"},
			{"schema show s", exitDone, `"fields": [ {"name":"id","type":"long"},`},
			{"schema show s --version 1", exitDone, `"type":"int"`},

			{"schema register cart cart.proto --reference a/order.proto", exitFailed, "--reference a/order.proto: Subject"},
			{"schema register a/order.proto order.proto", exitDone, "id 3"},
			{"schema register cart cart.proto --reference a/order.proto", exitDone, "id 4"},
			{"schema list", exitDone, "cart 1 4 protobuf live a/order.proto=a/order.proto:1 s 2 2 avro live -"},
			{"schema delete a/order.proto", exitFailed, "refers to"},

			{"schema delete s --permanent --yes", exitFailed, "soft-deleted first"},
			{"schema delete s --version 2", exitDone, "soft-deleted version 2 of s"},
			{"schema list s --deleted", exitDone, "s 1 1 avro live - s 2 2 avro deleted"},
			{"schema show s --version 2", exitFailed, "--deleted"},
			{"schema delete s", exitDone, "soft-deleted subject s"},
			{"schema show s --deleted --json", exitDone, `"deleted": true`},
			{"schema delete s --permanent --yes --json", exitDone, `"versions": [ 1, 2 ]`},
			{"schema list s --deleted", exitFailed, "not found"},

			{"schema release", exitDone, "does not own"},
			{"schema register s order.avsc", exitFailed, "take-over"},
			{"schema take-over", exitDone, "owns _schemas, with 2 subjects and 2 schemas"},
			{"schema take-over --json", exitDone, `"owned": true`},
			{"schema register other order.avsc", exitDone, "version 1 of other"},
		})
	}
}

func TestTakeOverOfUnsupportedSettingNeedsForce(t *testing.T) {
	slow.Test(t)
	inSchemaDirectory(t)
	const alias = `{"key":{"keytype":"CONFIG","subject":"old","magic":0},"value":{"alias":"new"}}`
	checkOutputs(t, alias, "--bootstrap="+brokerWithRegistry(t)["kafka"], []commandCase{
		{"topic create _schemas --partitions 1 --config cleanup.policy=compact", exitDone, ""},
		{"produce _schemas --json", exitDone, ""},
		{"schema take-over", exitFailed, "the setting alias"},
		{"schema register s order.avsc", exitFailed, "take-over"},
		{"schema take-over --force", exitDone, "warning: the setting alias"},
		{"schema register s order.avsc", exitDone, "version 1 of s"},
	})
}

func TestSchemaCommandsRefuseDoubtfulArguments(t *testing.T) {
	inSchemaDirectory(t)
	registry := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("request for %s, want none", r.URL) }))
	defer registry.Close()
	checkOutputs(t, orderAvro, "--schema-registry="+registry.URL, []commandCase{
		{"schema register s avro.json", exitUsage, "give --type avro"},
		{"schema register s answer.json", exitUsage, "jq -r .schema"},
		{"schema register s -", exitUsage, "in stdin is unknown: give --type"},
		{"schema register s - --type xml", exitUsage, "write avro"},
		{"schema register s order.avsc --reference a=", exitUsage, "NAME=SUBJECT"},
		{"schema check s empty.proto", exitFailed, "is empty"},
		{"schema check s missing.avsc", exitFailed, "no such file"},
		{"schema delete s --version=", exitUsage, "from 1 on"},
		{"schema delete s --version=0", exitUsage, "from 1 on"},
		{"schema delete s --version=latest", exitUsage, "write the number"},
		{"schema delete s --permanent", exitUsage, "--yes"},
	})
}

func TestSchemaCheckWithoutVerdictHasExitCodeUnknown(t *testing.T) {
	for body, status := range map[string]int{
		"{}": 200, "<html>": 200, "moved": 302, "login": 401, `{"error_code":40401}`: 404, `{"is_compatible":true}`: 500,
	} {
		registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				fmt.Fprint(w, "[1]")
				return
			}
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))
		t.Cleanup(registry.Close)
		checkOutputs(t, orderAvro, "--schema-registry="+registry.URL, []commandCase{{"schema check s - --type avro", exitUnknown, "not checked"}})
	}
}

func TestReferenceMayContainColons(t *testing.T) {
	for text, want := range map[string]string{
		"urn:a:1": "{urn:a:1 urn:a:1 -1}", "a=urn:b": "{a urn:b -1}", "a=urn:b:2": "{a urn:b 2}", "a=b:latest": "{a b -1}",
	} {
		if got, err := parseReference(text); err != nil || fmt.Sprint(got) != want {
			t.Errorf("parseReference(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
}

func TestProduceAndConsumeUseBuiltInRegistryOnlyOnRequest(t *testing.T) {
	slow.Test(t)
	inSchemaDirectory(t)
	checkOutputs(t, `{"id":7}`, "--bootstrap="+brokerWithRegistry(t)["kafka"], []commandCase{
		{"topic create t", exitDone, ""},
		{"schema register t-value order.avsc", exitDone, "id 1"},
		{"schema register wide wider.avsc", exitDone, "id 2"},
		{"produce t --schema-registry builtin", exitDone, "1 record"},
		{"produce t --value-subject wide", exitDone, "1 record"},
		{"consume t --until end --schema-registry builtin", exitDone, `{"id":7,"note":""} {"id":7,"note":""}`},
		{"produce t", exitDone, "1 record"},
		{"consume t --until end", exitDone, "\x00\x00\x00\x00\x01\x0e\x00 \x00\x00\x00\x00\x02\x0e\x00 {\"id\":7}"},
	})
	checkOutputs(t, `{"id":7}`, brokerWithTopic(t), []commandCase{
		{"produce t --value-subject wide", exitFailed, "schema.registry.listen"},
		{"schema check s order.avsc", exitUnknown, "schema.registry.listen"},
	})
}
