package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	schemasPatience = 10 * time.Second // how long a backup waits for the mirror of _schemas
	schemasPause    = 200 * time.Millisecond
)

// awaitMirroredSchemas moves the cut's end of a mirrored _schemas up to the end at the source. A mirror copies each partition at its own pace,
// so a record can arrive before its schema. A standby needs its backup most when the source is gone, so that is no error.
func (c *cut) awaitMirroredSchemas(ctx context.Context) error {
	tp := wire.TopicPartition{Topic: c.image.Registry().Topic}
	partition, _ := c.image.Partition(tp.Topic, tp.Partition)
	leader, ofSchemas := partition.Leader, func(end partitionEnd) bool { return end.TopicPartition == tp }
	if !c.image.Mirrored(tp.Topic).ReadOnly() || c.excludes(tp) || !slices.ContainsFunc(c.ends[leader], ofSchemas) {
		return nil
	}
	patient, cancel := context.WithTimeout(ctx, schemasPatience)
	defer cancel()
	wanted, problem := c.SourceEnd(patient, tp)
	for problem == nil {
		at := slices.IndexFunc(c.ends[leader], ofSchemas)
		switch end := c.ends[leader][at].End; {
		case end >= wanted:
			c.schemasCaughtUp = true
			return nil
		case !c.Sys.Pause(patient, schemasPause):
			problem = fmt.Errorf("it ends at offset %d at the source, and at %d here", wanted, end)
		default:
			c.ends[leader] = slices.Delete(c.ends[leader], at, at+1)
			if err := c.readEnds(ctx, map[wire.BrokerID][]wire.TopicPartition{leader: {tp}}); err != nil {
				return err
			}
		}
	}
	c.Sys.Logger.Warn("the newest records of the backup may lack their schemas, because the mirror of _schemas may be behind", "err", problem)
	return nil
}
