package main

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/pflag"
)

func franzGo() suite {
	return suite{
		name:  "franz-go",
		short: "Run TestTxnEtl of franz-go",
		long: `Run TestTxnEtl of franz-go.

Consumers of several groups copy records from topic to topic in transactions, while members join and leave the groups. The test fails if a record
is lost or copied twice, and also if a consumer cannot join its group within 20 s. Joining may take longer if the
command both kills brokers and breaks connections. So set --kill-every or --break-every to 0.`,
		example: "franz-go\n  go run ./bench/suites franz-go --kill-every 0 --break-every 1s",

		brokers: 3, killEvery: 10 * time.Second,
	}.withFranzGo("^TestTxnEtl$", 50_000)
}

// withFranzGo makes the suite run the tests of franz-go whose names match a regular expression. The argument "records" is the default number of
// records that a test copies.
func (s suite) withFranzGo(match string, records int) suite {
	source := ""
	s.flags = func(set *pflag.FlagSet) {
		set.IntVar(&records, "records", records, "`number` of records that the test copies")
	}
	s.prepare = func(ctx context.Context, b *bed) (err error) {
		source, err = b.prepareFranzGo(ctx)
		return err
	}
	s.run = func(ctx context.Context, b *bed) ([]result, error) {
		return b.runTests(ctx, source, match, "KGO_SEEDS="+b.bootstrap(), "KGO_TEST_RF=3", "KGO_TEST_RECORDS="+strconv.Itoa(records))
	}
	return s
}

// prepareFranzGo compiles the tests of franz-go's package kgo, and returns the directory of their source.
func (b *bed) prepareFranzGo(ctx context.Context) (string, error) {
	source, err := b.copyModule(ctx, "github.com/twmb/franz-go", ".")
	if err != nil {
		return "", err
	}
	source = filepath.Join(source, "pkg", "kgo")
	if err := os.WriteFile(filepath.Join(source, "troupe_main_test.go"), []byte(franzGoTestMain), 0o600); err != nil {
		return "", err
	}
	return source, b.buildTests(ctx, source)
}

// franzGoTestMain is a file that is added to the tests of franz-go. Their function adm asks the broker which features it has. Some parallel
// tests check for a feature without calling adm. If such a test ran first, it would skip itself.
const franzGoTestMain = `package kgo

import "testing"

func TestMain(m *testing.M) {
	adm()
	m.Run()
}
`
