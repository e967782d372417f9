package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// copies describes a program for a platform such as Apache Flink. The program copies the topic "from" to the
// topic "to".
type copies struct {
	name, platform string
	class          string
	java           []string // options of the JVM
	once           bool     // whether the copy must have each record exactly once, not only at least once
}

func flink() suite {
	return copies{name: "flink", platform: "Apache Flink", class: "troupe.FlinkCopy", once: true, java: []string{
		"--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/java.lang=ALL-UNNAMED",
	}}.suite()
}

func spark() suite {
	java := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}
	for _, name := range []string{"lang", "lang.invoke", "lang.reflect", "io", "net", "nio", "util", "util.concurrent", "util.concurrent.atomic"} {
		java = append(java, "--add-opens=java.base/java."+name+"=ALL-UNNAMED")
	}
	java = append(java, "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED", "--add-opens=java.base/sun.nio.cs=ALL-UNNAMED",
		"--add-opens=java.base/sun.security.action=ALL-UNNAMED", "--add-opens=java.base/sun.util.calendar=ALL-UNNAMED")
	return copies{name: "spark", platform: "Apache Spark", class: "troupe.SparkCopy", java: java}.suite()
}

func (c copies) suite() suite {
	target, records := "", 0
	promise := "at least once"
	if c.once {
		promise = "exactly once"
	}
	return suite{
		name:  c.name,
		short: fmt.Sprintf("Copy a topic with %s", c.platform),
		long: fmt.Sprintf(`Copy a topic with %s, while brokers are killed.

The suite fails unless each record is copied %s, and in its order. It needs Java 17 and Maven, which downloads %[1]s.`, c.platform, promise),
		example: c.name,

		brokers: 3, killEvery: 10 * time.Second,
		flags: func(set *pflag.FlagSet) {
			set.IntVar(&records, "records", 200_000, "`number` of records to copy")
		},
		prepare: func(ctx context.Context, b *bed) (err error) {
			fmt.Fprintf(b.progress, "building bench/suites/%s\n", c.name)
			target, err = testbed.Maven(ctx, "bench/suites/"+c.name)
			return err
		},
		run: func(ctx context.Context, b *bed) ([]result, error) {
			from, to := numbers{b.bootstrap(), "from"}, numbers{b.bootstrap(), "to"}
			if err := errors.Join(from.create(ctx), to.create(ctx), from.write(ctx, 0, records)); err != nil {
				return nil, err
			}
			return b.runOnlyTest(ctx, c.platform+" copies a topic "+promise, func() error {
				args := append(slices.Clone(c.java), "-Xmx512m", "-XX:+UseSerialGC",
					"-cp", filepath.Join(target, "classes")+":"+filepath.Join(target, "lib", "*"), c.class, b.bootstrap(), from.topic, to.topic)
				if err := b.command(ctx, b.work, "java", append(args, filepath.Join(b.work, "checkpoints"))...); err != nil {
					return err
				}
				return to.check(ctx, records, c.once)
			})
		},
	}
}
