package history

import "slices"

// A member of a consumer group has one Reading for each time that it gets a partition:
//
//	reader      the member has got the partition, and begins at the committed offset
//	commit      the member asks the coordinator to store an offset
//	committed   the coordinator has accepted it
//	end         the member gives the partition back; a member that dies has no such event
//
// The next member must begin where the last accepted commit was, or later if a commit got no answer. Once the next member has got the
// partition, the coordinator must refuse the commits of all former members.

type groupPlace struct {
	group string
	Place
}

// ownership is what is known about one partition of a group.
type ownership struct {
	committed int64   // last offset that the coordinator has accepted or returned
	by        *reader // reader that has committed this offset, or has begun at it
	possible  int64   // highest offset that was ever in a commit
	owner     *reader // member that got the partition last
}

// own checks the offset at which a member of a group begins.
func (c *checker) own(r *reader, at seconds) {
	key := groupPlace{r.Group, r.Place}
	o := c.groups[key]
	if o == nil {
		o = &ownership{}
		c.groups[key] = o
	}
	switch {
	case r.From < o.committed:
		c.add(Rewound, r.place, at, near{offsets: []int64{r.From, o.committed}, readers: []*reader{o.by, r}},
			"%s begins at offset %d, but group %s had committed offset %d already", r.Client, r.From, r.Group, o.committed)
	case r.From > o.possible:
		c.add(Skipped, r.place, at, near{offsets: []int64{o.possible, r.From}, readers: []*reader{o.owner, r}},
			"%s begins at offset %d, but no member of group %s has committed more than offset %d", r.Client, r.From, r.Group, o.possible)
	}
	o.committed, o.by, o.owner, r.owned = r.From, r, r, o
	o.possible = max(o.possible, r.From)
}

func (c *checker) commit(r *reader, e *event) {
	r.commit, r.commitAt, r.rival = e.Offset, e.At, nil
	r.owned.possible = max(r.owned.possible, e.Offset)
	if r.owned.owner != r {
		r.rival = r.owned.owner
	}
}

func (c *checker) committed(r *reader, e *event) {
	if r.rival != nil {
		c.add(Contested, r.place, e.At, near{offsets: []int64{r.commit}, readers: []*reader{r, r.rival}},
			"the coordinator of group %s accepted offset %d from %s, although %s had got the partition before", r.Group, r.commit, r.Client, r.rival.Client)
	}
	r.owned.committed, r.owned.by = r.commit, r
	r.commit = -1
}

// lastOfKeys returns the number of the last acknowledged record of each key in a partition.
func (c *checker) lastOfKeys(p *partition) map[uint32]int64 {
	last := make(map[uint32]int64)
	for id, w := range c.writers {
		if w.place == p && w.acked >= 0 {
			last[uint32(id)] = w.acked
		}
	}
	return last
}

// checkKeys checks a complete reading of a compacted partition. For each key, the reading must have the last record that was
// acknowledged before the reading began, or a later one.
func (c *checker) checkKeys(r *reader, e *event) {
	ids := make([]uint32, 0, len(r.needs))
	for id := range r.needs {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		got, want := r.read[id]-1, r.needs[id]
		if got >= want {
			continue
		}
		w, last := c.writers[id], record{writer: id, number: uint32(want)}
		context := near{spot: &spot{first: int64(r.begun), last: int64(r.begun)}, records: []record{last}}
		if got < 0 {
			c.add(Outdated, r.place, e.At, context, "%s got no record with key %s, but record %s was acknowledged before", r.Client, w.key, last)
			continue
		}
		old := record{writer: id, number: uint32(got)}
		context.records = append(context.records, old)
		c.add(Outdated, r.place, e.At, context,
			"%s got record %s as the last one with key %s, but record %s was acknowledged before",
			r.Client, old, w.key, last)
	}
}
