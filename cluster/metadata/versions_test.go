package metadata

import (
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
)

// versionConstant matches the definition of a constant such as versionJournals, with its name and its value.
var versionConstant = regexp.MustCompile(`(?m)^(?:const |\t)([vV]ersion[A-Z]\w*|\w+MetadataVersion)(?: \w+)? += (\d{1,2})\b`)

func TestOnlyVersionsFileDefinesMetadataVersions(t *testing.T) {
	module := os.DirFS("../..")
	var paths []string
	for _, pattern := range []string{"actors/*.go", "actors/*/*.go", "cluster/*/*.go", "cmd/*/*.go"} {
		found, err := fs.Glob(module, pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("search for %s = %v, %v; want some files", pattern, found, err)
		}
		paths = append(paths, found...)
	}
	for _, path := range paths {
		if path == "cluster/metadata/versions.go" || strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(module, path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			// The first test is only for speed.
			if strings.Contains(line, "ersion") && versionConstant.MatchString(line) {
				t.Errorf("%s has %q, want it in cluster/metadata/versions.go", path, strings.TrimSpace(line))
			}
		}
	}
}

func TestMetadataVersionsAreInOrderAndEndWithLatest(t *testing.T) {
	text, err := os.ReadFile("versions.go")
	if err != nil {
		t.Fatal(err)
	}
	last := 0
	for _, match := range versionConstant.FindAllStringSubmatch(string(text), -1) {
		name := match[1]
		if strings.HasSuffix(name, "MetadataVersion") { // not the version of a feature
			continue
		}
		version, _ := strconv.Atoi(match[2])
		if version < last {
			t.Errorf("%s = %d follows a constant of version %d, want ascending order", name, version, last)
		}
		last = version
	}
	if last != LatestMetadataVersion {
		t.Errorf("version of the last constant = %d, want LatestMetadataVersion, which is %d", last, LatestMetadataVersion)
	}
}

// Package settings cannot import the constants, so its table has numbers.
func TestTopicKeysNameExistingMetadataVersions(t *testing.T) {
	for _, key := range settings.TopicKeys() {
		if key.Since > LatestMetadataVersion {
			t.Errorf("Since of %s = %d, want at most %d", key.Name, key.Since, LatestMetadataVersion)
		}
		if strings.HasPrefix(key.Name, "confluent.") && key.Since < versionSchemas {
			t.Errorf("Since of %s = %d, want at least versionSchemas, which is %d", key.Name, key.Since, versionSchemas)
		}
	}
}
