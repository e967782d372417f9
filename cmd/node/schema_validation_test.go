package node_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// validating is a cluster for tests of schema validation. Only its first broker can have schema.registry.listen.
type validating struct{ *shop }

func newValidating(w *virtual.World, brokers int, registry bool) validating {
	c := w.NewCluster(brokers, map[string]string{"backup.url": "file:///backups", "offsets.topic.replication.factor": "1"})
	if first := c.Brokers[0]; registry {
		first.Config.Static["schema.registry.listen"] = first.Host + ":8081"
	}
	c.Found()
	return validating{&shop{Cluster: c, client: w.Connect(c.Brokers...)}}
}

var validatedValues = map[string]string{settings.KeyValidateValues: "true"}

// register registers an enum with that many symbols, and returns a value with its id.
func (v validating) register(subject string, symbols int) (value []byte) {
	text := `{"type":"enum","name":"E","symbols":["` + strings.Join([]string{"A", "B", "C", "D"}[:symbols], `","`) + `"]}`
	v.Await("register a schema", func(ctx context.Context) error {
		change := wire.ChangeSchemas{Action: wire.SchemaRegister, Subject: subject, Schema: wire.SchemaText{Format: "AVRO", Text: text}}
		changed, err := v.Brokers[0].Node().Broker().Registry().Change(ctx, &change)
		value = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(changed.ID)), make([]byte, 200)...)
		return err
	})
	return value
}

func (v validating) kafkaProducer(b *virtual.Broker) func(topic string, value []byte) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Host+":9092"), kgo.Dialer(v.Dial), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.GzipCompression()))
	if err != nil {
		v.T.Fatal(err)
	}
	v.T.Cleanup(c.Close)
	return func(topic string, value []byte) error {
		ctx, cancel := context.WithTimeout(v.T.Context(), v.Patience)
		defer cancel()
		return c.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr()
	}
}

func (v validating) nativeProducer(b *virtual.Broker) func(topic string, value []byte) error {
	p, err := v.Connect(b).NewProducer(shopProducer...)
	if err != nil {
		v.T.Fatal(err)
	}
	v.CloseAtEnd(p)
	return func(topic string, value []byte) error {
		_, err := p.ProduceSync(v.T.Context(), client.Record{Topic: topic, Value: value})
		return err
	}
}

func (v validating) expect(what string, got, want error) {
	v.T.Helper()
	if !errors.Is(got, want) {
		v.T.Errorf("%s: error = %v, want %v", what, got, want)
	}
}

func TestBothListenersValidateSchemaIDs(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		v := newValidating(w, 3, true)
		v.createTopic("orders", validatedValues, 2)
		check := func(name string, send func(string, []byte) error, invalid error, symbols int) {
			v.expect(name+", unknown id", send("orders", []byte{0, 0, 0, 0, 99}), invalid)
			v.expect(name+", no id", send("orders", []byte(strings.Repeat("text", 100))), invalid)
			v.expect(name+", id of another subject", send("orders", v.register("other-value", symbols)), invalid)
			v.expect(name+", id that was just registered", send("orders", v.register("orders-value", symbols)), nil)
			v.expect(name+", null", send("orders", nil), nil)
		}
		check("Kafka", v.kafkaProducer(v.Brokers[2]), kerr.InvalidRecord, 1)
		check("native", v.nativeProducer(v.Brokers[2]), wire.InvalidRecord, 2)
	})
}

func TestAbsentRegistryDelaysOnlyRecordsWithUnknownIDs(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		v := newValidating(w, 3, true)
		v.createTopic(wire.SchemasTopic, map[string]string{settings.KeyCleanupPolicy: settings.PolicyCompact}, 3)
		v.Await("take over", func(ctx context.Context) error { return v.Brokers[2].Node().Broker().Registry().TakeOver(ctx, false) })
		for _, topic := range []string{"known", "new", "wrong"} {
			v.createTopic(topic, validatedValues, 2)
		}
		send, value := v.kafkaProducer(v.Brokers[1]), v.register("known-value", 1)
		v.expect("with the registry", send("known", value), nil)
		v.register("new-value", 1)
		v.Brokers[2].Kill()

		fresh, wrong, native := make(chan error, 1), make(chan error, 1), v.nativeProducer(v.Brokers[1])
		go func() { fresh <- send("new", value) }()
		go func() { wrong <- native("wrong", value) }()
		time.Sleep(time.Second)
		for i := range 50 {
			for name, produce := range map[string]func(string, []byte) error{"Kafka": send, "native": native} {
				began := time.Now()
				if err := produce("known", value); err != nil || time.Since(began) > 100*time.Millisecond {
					w.T.Errorf("%s, known id %d without the registry: error = %v after %v, want none at once", name, i, err, time.Since(began))
				}
			}
			time.Sleep(200 * time.Millisecond)
		}
		if len(wrong) > 0 {
			w.T.Error("a record with an unknown id has an outcome without the registry, want retries")
		}
		v.Brokers[2].Start(nil)
		v.expect("new id after the outage", <-fresh, nil)
		v.expect("wrong id after the outage", <-wrong, wire.InvalidRecord)
	})
}

func TestMirrorAndRestoreCopyAllRecordsButValidationOnlyWithRegistry(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		source := newValidating(w, 3, true)
		source.createTopic("orders", nil, 1)
		source.expect("record without an id", source.nativeProducer(source.Brokers[0])("orders", []byte("text")), nil)
		w.Must("turn validation on", func(ctx context.Context) error {
			return source.client.AlterConfigs(ctx, wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"},
				wire.ConfigChange{Name: settings.KeyValidateValues, Value: new("true")})
		})
		w.Must("back up", func(ctx context.Context) error {
			number, err := source.client.BeginBackup(ctx, client.NewBackup{})
			if err == nil {
				_, err = source.client.AwaitBackup(ctx, number, nil)
			}
			return err
		})
		for _, registry := range []bool{false, true} {
			standby := newValidating(w, 1, registry)
			mirror := wire.MirrorConfig{Name: "m", Source: virtual.Addresses(source.Brokers)}
			plan, err := standby.client.CreateMirror(w.T.Context(), client.NewMirror{MirrorConfig: mirror})
			standby.expect("create the mirror", err, nil)
			standby.expectCopy(plan.Notes, registry)

			restored := newValidating(w, 1, registry)
			begun, err := restored.client.BeginRestore(w.T.Context(), client.NewRestore{})
			restored.expect("begin the restore", err, nil)
			restored.expectCopy(begun.Notes, registry)
		}
	})
}

// expectCopy waits for the record of the topic "orders". The notes must mention validation exactly if the topic lacks it.
func (v validating) expectCopy(notes []string, validated bool) {
	v.T.Helper()
	v.Await("the record is copied", func(context.Context) error {
		broker := v.Brokers[0].Node().Broker()
		topic, _ := broker.View().Topic("orders")
		if end := broker.ListOffsets(&wire.ListOffsets{Topic: topic.ID, CurrentEpoch: wire.NoEpoch, Timestamp: wire.LatestTimestamp}); end.Offset < 1 {
			return fmt.Errorf("end = %+v", end)
		}
		if topic.Limits.ValueSchema != validated || strings.Contains(fmt.Sprint(notes), "validation") == validated {
			v.T.Errorf("validation = %t with the notes %q, want %t", topic.Limits.ValueSchema, notes, validated)
		}
		return nil
	})
}
