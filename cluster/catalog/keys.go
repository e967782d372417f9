package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Registries have spelled one key in several ways: with another order of fields, another magic number, white space, or no
// subject in place of null. Compaction compares bytes. So a tombstone removes only the records with its own spelling, and a
// record with another spelling would take effect again once the tombstone expires.

// entry is what a key means: a version, or one type of settings of a subject.
type entry struct {
	keyType, subject string
	version          int32
}

func (v *Version) entry() entry { return entry{keySchema, v.Subject, v.Number} }

// key returns Troupe's spelling of the key.
func (e entry) key() key {
	if e.keyType == keySchema {
		return key{Type: keySchema, Subject: &e.subject, Version: e.version, Magic: 1}
	}
	return subjectKey(e.keyType, e.subject)
}

// spellings has the keys under which compaction keeps a record of an entry. It omits the usual cases: an entry that exists
// only under Troupe's key, and a deleted entry without such records.
type spellings struct {
	present map[entry][]string
	deleted map[entry][]string
}

func (c *Catalog) exists(e entry) bool {
	switch e.keyType {
	case keySchema:
		return c.find(e.subject, e.version) != nil
	case keyConfig:
		return c.configs[e.subject] != nil
	default:
		_, own := c.modes[e.subject]
		return own
	}
}

// keysOf returns the keys under which compaction keeps a record of an entry.
func (c *Catalog) keysOf(e entry) []string {
	switch {
	case !c.exists(e):
		return c.spellings.deleted[e]
	case c.spellings.present[e] != nil:
		return c.spellings.present[e]
	}
	return []string{string(marshal(e.key()))}
}

// setKeys stores the result of keysOf, after a record has changed the entry.
func (c *Catalog) setKeys(e entry, keys []string) {
	delete(c.spellings.present, e)
	delete(c.spellings.deleted, e)
	switch {
	case len(keys) == 0:
	case !c.exists(e):
		c.spellings.deleted[e] = keys
	case len(keys) > 1 || keys[0] != string(marshal(e.key())):
		c.spellings.present[e] = keys
	}
}

// without returns a copy of keys that lacks one key.
func without(keys []string, key []byte) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k == string(key) })
}

// tombstones returns the records that delete an entry for good, or nil if it does not exist.
func (c *Catalog) tombstones(e entry) (records []Record) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.exists(e) {
		return nil
	}
	for _, k := range c.keysOf(e) {
		records = append(records, Record{Key: []byte(k)})
	}
	return records
}

// HasUnfinishedDeletions reports whether compaction would keep records of something that is deleted. Other registries and older
// brokers leave such records. The action wire.SchemaFinishDeletions removes them.
func (c *Catalog) HasUnfinishedDeletions() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.spellings.deleted) > 0
}

// finishBytes is the size of keys at which a batch of missing tombstones ends. The keys of other registries can have any size, and
// the batch must fit into a message between brokers.
const finishBytes = 512 << 10

// finishDeletions returns one batch of the missing tombstones. They do not change the catalog's content.
func (c *Catalog) finishDeletions() (d Decision) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	entries := slices.SortedFunc(maps.Keys(c.spellings.deleted), func(a, b entry) int {
		return cmp.Or(strings.Compare(a.subject, b.subject), strings.Compare(a.keyType, b.keyType), cmp.Compare(a.version, b.version))
	})
	size := 0
	for _, e := range entries {
		for _, k := range c.spellings.deleted[e] {
			if size >= finishBytes {
				return d
			}
			size += len(k)
			d.Records = append(d.Records, Record{Key: []byte(k)})
		}
	}
	return d
}
