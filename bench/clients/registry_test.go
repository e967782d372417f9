package clients

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/bench/testbed"
)

const (
	registryUser     = "alice"
	registryPassword = "secret-of-alice"
	registryLogin    = registryUser + ":" + registryPassword
)

// startRegistry starts three brokers whose registry demands a login, and returns their addresses for Kafka and their URLs.
func startRegistry(t *testing.T) (brokers, urls []string) {
	t.Helper()
	cluster, err := testbed.StartCluster(t.Context(), testbed.ClusterConfig{
		Binary: binary, Dir: t.TempDir(), Brokers: 3, Together: true,
		Flags: []string{"--set", "schema.registry.listen=127.0.0.1:0", "--set", "schema.registry.login=true"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	outputOf(t, registryPassword, binary, "user", "add", registryUser, "--password-file", "-", "--bootstrap", cluster.Kafka())
	for _, m := range cluster.Members {
		urls = append(urls, "http://"+m.Process().Ready("registry"))
	}
	return cluster.Addresses(), urls
}

func TestEveryRegistryClientUsesEveryBroker(t *testing.T) {
	skipWithBootstrap(t)
	t.Parallel()
	brokers, urls := startRegistry(t)
	t.Run("confluent-kafka", func(t *testing.T) {
		outputOf(t, "", findPython(t, "confluent"), append([]string{"python/registry_judge.py", registryLogin}, urls...)...)
	})
	t.Run("command line", func(t *testing.T) {
		withLogin := strings.NewReplacer("//", "//"+registryLogin+"@").Replace
		exchangeWithSerializers(t, brokers[0], "builtin", withLogin(urls[1]), withLogin(urls[2]),
			map[string]string{"confluent.key.schema.validation": "true", "confluent.value.schema.validation": "true"})
	})
	for _, script := range []string{"confluent.js", "kafkajs.js"} {
		t.Run(script, func(t *testing.T) {
			if _, err := os.Stat("serializers/node_modules"); err != nil {
				missing(t, "the JavaScript serializers are not installed (npm ci in bench/clients/serializers)")
			}
			outputOf(t, "", "node", append([]string{"serializers/" + script, registryLogin}, urls...)...)
		})
	}
	t.Run("franz-go", func(t *testing.T) { useRegistryWithFranz(t, urls) })
}

func useRegistryWithFranz(t *testing.T, urls []string) {
	t.Helper()
	ctx := t.Context()
	next := func() *sr.Client {
		urls = slices.Concat(urls[1:], urls[:1])
		c, err := sr.NewClient(sr.URLs(urls[0]), sr.BasicAuth(registryUser, registryPassword))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	// expect returns the check of a call. It wants a result that prints alike, or an *sr.Error.
	expect := func(want any) func(any, error) {
		return func(got any, err error) {
			t.Helper()
			if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
				got, err = refusal.SchemaError(), nil
			}
			if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("result = %v, %v; want %v", got, err, want)
			}
		}
	}
	const inner, outer = "franz/inner", "franz-value"
	fixed, text := sr.Schema{Schema: `{"type":"fixed","name":"F","size":1}`}, sr.Schema{Schema: `"string"`}
	list := sr.Schema{Schema: `{"type":"array","items":"F"}`, References: []sr.SchemaReference{{Name: "F", Subject: inner, Version: 1}}}

	expect(sr.ErrInvalidSchema)(next().CreateSchema(ctx, outer, list))
	first, err := next().CreateSchema(ctx, inner, fixed)
	expect(1)(first.Version, err)
	second, err := next().CreateSchema(ctx, outer, list)
	expect(list)(second.Schema, err)
	expect(list)(next().SchemaByID(ctx, second.ID))
	expect(list.Schema)(next().SchemaTextByVersion(ctx, outer, -1))
	expect(second)(next().LookupSchema(ctx, outer, list))
	expect([]sr.SubjectSchema{second})(next().SchemaReferences(ctx, inner, 1))
	expect([]sr.SubjectSchema{second, first})(next().AllSchemas(sr.WithParams(ctx, sr.SubjectPrefix("franz"))))

	expect(sr.ErrIncompatibleSchema)(next().CreateSchema(ctx, outer, text))
	expect(nil)(nil, next().SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, outer)[0].Err)
	expect(sr.CheckCompatibilityResult{Is: true})(next().CheckCompatibility(ctx, outer, -1, text))
	expect(nil)(nil, next().ResetCompatibility(ctx, outer)[0].Err)
	expect(sr.CheckCompatibilityResult{})(next().CheckCompatibility(ctx, outer, -1, text))

	expect(sr.ErrReferenceExists)(next().DeleteSubject(ctx, inner, sr.SoftDelete))
	expect([]int{1})(next().DeleteSubject(ctx, outer, sr.SoftDelete))
	expect(list)(next().SchemaByID(ctx, second.ID))
	expect([]int{1})(next().DeleteSubject(ctx, outer, sr.HardDelete))
	expect(sr.ErrSubjectNotFound)(next().Schemas(ctx, outer))

	expect(nil)(nil, next().SetMode(ctx, sr.ModeImport, outer)[0].Err)
	expect(5000)(next().RegisterSchema(ctx, outer, text, 5000, 7))
	expect([]sr.SubjectVersion{{Subject: outer, Version: 7}})(next().SchemaVersionsByID(ctx, 5000))
}
