package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/testbed/secured"
)

func franzGoSecurity() suite {
	source := ""
	return suite{
		name:  "franz-go-security",
		short: "Run tests of franz-go with SCRAM and TLS",
		long: `Run the tests of franz-go for SCRAM, and some of its other tests over TLS with a client certificate.

The tests for SCRAM connect without TLS: franz-go has no setting to change that.`,
		example: "franz-go-security",
		prepare: func(ctx context.Context, b *bed) (err error) {
			source, err = b.prepareFranzGo(ctx)
			return err
		},
		runSecured: func(ctx context.Context, b *bed, broker *secured.Broker) ([]result, error) {
			certificate := broker.ClientCertificate()
			return b.runTests(ctx, source, "^(TestSCRAMAuth.*|TestPing|TestConsumeRegex|TestGroupSimple)$",
				"KGO_TEST_SCRAM_SEEDS="+broker.Address(secured.SASLPlaintext), "KGO_TEST_SCRAM="+secured.User+":"+secured.Password,
				"KGO_SEEDS="+broker.Address(secured.Certificate), "KGO_TEST_TLS=ca:"+broker.Authority()+",cert:"+certificate+",key:"+certificate,
				"KGO_TEST_RF=1")
		},
	}
}

func librdkafkaSecurity() suite {
	sources := ""
	return suite{
		name:  "librdkafka-security",
		short: "Run test 0081 of librdkafka with SCRAM, TLS and ACLs",
		long: `Run test 0081 of librdkafka, which is about the requests of its admin client. Among them are those for ACLs and passwords.

` + aboutSources,
		example: "librdkafka-security --sources package/deps/librdkafka",
		flags:   func(set *pflag.FlagSet) { addSources(set, &sources) },
		prepare: func(ctx context.Context, b *bed) (err error) {
			sources, err = b.buildLibrdkafka(ctx, sources)
			return err
		},
		runSecured: func(ctx context.Context, b *bed, broker *secured.Broker) ([]result, error) {
			return b.testLibrdkafka(ctx, sources, "0081", "4.0.0", map[string]string{
				"bootstrap.servers": broker.Address(secured.SASL), "security.protocol": "sasl_ssl", "ssl.ca.location": broker.Authority(),
				"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": secured.User, "sasl.password": secured.Password,
			})
		},
	}
}

// withSecured starts a broker with encryption, authentication and ACLs, and calls run.
func (b *bed) withSecured(ctx context.Context, run func(context.Context, *bed, *secured.Broker) ([]result, error)) ([]result, error) {
	broker, err := secured.Start(ctx, b.binary, b.work, append([]string{
		// The test of librdkafka creates its own ACLs. Until then, only this setting gives it any rights.
		"--set", "allow.everyone.if.no.acl.found=true",
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}, groupSettings...)...)
	if err != nil {
		return nil, err
	}
	defer broker.Kill()
	fmt.Fprintf(b.progress, "running the tests; their output is in %s\n", b.output.Name())
	results, err := run(ctx, b, broker)
	if !broker.Alive() {
		err = errors.Join(err, errors.New("the broker does not run at the end of the tests"))
	}
	return results, err
}
