package registry_test

import (
	"context"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func allow(user string, o wire.Operation, topic string) wire.ACL {
	acl := must(wire.ParsePattern(wire.ResourceTopic, topic)) // as the command line and the console do
	acl.Principal, acl.Host, acl.Operation, acl.Permission = wire.UserPrincipal(user), "*", o, wire.PermissionAllow
	return acl
}

// guarded starts a broker with an authorizer, and returns a client for each user in the ACLs, and for the super user "root".
func guarded(w *virtual.World, acls ...wire.ACL) (*virtual.Broker, map[string]visitor) {
	b := found(w, 1, "listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9093", "sasl.enabled.mechanisms=SCRAM-SHA-256",
		config.KeyAuthorizer+"="+config.StandardAuthorizer, "super.users=User:ANONYMOUS").Brokers[0]
	admin := w.Connect(b)
	w.Must("create ACLs", func(ctx context.Context) error { return admin.CreateACLs(ctx, acls...) })
	users := map[string]visitor{"root": {t: w.T, transport: admin.SchemaRegistry()}}
	for _, acl := range acls {
		if name := acl.Principal.User(); users[name].t == nil {
			w.Must("create a user", func(ctx context.Context) error { return admin.CreateUser(ctx, name, client.NewSecret("example")) })
			users[name] = visit(w, b).as(name, "example")
		}
	}
	return b, users
}

func TestSubjectsHavePermissionsOfTheirTopics(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		b, users := guarded(w, allow("producer", wire.OperationWrite, "t"), allow("consumer", wire.OperationRead, "t"), allow("owner", wire.OperationAll, "t"))
		users["root"].play(`
			POST /subjects/secret-value/versions {"schema":"\"int\""} => {
			POST /subjects/secret-value/versions {"schema":"\"long\""} => {`)
		users["producer"].play(`
			GET /config/t-value => error 40408
			POST /subjects/t-value/versions {"schema":"\"int\""} => {"id":1}
			POST /subjects/t-key/versions {"schema":"\"int\""} => {"id":1}
			PUT /config/t-value {"compatibility":"BACKWARD"} => {
			PUT /config/t-value {"compatibility":"NONE"} => error 40301
			GET /config/t-value => error 40408
			PUT /mode/t-value {"mode":"READONLY"} => error 40301
			DELETE /config/t-value => error 40301
			DELETE /mode/t-value => error 40301
			DELETE /subjects/t-value => error 40301
			DELETE /subjects/t-value/versions/1 => error 40301`)
		native := must(client.NewWith(client.Config{Addrs: []string{b.Host + ":9093"}, Dial: w.Dial, Login: client.Password("consumer", "example")}))
		w.CloseAtEnd(native)
		for _, v := range []visitor{users["consumer"], {t: w.T, transport: native.SchemaRegistry()}} {
			v.play(`
				GET /subjects => ["t-key","t-value"]
				GET /schemas?subjectPrefix=s => []
				GET /schemas/ids/1/schema => "int"
				GET /schemas/ids/1/subjects => ["t-key","t-value"]
				GET /schemas/ids/1/versions => [{"subject":"t-key"
				GET /schemas/ids/2?subject=t-value => error 40301: User:consumer has no permission for any subject
				GET /schemas/ids/2/versions => error 40301
				POST /subjects/t-value {"schema":"\"int\""} => {"subject"
				POST /subjects/t-value/versions {"schema":"\"long\""} => error 40301`)
		}
		for _, s := range []string{"secret-value", "missing-value"} {
			users["owner"].play(`
				GET /subjects/` + s + `/versions => error 40301
				GET /subjects/` + s + `/versions/1 => error 40301
				GET /subjects/` + s + `/versions/latest => error 40301
				GET /config/` + s + ` => error 40301
				GET /mode/` + s + ` => error 40301
				POST /subjects/` + s + ` {"schema":"\"int\""} => error 40301
				POST /compatibility/subjects/` + s + `/versions {"schema":"\"int\""} => error 40301`)
		}
		users["owner"].play(`
			GET /config => error 40301
			GET /troupe/status => error 40301
			PUT /config {"compatibility":"BACKWARD"} => error 40301
			PUT /mode {"mode":"READONLY"} => error 40301
			PUT /mode/t-value?force=true {"mode":"import"} => error 40301
			POST /subjects/t-value/versions {"schema":"\"null\"","id":9} => error 40301
			POST /troupe/take-over => error 40301
			POST /troupe/release => error 40301
			PUT /config/t-value {"compatibility":"NONE"} => {
			PUT /mode/t-key {"mode":"READONLY"} => {
			DELETE /subjects/t-value => [1]`)
	})
}

// proto returns a body with a message, which may import one version of a subject.
func proto(message string, imported ...string) string {
	text, references := "", ""
	if len(imported) > 0 {
		text, references = `import '`+imported[0]+`';`, `{"name":"`+imported[0]+`","subject":"`+imported[0]+`","version":`+imported[1]+`}`
	}
	return `{"schemaType":"PROTOBUF","schema":"syntax = 'proto3'; ` + text + ` message ` + message + `","references":[` + references + `]}`
}

func TestReaderOfSchemaReadsExactlyItsReferences(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		_, users := guarded(w, allow("producer", wire.OperationWrite, "t"), allow("author", wire.OperationWrite, "shop/*"))
		users["author"].play(`
			POST /subjects/shop%2Fa.proto/versions ` + proto("A {}") + ` => {"id":1}
			POST /subjects/shop%2Fa.proto/versions ` + proto("A { int32 later = 1; }") + ` => {"id":2}`)
		users["root"].play(`
			POST /subjects/b.proto/versions ` + proto("B {}", "shop/a.proto", "1") + ` => {
			POST /subjects/t-value/versions ` + proto("T {}", "b.proto", "1") + ` => {`)
		users["producer"].play(`
			GET /subjects/shop%2Fa.proto/versions/1?deleted=true => {"subject"
			GET /schemas/ids/1 => {"schemaType"
			POST /subjects/shop%2Fa.proto ` + proto("A {}") + ` => {"subject"
			POST /subjects/t-key/versions ` + proto("K {}", "shop/a.proto", "1") + ` => {"id":5}
			GET /subjects/shop%2Fa.proto/versions/2 => error 40301
			GET /schemas/ids/2 => error 40301
			POST /subjects/shop%2Fa.proto ` + proto("A { int32 later = 1; }") + ` => error 40301
			POST /subjects/shop%2Fa.proto ` + proto("Guess {}") + ` => error 40301`)
		for _, target := range []string{"/subjects/t-key", "/subjects/t-key/versions", "/compatibility/subjects/t-key/versions"} {
			for _, version := range []string{"2", "3", "-1"} {
				users["producer"].play("POST " + target + " " + proto("K {}", "shop/a.proto", version) + " => error 40301")
			}
		}
		users["root"].play(`GET /subjects/shop%2Fa.proto/versions/1/referencedby => [3,5]`)
		users["author"].play(`GET /subjects/shop%2Fa.proto/versions/1/referencedby => []`)
	})
}

func TestProducersShareGooglesAndConfluentsImports(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		denial := allow("producer", wire.OperationWrite, "google/denied.proto")
		denial.Permission = wire.PermissionDeny
		_, users := guarded(w, denial,
			allow("producer", wire.OperationWrite, "t"), allow("consumer", wire.OperationRead, "u"), allow("other", wire.OperationCreate, "u"))
		users["producer"].play(`
			POST /subjects/google%2Fapi%2Fa.proto/versions ` + proto("A {}") + ` => {"id":1}
			POST /subjects/confluent%2Fa.proto/versions ` + proto("A {}") + ` => {"id":1}
			POST /subjects/t-value/versions ` + proto("T {}", "google/api/a.proto", "1") + ` => {"id":2}
			POST /subjects/google%2Fdenied.proto/versions ` + proto("A {}") + ` => error 40301
			POST /subjects/shop%2Fa.proto/versions ` + proto("A {}") + ` => error 40301
			DELETE /subjects/confluent%2Fa.proto => error 40301`)
		users["consumer"].play(`
			GET /subjects => ["confluent/a.proto","google/api/a.proto"]
			POST /subjects/google%2Fb.proto/versions ` + proto("A {}") + ` => error 40301`)
		users["other"].play(`GET /subjects => []`)
		users["root"].play(`PUT /mode/confluent%2Fa.proto {"mode":"READONLY"} => {`)
		users["producer"].play(`
			POST /subjects/confluent%2Fa.proto/versions ` + proto("A {}") + ` => {"id":1}
			POST /subjects/confluent%2Fa.proto/versions ` + proto("A { int32 a = 1; }") + ` => error 42205`)
	})
}
