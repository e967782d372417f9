package registry

import (
	"context"
	"math/rand/v2"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// errNotDecided means that a change has had no effect, and can be tried again.
var errNotDecided = wire.Errorf(wire.NotCoordinator, "its leader has changed, or has records that are not committed yet")

var errSettingsNeedUpgrade = catalog.Errorf(catalog.NotPermitted, "validateNewSchemas and the removal of a single setting need a newer "+
	`metadata version: upgrade all brokers, and run "troupe cluster finish-upgrade"`)

// Change carries out a change. After an error with the status 500, the change may have taken effect.
func (r *Registry) Change(ctx context.Context, q *wire.ChangeSchemas) (wire.SchemasChanged, error) {
	ctx, cancel := context.WithTimeout(ctx, system.CallTimeout)
	defer cancel()
	examiner := r.Examiner(ctx)
	// A second deletion could hit another version than the first.
	repeatable := q.Action != wire.SchemaDeleteVersion && q.Action != wire.SchemaDeleteSubject
	var cause error
	for {
		answer, err := r.tryChange(ctx, q, examiner)
		if err == nil && answer.Code != 0 {
			err = &catalog.Error{Code: catalog.Code(answer.Code), Message: answer.Message}
		}
		if err == nil {
			return *answer, nil
		}
		if cause == nil || ctx.Err() == nil { // an attempt that the deadline has ended tells nothing about the cause
			cause = err
		}
		again := catalog.CodeOf(err) == 0 && (repeatable || wire.Code(err) == wire.NotCoordinator)
		if !again || !r.Sys.Pause(ctx, retryPause) {
			return wire.SchemasChanged{}, unavailable(cause)
		}
	}
}

// tryChange decides on this broker first. So a refused request creates no topic, and a standby answers producers whose schemas it has.
func (r *Registry) tryChange(ctx context.Context, q *wire.ChangeSchemas, examiner *catalog.Examiner) (*wire.SchemasChanged, error) {
	current, err := r.Read(ctx)
	if err != nil {
		return nil, err
	}
	if (q.SetsValidate || len(q.Unset) > 0) && !r.Sys.Image.Load().AllowsSchemaSettings() {
		return nil, errSettingsNeedUpgrade
	}
	state := r.Sys.Image.Load().Registry()
	if d, err := current.Decide(q, catalog.Env{Examiner: examiner, ReadOnly: state.ReadOnly != nil}); err != nil || len(d.Records) == 0 {
		return &d.Answer, err
	}
	if state.ReadOnly != nil {
		return nil, refusal(catalog.NotPermitted, state.ReadOnly)
	} else if state.Topic == (wire.TopicID{}) {
		if err := r.command(ctx, metadata.CreateInternalTopic{Name: wire.SchemasTopic}); err != nil {
			return nil, err
		}
	}
	image := r.Sys.Image.Load()
	switch partition, exists := image.Partition(image.Registry().Topic, 0); {
	case !exists || partition.Leader == wire.NoBroker:
		return nil, errNotDecided
	case partition.Leader == r.Sys.Self:
		return r.changeHere(ctx, q, examiner)
	default:
		return coordinator.Forward(ctx, r.Sys, partition.Leader, wire.KindChangeSchemas, q, new(wire.SchemasChanged))
	}
}

// changeHere carries out a change as the leader. A refusal is in the answer, and the error is a failure of the cluster.
func (r *Registry) changeHere(ctx context.Context, q *wire.ChangeSchemas, examiner *catalog.Examiner) (*wire.SchemasChanged, error) {
	if known := r.Known(); known != nil {
		_, _ = known.Decide(q, catalog.Env{Examiner: examiner}) // the examiner does its slow work while other changes go on
	}
	if r.writing.Acquire(ctx, 1) != nil {
		return nil, wire.RequestTimedOut
	}
	state, d, err := r.decide(ctx, q, examiner)
	if err == nil && len(d.Records) > 0 {
		return &d.Answer, r.commit(ctx, state, d.Records)
	}
	r.writing.Release(1)
	if code := catalog.CodeOf(err); code != 0 {
		return &wire.SchemasChanged{Code: int32(code), Message: err.Error()}, nil
	}
	return &d.Answer, err
}

// decide decides on a catalog that has the whole log of this leader. The caller holds r.writing, so the log does not grow.
func (r *Registry) decide(ctx context.Context, q *wire.ChangeSchemas, examiner *catalog.Examiner) (state reading, d catalog.Decision, err error) {
	if state, err = r.reader.sync(ctx); err != nil {
		return state, d, wire.Errorf(wire.NotCoordinator, "its leader cannot read it: %v", err)
	}
	now, view := r.Sys.Image.Load().Registry(), r.Partitions.View(state.topic, 0)
	mayWrite := now.Owned && now.ReadOnly == nil && originOf(now) == state.origin
	if !mayWrite || view == nil || view.LeaderEpoch != state.epoch || view.Log.EndOffset() != state.end {
		return state, d, errNotDecided
	}
	d, err = state.catalog.Decide(q, catalog.Env{Examiner: examiner, Lineage: state.lineage, Random: rand.Uint64()})
	return state, d, err
}

// commit appends records as one batch. It releases r.writing once the append has an outcome, also if ctx ends earlier.
func (r *Registry) commit(ctx context.Context, state reading, records []catalog.Record) error {
	part := r.Partitions.Find(state.topic, 0)
	if part == nil {
		r.writing.Release(1)
		return errNotDecided
	}
	now, outcome := r.Sys.Now(), make(chan wire.ProduceReply, 1)
	buffer := encodeBatch(now.UnixMilli(), records)
	r.Partitions.Append(part, &wire.Produce{
		Topic: state.topic, Acks: wire.AcksAll, Deadline: now.Add(system.CallTimeout), Buffer: buffer, Batches: buffer.Bytes,
		Done: appended(func(reply wire.ProduceReply) {
			r.writing.Release(1)
			outcome <- reply
		}),
	}, state.epoch)
	select {
	case reply := <-outcome:
		if reply.Err == nil && reply.BaseOffset != state.end {
			return wire.Errorf(wire.UnknownServerError, "another writer has appended at offset %d", state.end)
		}
		return reply.Err
	case <-ctx.Done():
		return wire.RequestTimedOut
	}
}

func encodeBatch(timestamp int64, records []catalog.Record) *wire.Buffer {
	var builder record.Builder
	builder.Reset(record.None, 0, false)
	for _, r := range records {
		builder.Append(timestamp, r.Key, r.Value, nil)
	}
	batch := builder.Finish(wire.NoProducer, -1, -1)
	buffer := wire.NewBuffer(len(batch))
	copy(buffer.Bytes, batch)
	return buffer
}

// appended is a function that gets the outcome of an append.
type appended func(wire.ProduceReply)

// ProduceDone implements wire.ProduceDone.
func (f appended) ProduceDone(_ int, reply wire.ProduceReply) { f(reply) }
