package node_test

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/kafka"
)

const repository = "../.."

func TestKafkaPageListsAdvertisedAPIs(t *testing.T) {
	page, err := os.ReadFile(repository + "/wire/KAFKA.md")
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	table.WriteString("| Key | API | Versions | Permissions |\n|---|---|---|---|\n")
	for _, a := range kafka.APIs() {
		note := ""
		if a.Name == "Produce" {
			note = " (0 to 2 are refused, but advertised: librdkafka before 2.8.1 does not compress without them)"
		}
		fmt.Fprintf(&table, "| %d | %s | %d to %d%s | %s |\n", a.Key, a.Name, a.Min, a.Max, note, a.Needs)
	}
	if !strings.Contains(string(page), table.String()) {
		t.Fatalf("the table of APIs in wire/KAFKA.md is outdated, want:\n%s", table.String())
	}
}

// The versions in the table of clients must be those with which the tests run.
func TestKafkaPageListsTestedVersions(t *testing.T) {
	page, err := os.ReadFile(repository + "/wire/KAFKA.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, pinned := range []struct{ program, file, pattern string }{
		{"franz-go", "go.mod", `twmb/franz-go v(\S+)`},
		{"librdkafka", "bench/clients/python/requirements.txt", `confluent-kafka\S*==(\S+)`},
		{"sarama", "bench/clients/gomod/go.mod", `IBM/sarama v(\S+)`},
		{"kafka-go", "bench/clients/gomod/go.mod", `segmentio/kafka-go v(\S+)`},
		{"kafkajs", "bench/clients/kafkajs/package.json", `"kafkajs": "([^"]+)"`},
		{"kafka-python", "bench/clients/python/requirements.txt", `kafka-python==(\S+)`},
		{"Java client", "bench/clients/java/pom.xml", `<kafka.version>([^<]+)`},
		{"Kafka Connect", "bench/clients/connect/pom.xml", `<kafka.version>([^<]+)`},
		{"Debezium", "bench/suites/debezium/pom.xml", `<debezium.version>([^<]+)\.Final`},
		{"Apache Flink", "bench/suites/flink/pom.xml", `<flink.version>([^<]+)`},
		{"Apache Spark", "bench/suites/spark/pom.xml", `<spark.version>([^<]+)`},
	} {
		text, err := os.ReadFile(path.Join(repository, pinned.file))
		if err != nil {
			t.Fatal(err)
		}
		version := regexp.MustCompile(pinned.pattern).FindSubmatch(text)
		if version == nil {
			t.Errorf("%s has no version of %s, want one", pinned.file, pinned.program)
			continue
		}
		row := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(pinned.program) + `[^|]*\| ` + regexp.QuoteMeta(string(version[1])) + ` \|`)
		if !row.Match(page) {
			t.Errorf("the table of clients in wire/KAFKA.md lacks %s %s, with which the tests run", pinned.program, version[1])
		}
	}
}

// In a properties file, a comment after a value on the same line would be a part of the value.
var commentBehindValue = regexp.MustCompile(`(?m)^ *[a-z][A-Za-z0-9._]*=\S*[ \t]+#.*$`)

func TestPropertiesInPagesHaveCommentsOnTheirOwnLines(t *testing.T) {
	for _, name := range []string{"README.md", "cmd/manual/OPERATING.md", "cmd/manual/SECURING.md", "cmd/manual/REPAIRING.md", "cmd/manual/MIGRATING.md", "cmd/manual/BACKUP.md", "cmd/manual/MIRRORS.md", "wire/KAFKA.md"} {
		page, err := os.ReadFile(path.Join(repository, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range commentBehindValue.FindAllString(string(page), -1) {
			t.Errorf("%s has a comment behind a value, want the comment on a line of its own: %s", name, line)
		}
	}
}
