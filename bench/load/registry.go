package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
)

func registryScenario() scenario {
	return figuresScenario("registry", "Measure the schema registry and schema validation", []measurement{
		{"failover", "pause of registrations and of reads after kill -9 of the registry's leader", measureRegistryFailover},
		{"versions", "start and memory with 10,000 and 100,000 versions of 2 KB", measureLargeRegistry},
		{"validation", "CPU time to produce uncompressed records with and without validation", measureValidation},
	})
}

const (
	withRegistry = "--set=schema.registry.listen=127.0.0.1:0"
	schemaBytes  = 2000
)

// measureRegistryFailover kills the leader of _schemas several times.
func measureRegistryFailover(ctx context.Context, b *bench) ([]figure, error) {
	var pauses, reads []time.Duration
	err := b.withCluster(ctx, 3, func(c *testbed.Cluster) error {
		for round := range 7 {
			pause, read, err := killRegistryLeader(ctx, c, round)
			if err != nil {
				return err
			}
			pauses, reads = append(pauses, pause), append(reads, read)
		}
		return nil
	}, withRegistry)
	return []figure{medianOf("from kill -9 to the next registration", pauses), medianOf("read of a known id right after the kill", reads)}, err
}

// killRegistryLeader kills the leader of _schemas, uses another broker, and starts the leader again. The read gets only one attempt.
func killRegistryLeader(ctx context.Context, c *testbed.Cluster, round int) (pause, read time.Duration, _ error) {
	id, err := register(ctx, c.Members[0].Process(), fmt.Sprint("before-", round))
	if err == nil {
		err = awaitWhole(ctx, c, wire.SchemasTopic)
	}
	if err != nil {
		return 0, 0, err
	}
	view, err := c.Members[0].View(ctx, wire.SchemasTopic)
	if err != nil {
		return 0, 0, err
	}
	leader := c.Member(view.Partitions[0].Leader)
	other := c.Members[(slices.Index(c.Members, leader)+1)%len(c.Members)].Process()
	known := fmt.Sprint("/schemas/ids/", id)
	if _, err := awaitRegistry(ctx, other, http.MethodGet, known, nil); err != nil {
		return 0, 0, err
	}
	killed, readDone := time.Now(), make(chan error)
	leader.Process().Kill()
	go func() {
		_, err := askRegistry(ctx, other, http.MethodGet, known, nil)
		read = time.Since(killed)
		readDone <- err
	}()
	_, err = register(ctx, other, fmt.Sprint("after-", round))
	pause = time.Since(killed)
	err = errors.Join(err, <-readDone, leader.Start(ctx))
	return pause, read, err
}

// measureLargeRegistry takes over the log of a foreign registry, and restarts the broker.
func measureLargeRegistry(ctx context.Context, b *bench) (found []figure, _ error) {
	for _, versions := range []int{10_000, 100_000} {
		err := b.withCluster(ctx, 1, func(c *testbed.Cluster) error {
			if err := importVersions(ctx, c, versions); err != nil {
				return err
			}
			took, grown, err := restartRegistry(ctx, c.Members[0], versions)
			found = append(found, medianOf(fmt.Sprintf("%d versions: from the start to the newest schema", versions), took), figure{
				Name: fmt.Sprintf("%d versions: growth of resident memory", versions), Value: float64(grown) / 1e6, Unit: "MB",
				Note: fmt.Sprintf("largest of %d; %.2f times the texts", len(took), float64(grown)/float64(versions*schemaBytes)),
			})
			return err
		}, withRegistry)
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// importVersions writes the schemas with the ids 1 to n to _schemas, ten for each subject, and takes the topic over.
func importVersions(ctx context.Context, c *testbed.Cluster, n int) error {
	s, w := systemOf(c, true), defaultWorkload()
	s.configs, w.topic = map[string]*string{"cleanup.policy": new("compact")}, wire.SchemasTopic
	if err := createTopic(ctx, s, w); err != nil {
		return err
	}
	p, err := franz{}.start(ctx, s, w)
	if err != nil {
		return err
	}
	defer p.close()
	all := make([]*kgo.Record, n)
	for i := range all {
		version := fmt.Sprintf(`"subject":"topic%d-value","version":%d`, i/10, i%10+1)
		all[i] = kgo.KeyStringRecord(`{"keytype":"SCHEMA",`+version+`,"magic":1}`,
			fmt.Sprintf(`{%s,"id":%d,"schema":%q,"deleted":false}`, version, i+1, avroSchema(fmt.Sprint(i))))
	}
	if err := p.client.ProduceSync(ctx, all...).FirstErr(); err != nil {
		return err
	}
	_, err = awaitRegistry(ctx, c.Members[0].Process(), http.MethodPost, "/troupe/take-over", nil)
	return err
}

// restartRegistry restarts a broker five times, and asks for an id, which waits for all schemas. It returns the times from the start
// to the answer, and the largest growth of resident memory during the request, in bytes.
func restartRegistry(ctx context.Context, m *testbed.Member, id int) (took []time.Duration, grown int64, _ error) {
	for range 5 {
		if err := errors.Join(m.Process().Stop(), m.Start(ctx)); err != nil {
			return nil, 0, err
		}
		before, beforeErr := measure.ResidentBytes(m.Process().PID())
		_, err := awaitRegistry(ctx, m.Process(), http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil)
		took = append(took, time.Since(m.Process().Begun()))
		after, afterErr := measure.ResidentBytes(m.Process().PID())
		if err := errors.Join(err, beforeErr, afterErr); err != nil {
			return nil, 0, err
		}
		grown = max(grown, after-before)
	}
	return took, grown, nil
}

// measureValidation sends the same batches to topics with and without validation, in alternating order. Each run has a new broker.
func measureValidation(ctx context.Context, b *bench) (found []figure, err error) {
	for _, valueBytes := range []int{100, 1000} {
		w := defaultWorkload()
		w.valueBytes, w.batchBytes, w.records = valueBytes, 16<<10, int64(300e6/valueBytes)
		var ratios, plain []float64
		for round := range 7 {
			cpu := map[bool]float64{}
			for _, validated := range []bool{round%2 == 0, round%2 != 0} {
				if cpu[validated], err = produceWithIDs(ctx, b, w, validated); err != nil {
					return nil, err
				}
			}
			ratios, plain = append(ratios, cpu[true]/cpu[false]), append(plain, cpu[false])
		}
		found = append(found, figure{
			Name: "CPU time with validation : without, " + records(valueBytes, w.partitions), Value: measure.NewSpread(ratios).Median,
			Note: fmt.Sprintf("median and range: %v; without: %v µs per MB", measure.NewSpread(ratios), measure.NewSpread(plain)),
		})
	}
	return found, nil
}

// produceWithIDs returns the CPU time of a broker for records with a schema id, in µs per MB.
func produceWithIDs(ctx context.Context, b *bench, w workload, validated bool) (cpu float64, err error) {
	err = b.withCluster(ctx, 1, func(c *testbed.Cluster) error {
		id, err := register(ctx, c.Members[0].Process(), w.topic+"-value")
		if err != nil {
			return err
		}
		s := systemOf(c, false) // fsync would add the same time to both sides
		s.configs["confluent.value.schema.validation"] = new(fmt.Sprint(validated))
		w.valuePrefix = string(binary.BigEndian.AppendUint32([]byte{0}, id))
		r, err := sendBatches(ctx, s, w)
		cpu = r.cpuPerMB()
		return s.explain(err)
	}, withRegistry)
	return cpu, err
}

// avroSchema returns a schema of schemaBytes. Different labels give different schemas.
func avroSchema(label string) string {
	fields := make([]string, 30)
	for i := range fields {
		fields[i] = fmt.Sprintf(`{"name":"field%02d","type":["null","string"],"default":null}`, i)
	}
	head := `{"type":"record","name":"Event","fields":[` + strings.Join(fields, ",") + `],"doc":"` + label
	return fmt.Sprintf(`%-*s"}`, schemaBytes-2, head)
}

// register registers a new schema under a subject, and returns its id.
func register(ctx context.Context, p *testbed.Process, subject string) (uint32, error) {
	body, err := awaitRegistry(ctx, p, http.MethodPost, "/subjects/"+subject+"/versions", fmt.Appendf(nil, `{"schema":%q}`, avroSchema(subject)))
	var answer struct {
		ID uint32 `json:"id"`
	}
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer.ID, err
}

// awaitRegistry repeats a request until it succeeds.
func awaitRegistry(ctx context.Context, p *testbed.Process, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		answer, err := askRegistry(ctx, p, method, path, body)
		if err == nil || testbed.Sleep(ctx, 10*time.Millisecond) != nil {
			return answer, err
		}
	}
}

func askRegistry(ctx context.Context, p *testbed.Process, method, path string, body []byte) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, method, "http://"+p.Ready("registry")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close() //nolint:errcheck // the body was read
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s", method, path, answer)
	}
	return answer, err
}
