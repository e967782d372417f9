package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
)

func librdkafka() suite {
	sources := ""
	return suite{
		name:  "librdkafka",
		short: "Run the tests 0098, 0103 and 0129 of librdkafka",
		long: `Run the tests 0098, 0103 and 0129 of librdkafka, which are about transactions.

The command kills random brokers during the tests, but not the coordinator of the consumer groups. If this broker
died, librdkafka would report an error, and test 0098 would fail.

The command also needs Java and Maven.

` + aboutSources,
		example: "librdkafka --sources package/deps/librdkafka",

		brokers: 3, killEvery: 10 * time.Second, sparesGroups: true,
		flags: func(set *pflag.FlagSet) { addSources(set, &sources) },
		prepare: func(ctx context.Context, b *bed) (err error) {
			if sources, err = b.buildLibrdkafka(ctx, sources); err != nil {
				return err
			}
			return b.imitateKafkaRelease(ctx)
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			return b.runLibrdkafka(ctx, sources, "4.0.0", "0098", "0103", "0129")
		},
	}
}

const aboutSources = `The command compiles the library and its tests in the folder that --sources names. This takes some minutes the first time.
The npm package @confluentinc/kafka-javascript has the sources in deps/librdkafka. The command needs make, a C++ compiler and RapidJSON
(Debian's package rapidjson-dev).`

// addSources adds the flag --sources.
func addSources(set *pflag.FlagSet, sources *string) {
	set.StringVar(sources, "sources", "", "`folder` with the sources of librdkafka (required)")
	if err := cobra.MarkFlagRequired(set, "sources"); err != nil {
		panic(err) // the flag does not exist
	}
}

// buildLibrdkafka compiles the library and its tests, and returns the absolute path of the sources.
func (b *bed) buildLibrdkafka(ctx context.Context, folder string) (sources string, err error) {
	if sources, err = filepath.Abs(folder); err != nil {
		return "", err
	}
	fmt.Fprintln(b.progress, "compiling librdkafka and its tests")
	jobs := "-j" + strconv.Itoa(runtime.NumCPU())
	if _, err := os.Stat(filepath.Join(sources, "Makefile.config")); err != nil {
		if err := b.command(ctx, sources, "./configure"); err != nil {
			return "", err
		}
	}
	if err := b.command(ctx, sources, "make", jobs, "libs"); err != nil {
		return "", err
	}
	return sources, b.command(ctx, filepath.Join(sources, "tests"), "make", jobs, "build")
}

// imitateKafkaRelease creates the folders bin and libs of a Kafka release. Test 0098 needs these folders to compile and start a Java
// program. Maven downloads Kafka's libraries, but not a whole release.
func (b *bed) imitateKafkaRelease(ctx context.Context) error {
	java, err := testbed.BuildJava(ctx)
	if err != nil {
		return err
	}
	programs, libraries := filepath.Join(b.kafka(), "bin"), filepath.Join(b.kafka(), "libs")
	if err := os.MkdirAll(programs, 0o700); err != nil {
		return err
	}
	if err := os.Symlink(filepath.Join(java, "lib"), libraries); err != nil {
		return err
	}
	script := "#!/bin/sh\nexec java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp \"$CLASSPATH:" + libraries + "/*\" \"$@\"\n"
	return os.WriteFile(filepath.Join(programs, "kafka-run-class.sh"), []byte(script), 0o700) //nolint:gosec // a program
}

// kafka returns the folder that test 0098 uses as a Kafka release.
func (b *bed) kafka() string { return filepath.Join(b.work, "kafka") }

// runLibrdkafka runs several tests, one after the other. The parameter "kafka" is Kafka's version, as in testLibrdkafka.
func (b *bed) runLibrdkafka(ctx context.Context, sources, kafka string, numbers ...string) (results []result, err error) {
	// The tests' own timeouts are too short on a busy machine, and assume that no broker fails.
	settings := map[string]string{"bootstrap.servers": b.bootstrap(), "test.timeout.multiplier": "3"}
	for _, number := range numbers {
		found, err := b.testLibrdkafka(ctx, sources, number, kafka, settings)
		if err != nil {
			return results, err
		}
		results = append(results, found...)
	}
	return results, nil
}

// testLibrdkafka runs the tests whose names begin with the given number, and returns their results. It skips tests that need a later version of
// Kafka than the given one. The settings are for the clients in the tests.
func (b *bed) testLibrdkafka(ctx context.Context, sources, number, kafka string, settings map[string]string) ([]result, error) {
	config, report := filepath.Join(b.work, "test.conf"), filepath.Join(b.work, number+".json")
	var lines strings.Builder
	for key, value := range settings {
		fmt.Fprintf(&lines, "%s=%s\n", key, value)
	}
	if err := os.WriteFile(config, []byte(lines.String()), 0o600); err != nil {
		return nil, err
	}
	test := exec.CommandContext(ctx, "./test-runner", "-p1")
	test.Dir, test.Stdout, test.Stderr = filepath.Join(sources, "tests"), b.output, b.output
	test.Env = append(os.Environ(), "TESTS="+number, "TEST_REPORT="+report, "TEST_KAFKA_VERSION="+kafka,
		"RDKAFKA_TEST_CONF="+config, "KAFKA_PATH="+b.kafka(), "LD_LIBRARY_PATH=../src:../src-cpp")
	testbed.EndWithChildren(test)
	begun := time.Now()
	runErr := test.Run()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	text, err := os.ReadFile(report)
	if err != nil { // a failed assertion ends the process before it writes a report
		b.note("test %s ended without a report: %v", number, runErr)
		return []result{{number, fail, time.Since(begun)}}, nil //nolint:nilerr // the result says that the test failed
	}
	var written struct {
		Tests map[string]struct {
			State    string
			Duration float64 // seconds
		}
	}
	if err := json.Unmarshal(text, &written); err != nil {
		return nil, fmt.Errorf("read the report of test %s: %w", number, err)
	}
	var results []result
	for _, name := range slices.Sorted(maps.Keys(written.Tests)) {
		if t := written.Tests[name]; strings.HasPrefix(name, number) {
			outcome := fail
			switch t.State {
			case "PASSED":
				outcome = pass
			case "SKIPPED":
				outcome = skip
			}
			results = append(results, result{name, outcome, time.Duration(t.Duration * float64(time.Second))})
		}
	}
	return results, nil
}
