package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// sampleBytes is how much a dry run asks of each partition. An answer has at most one batch that is larger.
const sampleBytes = 32 << 10

// tryFormats reads the oldest batch of each partition, since no setting shows the formats that a topic has had earlier.
func (p *planner) tryFormats(ctx context.Context, source Source) {
	ctx, cancel := context.WithTimeout(ctx, sourcePatience)
	defer cancel()
	byLeader, unread := make(map[wire.BrokerID][]mirror.Fetch), 0
	for _, t := range p.survey.Topics {
		if _, exists := p.image.Topic(t.Name); exists { // its copy does not begin at the oldest batch
			continue
		}
		for i, s := range t.Partitions {
			place := mirror.Place{Topic: t.Name, ID: t.ID, Partition: int32(i), Leader: s.Leader}
			if s.Err != nil {
				unread++
			} else if s.Start < s.End {
				fetch := mirror.Fetch{Place: place, Offset: s.Start, LastEpoch: wire.NoEpoch, MaxBytes: sampleBytes}
				byLeader[s.Leader.Broker] = append(byLeader[s.Leader.Broker], fetch)
			}
		}
	}
	for leader, fetches := range byLeader {
		for before := 0; len(fetches) > 0 && len(fetches) != before; {
			before, fetches = len(fetches), p.checkFormats(fetches, source.Fetch(ctx, leader, fetches, 0))
		}
		unread += len(fetches)
	}
	if unread > 0 {
		p.note("the oldest records of %d partitions were not read, so their format is not checked", unread)
	}
}

// checkFormats gives a problem to each topic with an old format. It returns the fetches that have got no batch.
func (p *planner) checkFormats(fetches []mirror.Fetch, answers []mirror.Fetched) (unanswered []mirror.Fetch) {
	for i, f := range fetches {
		if len(answers[i].Batches) == 0 {
			unanswered = append(unanswered, f)
		}
		if _, _, _, err := record.Next(answers[i].Batches); !errors.Is(err, record.ErrMagic) {
			continue
		}
		if at := slices.IndexFunc(p.Topics, func(t wire.PlannedTopic) bool { return t.Name == f.Topic && t.Problem == "" }); at >= 0 {
			p.Topics[at].Problem = fmt.Sprintf("partition %d would stop at offset %d, which has a format from before Kafka 0.11: "+
				"use MirrorMaker, or give up the old records with \"troupe mirror restart --offset\"", f.Partition, f.Offset)
		}
	}
	return unanswered
}
