package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Catalog has the subjects, schemas and settings of a registry. It is safe for concurrent use.
type Catalog struct {
	mu sync.RWMutex

	subjects  index[string]
	byID      index[int32]
	byGUID    index[GUID]
	byWords   index[words]
	referrers index[versionName]

	configs map[string]Config // by subject; "" is for all subjects
	modes   map[string]Mode   // likewise
	ids     ids

	spellings spellings

	skipped      int   // records that this registry cannot use
	firstSkipped error // reason for the first of them
}

type versionName struct {
	subject string
	number  int32
}

// New returns the catalog of an empty log.
func New() *Catalog {
	return &Catalog{
		subjects: index[string]{}, byID: index[int32]{}, byGUID: index[GUID]{}, byWords: index[words]{}, referrers: index[versionName]{},
		configs: map[string]Config{}, modes: map[string]Mode{}, ids: ids{retired: map[int32]digest{}},
		spellings: spellings{present: map[entry][]string{}, deleted: map[entry][]string{}},
	}
}

// Apply adds committed records, of which it keeps no slice. Problems reports the records that it cannot use.
func (c *Catalog) Apply(records ...Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range records {
		if err := c.apply(r); err != nil {
			c.skipped++
			c.firstSkipped = cmp.Or(c.firstSkipped, fmt.Errorf("key %.200q: %w", r.Key, err))
		}
	}
}

func (c *Catalog) apply(r Record) error {
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return err
	}
	subject := *cmp.Or(k.Subject, new(string))
	if inContext(subject) && k.Type != keyNoop {
		return errors.New("contexts are not supported") // each context has ids of its own
	}
	switch k.Type {
	case keySchema:
		return c.applyEntry(entry{keySchema, subject, k.Version}, r)
	case keyConfig, keyMode:
		return c.applyEntry(entry{keyType: k.Type, subject: subject}, r)
	case keyDeleteSubject:
		return c.applyDeleteSubject(subject, r.content())
	case keyClearSubject:
		if len(r.Value) > 0 { // for all subjects, Confluent's value has no fields
			c.clear(subject)
		}
	case keyNoop:
		return c.ids.apply(subject, r.content())
	}
	return nil
}

// applyEntry sets or deletes an entry.
func (c *Catalog) applyEntry(e entry, r Record) (err error) {
	keys := c.keysOf(e)
	wasVersion := e.keyType == keySchema && e.subject != "" && c.exists(e)
	switch e.keyType {
	case keySchema:
		err = c.applySchema(e.subject, e.version, r.content())
	case keyConfig:
		err = applySetting(c.configs, e.subject, r.content(), func(v Config) Config { return v })
	case keyMode:
		err = applySetting(c.modes, e.subject, r.content(), func(v modeValue) Mode { return v.Mode })
	}
	keys = without(keys, r.Key)
	// Only a null value makes compaction drop a key. A record that the registry cannot use must not get a tombstone.
	if r.Value != nil && err == nil {
		keys = append(keys, string(r.Key))
	}
	c.setKeys(e, keys)
	// Karapace, which never writes a null value, removes the level together with the last version, and writes no record for that.
	if wasVersion && r.Value != nil && len(c.subjects[e.subject]) == 0 {
		c.removeConfig(e.subject)
	}
	return err
}

// removeConfig removes the settings of a subject whose records remain in the log.
func (c *Catalog) removeConfig(subject string) {
	e := entry{keyType: keyConfig, subject: subject}
	keys := c.keysOf(e)
	delete(c.configs, subject)
	c.setKeys(e, keys)
}

func inContext(subject string) bool { return strings.HasPrefix(subject, ":.") }

func (c *Catalog) applySchema(subject string, number int32, value []byte) error {
	if value == nil {
		c.remove(c.find(subject, number))
		return nil
	}
	var v schemaValue
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	if v.ID < 0 || number <= 0 || v.Text == "" {
		return errors.New("the id, the version or the schema is missing")
	}
	s := v.schema()
	if at := slices.IndexFunc(c.byID[s.ID], func(use *Version) bool { return use.content == s.content }); at >= 0 {
		s = c.byID[s.ID][at].Schema
	}
	c.put(&Version{Schema: s, Subject: subject, Number: number, Deleted: v.Deleted})
	return nil
}

func applySetting[V, S any](settings map[string]S, subject string, value []byte, convert func(V) S) error {
	if value == nil {
		delete(settings, subject)
		return nil
	}
	var v V
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	settings[subject] = convert(v)
	return nil
}

func (c *Catalog) applyDeleteSubject(subject string, value []byte) error {
	if value == nil {
		return nil
	}
	var last deleteSubjectValue
	if err := json.Unmarshal(value, &last); err != nil {
		return err
	}
	for _, v := range c.subjects[subject] {
		if v.Number <= last.Version {
			c.put(v.softDeleted())
		}
	}
	return nil
}

func (v *Version) softDeleted() *Version {
	deleted := *v
	deleted.Deleted = true
	return &deleted
}

// clear removes the soft-deleted versions of a subject, or of all subjects.
func (c *Catalog) clear(subject string) {
	subjects := []string{subject}
	if subject == "" {
		subjects = slices.Collect(maps.Keys(c.subjects))
	}
	for _, name := range subjects {
		for _, v := range slices.Clone(c.subjects[name]) {
			if v.Deleted {
				keys := c.keysOf(v.entry())
				c.remove(v)
				c.setKeys(v.entry(), keys)
			}
		}
	}
}

// put adds a version, or replaces the one with its subject and number.
func (c *Catalog) put(v *Version) {
	if old := c.find(v.Subject, v.Number); old != nil && old.Schema != v.Schema {
		c.remove(old)
	}
	c.setInIndexes(v, true)
	c.ids.highest = max(c.ids.highest, v.ID)
}

// remove removes a version, which may be nil.
func (c *Catalog) remove(v *Version) {
	if v != nil {
		c.setInIndexes(v, false)
	}
}

func (c *Catalog) setInIndexes(v *Version, present bool) {
	c.subjects.set(v.Subject, v, present)
	c.byID.set(v.ID, v, present)
	c.byGUID.set(v.GUID, v, present)
	c.byWords.set(v.words, v, present)
	for _, r := range v.References {
		c.referrers.set(versionName{r.Subject, r.Version}, v, present)
	}
}

func (c *Catalog) find(subject string, number int32) *Version {
	if at, found := search(c.subjects[subject], subject, number); found {
		return c.subjects[subject][at]
	}
	return nil
}

// index has lists of versions, each sorted by subject and number. No list is empty.
type index[K comparable] map[K][]*Version

func (x index[K]) set(k K, v *Version, present bool) {
	list := x[k]
	switch at, found := search(list, v.Subject, v.Number); {
	case present && found:
		list[at] = v
	case present:
		x[k] = slices.Insert(list, at, v)
	case found && len(list) == 1:
		delete(x, k)
	case found:
		x[k] = slices.Delete(list, at, at+1)
	}
}

func search(list []*Version, subject string, number int32) (at int, found bool) {
	return slices.BinarySearchFunc(list, versionName{subject, number}, func(v *Version, name versionName) int {
		return cmp.Or(strings.Compare(v.Subject, name.subject), cmp.Compare(v.Number, name.number))
	})
}

// ofSubject returns the part of a list that belongs to a subject.
func ofSubject(list []*Version, subject string) []*Version {
	first, _ := search(list, subject, 0)
	end := first
	for end < len(list) && list[end].Subject == subject {
		end++
	}
	return list[first:end]
}
