package history

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"
)

// Batch is a record batch in a replica.
type Batch struct {
	Base, Last int64
	Epoch      int32
	Sum        uint64 // first 8 bytes of a hash of the whole batch
}

func (b Batch) String() string {
	return fmt.Sprintf("batch %d-%d of leader epoch %d with sum %016x", b.Base, b.Last, b.Epoch, b.Sum)
}

// append appends the batch in the format of a history file: "120-124/3/9f86d081884c7d65" is the batch with offsets 120 to 124 of leader epoch
// 3.
func (b Batch) append(to []byte) []byte {
	to = append(strconv.AppendInt(to, b.Base, 10), '-')
	to = append(strconv.AppendInt(to, b.Last, 10), '/')
	to = append(strconv.AppendInt(to, int64(b.Epoch), 10), '/')
	return hex.AppendEncode(to, binary.BigEndian.AppendUint64(nil, b.Sum))
}

var errBatch = errors.New(`batches are not of the form "120-124/3/9f86d081884c7d65": first and last offset, leader epoch and sum`)

func parseBatch(text string) (b Batch, err error) {
	offsets, rest, _ := strings.Cut(text, "/")
	base, last, _ := strings.Cut(offsets, "-")
	epoch, sum, _ := strings.Cut(rest, "/")
	b.Base, err = strconv.ParseInt(base, 10, 64)
	if err == nil {
		b.Last, err = strconv.ParseInt(last, 10, 64)
	}
	if err == nil {
		var n int64
		n, err = strconv.ParseInt(epoch, 10, 32)
		b.Epoch = int32(n)
	}
	if err == nil {
		b.Sum, err = strconv.ParseUint(sum, 16, 64)
	}
	if err != nil || b.Base < 0 || b.Last < b.Base {
		return b, errBatch
	}
	return b, nil
}

// replicas compares each replica of a partition with the first replica. Only the batches of the first replica stay
// in memory.
type replicas struct {
	first []Batch
	all   []*replica // in the order of the history
}

type replica struct {
	broker  int32
	batches int       // index of the next batch in replicas.first
	end     int64     // offset after the last batch
	differs *[2]Batch // first difference: the batch of the first replica, and that of this replica; nil if there is none
	damage  string
}

func (c *checker) replica(e *event) error {
	p, err := c.partition(e.Topic, e.Partition)
	if err != nil {
		return err
	}
	all := &p.replicas
	if len(all.all) == 0 || all.all[len(all.all)-1].broker != e.Broker {
		uploaded := sort.Search(len(all.first), func(i int) bool { return all.first[i].Last >= e.From })
		all.all = append(all.all, &replica{broker: e.Broker, batches: uploaded, end: max(e.From, 0)})
	}
	r := all.all[len(all.all)-1]
	if e.Text != "" {
		r.damage = ": " + e.Text
	}
	for text := range strings.FieldsSeq(e.Batches) {
		b, err := parseBatch(text)
		if err != nil {
			return err
		}
		if len(all.all) == 1 {
			all.first = append(all.first, b)
		} else if r.differs == nil && r.batches < len(all.first) && all.first[r.batches] != b {
			r.differs = &[2]Batch{all.first[r.batches], b} // the later batches usually differ too
		}
		r.batches++
		r.end = b.Last + 1
	}
	return nil
}

// compareReplicas finds replicas that differ below p.end, or that end before it. The final readings, which began after the
// last write, have got everything up to this offset. From there on, the replicas may differ, since no reader has seen these
// records.
func (c *checker) compareReplicas(p *partition) {
	for _, r := range p.replicas.all {
		if r.end < p.end {
			c.add(Diverged, p, 0, near{offsets: []int64{r.end}},
				"the replica of broker %d ends at offset %d, but records below offset %d were read%s",
				r.broker, r.end, p.end, r.damage)
		}
		if r.differs != nil && min(r.differs[0].Base, r.differs[1].Base) < p.end {
			c.add(Diverged, p, 0, near{offsets: []int64{r.differs[0].Base, r.differs[0].Last}},
				"broker %d has %s, but broker %d has %s%s", p.replicas.all[0].broker, r.differs[0], r.broker, r.differs[1], r.damage)
		}
	}
}
