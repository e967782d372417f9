package main

import (
	"context"
	"fmt"
	"time"
)

// securityScenario measures what encryption, logins and ACLs cost. It runs the same load with and without each of them.
func securityScenario() scenario {
	return comparisonScenario(scenario{
		name: "security", short: "Run a load with and without TLS, logins of other clients, and ACLs", example: "security --only TLS",
	}, 5, func(ctx context.Context, b *bench) ([]comparison, error) {
		troupe, err := b.troupe(ctx)
		return securityComparisons(troupe, b.work, crowd{perSecond: manyLogins, maxDelay: time.Second, idle: true}), err
	})
}

const (
	manyLogins = 500 // per second
	manyACLs   = 10_000
)

// securityComparisons returns comparisons of a load with and without TLS, logins of other clients, and ACLs.
func securityComparisons(troupe, work string, others crowd) []comparison {
	// begin returns a function. This function starts a broker with the given flags, and then calls prepare.
	begin := func(prepare func(ctx context.Context, s *securedSystem) error, flags ...string) starter {
		return func(ctx context.Context) (*system, error) {
			s, err := startSecured(ctx, troupe, work, flags...)
			if err != nil {
				return nil, err
			}
			if err := prepare(ctx, s); err != nil {
				s.close()
				return nil, s.explain(err)
			}
			return s.system, nil
		}
	}
	unchanged := func(context.Context, *securedSystem) error { return nil }
	encrypted := func(_ context.Context, s *securedSystem) error { s.encrypt(); return nil }
	authorized := func(ctx context.Context, s *securedSystem) error {
		return s.addACLs(ctx, defaultWorkload().topic, manyACLs)
	}
	fewer := others
	fewer.perSecond /= 5 // the clients and the broker share two slow cores, which cannot compute more TLS handshakes
	crowded := func(others crowd, encrypted bool) func(context.Context, *securedSystem) error {
		return func(ctx context.Context, s *securedSystem) (err error) {
			s.otherClients, err = others.start(ctx, s.broker, encrypted)
			return err
		}
	}
	withLogins := func(durable bool) comparison {
		var flags []string
		if durable {
			flags = []string{"--set", "log.durability=fsync"}
		}
		return comparison{
			name: "logins beside 2,000 records/s of 1 KB, " + durability(durable), load: atRate(2000),
			measure: sampleLatency, quantities: []quantity{ackMedian, ackP99},
			base: side{name: "no other clients", client: franz{}, start: begin(unchanged, flags...)},
			tests: []side{
				{name: fmt.Sprint(others.perSecond, " logins/s"), client: franz{}, start: begin(crowded(others, false), flags...)},
				{name: fmt.Sprint(fewer.perSecond, " logins/s with TLS"), client: franz{}, start: begin(crowded(fewer, true), flags...)},
			},
		}
	}
	small := largeBatches(1000, 16)
	small.producers, small.batchBytes = 4, 16<<10
	return []comparison{
		{
			name: "TLS, " + records(1000, 4), load: largeBatches(1000, 4),
			measure: sampleProduceAndConsume, quantities: []quantity{produceCPU, consumeCPU, bothCPU},
			base:  side{name: "PLAINTEXT", client: franz{}, start: begin(unchanged)},
			tests: []side{{name: "SSL", client: franz{}, start: begin(encrypted)}},
		},
		withLogins(false),
		withLogins(true),
		{
			name: records(1000, 16) + ", batches of 16 KB", load: small, measure: sampleProduce, quantities: []quantity{produceCPUBatch},
			base: side{name: "no authorizer", client: franz{}, start: begin(unchanged)},
			tests: []side{{name: "10,000 ACLs", client: franz{}, start: begin(authorized,
				"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "allow.everyone.if.no.acl.found=true")}},
		},
	}
}
