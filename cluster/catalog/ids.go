package catalog

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// ids knows which ids must not be given to a new schema, besides those of present versions.
//
// A restore, a promotion or an unclean election can lose the end of the log, while records and clients still have its ids. Each of these
// events changes the lineage, a number from the cluster's metadata. The log notes the lineage of its newest id. If the two differ, the next
// id skips a range. The range is random, because one backup can be restored twice.
type ids struct {
	highest int32
	lineage uint64
	retired map[int32]digest // content of the permanently deleted ids
}

// The subjects in the keys of the notes.
const (
	lineageNote = "_troupe_lineage"
	retiredNote = "_troupe_retired_" // followed by the id
)

type noteValue struct {
	Lineage uint64 `json:"lineage,omitempty,string"`
	ID      int32  `json:"id,omitempty"`
	Content []byte `json:"sha256,omitempty"`
}

const (
	leastSkip = 100_000
	// A skip takes at most this fraction of the remaining ids beyond leastSkip. So the ids last for more than 500 skips.
	skipDivisor = 64
)

func (s *ids) apply(note string, value []byte) error {
	if value == nil || note != lineageNote && !strings.HasPrefix(note, retiredNote) {
		return nil
	}
	var v noteValue
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	s.highest = max(s.highest, v.ID)
	if note == lineageNote {
		s.lineage = v.Lineage
	} else if len(v.Content) == len(digest{}) {
		s.retired[v.ID] = digest(v.Content)
	}
	return nil
}

// nextID returns an id that no schema has had, and the records that must be committed with it.
func (c *Catalog) nextID(env Env) (int32, []Record, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	next, skips := int64(c.ids.highest)+1, env.Lineage != c.ids.lineage
	if skips {
		next += leastSkip + int64(env.Random%(uint64(math.MaxInt32-c.ids.highest)/skipDivisor+1))
	}
	if next > math.MaxInt32 {
		return 0, nil, Errorf(StoreError, "no schema ids are left above %d: register further schemas in the mode IMPORT, with unused ids", c.ids.highest)
	}
	if skips {
		return int32(next), []Record{put(subjectKey(keyNoop, lineageNote), noteValue{Lineage: env.Lineage, ID: int32(next)})}, nil
	}
	return int32(next), nil, nil
}

// HighestID returns the highest id that the log knows of, also if its schema is deleted.
func (c *Catalog) HighestID() int32 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ids.highest
}

// retire returns the note that outlives the records of a schema.
func retire(s *Schema) Record {
	return put(subjectKey(keyNoop, retiredNote+strconv.Itoa(int(s.ID))), noteValue{ID: s.ID, Content: s.content[:]})
}

// meantOther reports whether an id was deleted permanently, and had other content.
func (c *Catalog) meantOther(id int32, content digest) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	old, retired := c.ids.retired[id]
	return retired && old != content
}
