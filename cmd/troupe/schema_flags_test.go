package main

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/schema/schematest"
	"github.com/troupe-mq/troupe/wire/slow"
)

const (
	orderAvro  = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"note","type":"string","default":""}]}`
	orderProto = `syntax = "proto3"; message Other { bool b = 1; } message Order { int32 id = 1; string note = 2; }`
)

func savedAs(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSchemaFlagsEncodeDecodeAndImportAgain(t *testing.T) {
	slow.Test(t)
	bootstrap, registry := brokerWithTopic(t), schematest.New(t)
	registry.Add("t-value", "avro", orderAvro)
	registry.Add("proto", "protobuf", orderProto)
	registry.Add("keys", "avro", `"int"`)
	remote := "--schema-registry=" + registry.URL()
	avsc, proto := "--value-schema="+savedAs(t, "o.avsc", orderAvro), "--value-message=Order --value-schema="+savedAs(t, "o.proto", orderProto)
	for i, c := range []struct{ source, choice, want string }{
		{remote, "", "3 \x00\x00\x00\x00\x01\x0e\x00"},
		{remote, "--key-subject=keys", "\x00\x00\x00\x00\x03\x06 \x00\x00\x00\x00\x01\x0e\x00"},
		{remote, "--schema-id-in-header", "3 \x0e\x00"},
		{remote, "--value-subject=proto --value-message=Order", "3 \x00\x00\x00\x00\x02\x02\x02\x08\x07"},
		{remote, "--value-schema-id=2 --value-message=Order", "3 \x00\x00\x00\x00\x02\x02\x02\x08\x07"},
		{avsc, "", "3 \x0e\x00"},
		{proto, "", "3 \x08\x07"},
		{proto, "--value-schema-id=9", "3 \x00\x00\x00\x00\x09\x02\x02\x08\x07"},
	} {
		command := func(text string) []string { return append(strings.Fields(text+" "+c.source), bootstrap) }
		first, second := fmt.Sprint("--offset=", 2*i), fmt.Sprint("--offset=", 2*i+1)
		must(t, "\ufeff{\r\n\"id\": 7}\r\n\r\n", command("produce t --key=3 "+c.choice)...)
		if got := export(t, first, "--format=%k %s", bootstrap); got != c.want {
			t.Errorf("%s %s: record = %q, want %q", c.source, c.choice, got, c.want)
		}
		if got, want := export(t, command(first+" --format=%k%s")...), `3{"id":7,"note":""}`; got != want {
			t.Errorf("%s %s: decoded record = %q, want %q", c.source, c.choice, got, want)
		}
		want := export(t, first, "--format=%k %s %h %T", bootstrap)
		must(t, export(t, command(first+" --json")...), command("produce t --json")...)
		if got := export(t, second, "--format=%k %s %h %T", bootstrap); got != want {
			t.Errorf("%s %s: imported record = %q, want %q", c.source, c.choice, got, want)
		}
	}
	got := inProcess(t, "a;{\"id\":1}\r\n\r\nb;\r\nc;{\"id\":", "produce", "t", "-K;", "-Z", remote, bootstrap)
	checkStderr(t, got, exitFailed, "line 4: encode the value", "2 records written")
}

func TestUndecodableRecordIsNamedAndDoesNotEndConsume(t *testing.T) {
	slow.Test(t)
	bootstrap, registry := brokerWithTopic(t), schematest.New(t)
	id, remote := registry.Add("t-value", "avro", orderAvro), "--schema-registry="+registry.URL()
	unknown := strings.Repeat(string(schematest.Prefix(99, 0))+"\n", maxReportsOfCause+2)
	must(t, unknown+string(schematest.Prefix(id, 0xff))+"\n\xfe", "produce", "t", bootstrap)
	must(t, `{"id":1} {"id":2}`, "produce", "t", remote, bootstrap)
	const match = `{"id":2,"note":""}` + "\n"
	got := inProcess(t, "", "consume", "t", "--until=end", "--where=id=2", remote, bootstrap)
	checkStderr(t, got, exitDone, "t/0 at offset 12: cannot decode the value", "offset 13: cannot decode the value: it has no schema id", "2 more records",
		"14 records not compared; the cause for 12 of them")
	if got.out != match {
		t.Errorf("matches = %q, want %q", got.out, match)
	}
	for args, want := range map[string]string{"--json": `{"base64":"AAAAAAH/"},"value_error":`, "--group=g --where=id=2": `{"base64":"AAAAAAH/"}` + "\n" + match} {
		if got := export(t, append(strings.Fields(args), remote, bootstrap)...); !strings.Contains(got, want) {
			t.Errorf("output with %s = %s, want it to contain %s", args, got, want)
		}
	}
	checkStderr(t, inProcess(t, "", "consume", "t", "--until=end", "--where=id=2", bootstrap), exitDone, "give --schema-registry")
	checkStderr(t, inProcess(t, "", "consume", "t", "--until=end", "--where=di=2", remote, bootstrap), exitDone, "no value has the field di")
}

func TestRegistryLoginAndAuthorityComeFromCommandConfig(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "alice" || password != "se:cret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, orderAvro)
	}))
	defer server.Close()
	authority := savedAs(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	trust, login := "schema.registry.ssl.truststore.location="+authority+"\n", "basic.auth.user.info=alice:se:cret\n"
	for settings, want := range map[string]int{trust + login: exitDone, trust + "schema.registry." + login: exitDone, trust: exitFailed, login: exitFailed} {
		got := inProcess(t, `{"id":1}`, "produce", "t", "--schema-registry", server.URL, "--value-schema-id=1",
			"--command-config", savedAs(t, "client.properties", settings), bootstrap)
		if got.code != want || strings.Contains(got.err, "cret") {
			t.Errorf("with %q: exit code = %d, stderr = %q, want %d and no password", settings, got.code, got.err, want)
		}
	}
}

func TestGroupWithoutSchemaDoesNotCommitEncodedRecordsUnseen(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	must(t, "text\n\x00\x00\x00\x00\x01\x0e\n", "produce", "t", bootstrap)
	checkValues(t, bootstrap, "--where=id=7", "")
	checkValues(t, bootstrap, "--where=id=7 --group=g", `"\u0000\u0000\u0000\u0000\u0001\u000e"`)
}

func TestGroupDoesNotCommitMessageOfUnknownTypeUnseen(t *testing.T) {
	slow.Test(t)
	const event = `{"body":{"@type":"a/Order","@unknown_message":"CAc="}}`
	bootstrap := brokerWithTopic(t)
	file := "--value-schema=" + savedAs(t, "e.proto", `syntax = "proto3"; import "google/protobuf/any.proto"; message E { google.protobuf.Any body = 1; }`)
	must(t, event, "produce", "t", file, bootstrap)
	checkValues(t, bootstrap, file+" --where=body.id=7", "")
	checkValues(t, bootstrap, file+" --where=body.id=7 --group=g", event)
}

func TestGroupDoesNotCommitValueUnseenThatMatchesAsText(t *testing.T) {
	slow.Test(t)
	const late = `{"at":"2026-01-31T12:00:00"}`
	const early = `{"at":"2026-01-31T08:00:00"}`
	bootstrap := brokerWithTopic(t)
	must(t, early+"\n"+late, "produce", "t", bootstrap)
	checkValues(t, bootstrap, "--where=at>=2026-01-31T09:00:00Z", "")
	checkValues(t, bootstrap, "--where=at>=2026-01-31T09:00:00Z --group=g", late)
}

func TestLastLineNamesRegistryThatIsDown(t *testing.T) {
	slow.Test(t)
	bootstrap := brokerWithTopic(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer server.Close()
	must(t, strings.Repeat(string(schematest.Prefix(1, 0))+"\n", 15), "produce", "t", bootstrap)
	for flag, want := range map[string]string{"--where=id=2": "15 records not compared: ", "--json": "15 records not decoded: "} {
		got := inProcess(t, "", "consume", "t", "--until=end", flag, "--schema-registry", server.URL, bootstrap)
		if _, cause, _ := strings.Cut(got.err, want); !strings.Contains(cause, "registry") || strings.Count(cause, "\n") != 1 {
			t.Errorf("stderr with %s = %s\nwant %q and the registry in the last line", flag, got.err, want)
		}
	}
}
