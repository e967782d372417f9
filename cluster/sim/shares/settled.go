package shares

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// heal ends the faults and all transactions.
func (w *World) heal() {
	w.Calm = true
	for _, b := range w.brokers {
		b.process.PausedUntil = 0
		if b.process.Dead {
			b.process = &play.Process{}
		}
	}
	w.replaceDead()
	for _, p := range w.partitions {
		for producer := range wire.ProducerID(2) {
			p.append(batch{Source: share.Source{Producer: producer + 1, Transactional: true, Marker: true}})
		}
	}
	w.At(5*time.Second, nil, w.replaceDead)
}

// checkSettled returns a problem if the group has not processed all records. Otherwise it returns "".
func (w *World) checkSettled() string {
	for _, p := range w.partitions {
		if p.committed != p.end || p.ledger.start != p.end {
			return fmt.Sprintf("the start offset of partition %d is %d, the high watermark is %d, and the log ends at %d",
				p.number, p.ledger.start, p.committed, p.end)
		}
	}
	return ""
}
