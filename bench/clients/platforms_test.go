package clients

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/embedded"
)

// The test runs the Java program Platforms, which makes the calls of Kafbat UI, AKHQ, Confluent's schema registry and ksqlDB.
// The program prints the parts of the answers that these tools use. These parts must be the same for Troupe and Apache Kafka.
func TestWebConsolesAndRegistriesGetKafkaAnswers(t *testing.T) {
	t.Parallel()
	answers := func(bootstrap string) []string {
		t.Helper()
		lines := strings.Split(tool(t, "", "troupe.Platforms", bootstrap), "\n")
		return slices.DeleteFunc(lines, differs.MatchString)
	}
	address := bootstrap
	if process != nil { // brokers of its own, because other tests change the quotas and groups of the shared ones
		address = embedded.Start(t, 1).Bootstrap()
	}
	want := answers(ownApacheKafka(t))
	got := answers(address)
	for i := range max(len(want), len(got)) {
		if i >= len(want) || i >= len(got) || got[i] != want[i] {
			t.Fatalf("answers of Troupe from line %d on:\n%s\nanswers of Apache Kafka:\n%s", i+1, strings.Join(got[min(i, len(got)):], "\n"), strings.Join(want[min(i, len(want)):], "\n"))
		}
	}
	if len(want) < 70 {
		t.Errorf("lines with answers = %d, want at least 70", len(want))
	}
}

// The pattern "differs" matches the lines of three topic settings, which the test does not compare. Kafka does not have
// the first two. For min.insync.replicas, Kafka returns another ConfigSource than Troupe.
var differs = regexp.MustCompile(`^setting (durability|message\.decompression\.check\.enable|min\.insync\.replicas):`)
