package catalog

import (
	"slices"
)

// The parameter "deleted" of the lookups says whether soft-deleted versions count. The caller owns the returned slices.

// Subjects returns the names of the subjects, sorted.
func (c *Catalog) Subjects(deleted bool) []string {
	c.mu.RLock()
	names := make([]string, 0, len(c.subjects))
	for name, versions := range c.subjects {
		if last(versions, deleted) != nil {
			names = append(names, name)
		}
	}
	c.mu.RUnlock()
	slices.Sort(names)
	return names
}

// Versions returns the versions of a subject, oldest first. There is at least one.
func (c *Catalog) Versions(subject string, deleted bool) ([]*Version, error) {
	versions := listed(c, c.subjects, subject, deleted)
	if len(versions) == 0 {
		return nil, subjectNotFound(subject)
	}
	return versions, nil
}

// Version returns one version of a subject. The number may be Latest.
func (c *Catalog) Version(subject string, number int32, deleted bool) (*Version, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	latest := last(c.subjects[subject], deleted)
	switch v := c.find(subject, number); {
	case latest == nil:
		return nil, subjectNotFound(subject)
	case number == Latest:
		return latest, nil
	case v == nil || v.Deleted && !deleted:
		return nil, Errorf(VersionNotFound, "Version %d not found.", number)
	default:
		return v, nil
	}
}

// ByID returns the versions with an id, soft-deleted ones too. There is at least one, and all have the same schema, perhaps in several spellings.
//
// A foreign registry may have given one id to several schemas. Then the subject chooses, and without a fitting subject ByID fails.
func (c *Catalog) ByID(e *Examiner, id int32, subject string) ([]*Version, error) {
	if inContext(subject) {
		return nil, CheckSubject(subject)
	}
	uses := listed(c, c.byID, id, true)
	if len(uses) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %d not found", id)
	}
	for _, chosen := range [][]*Version{uses, ofSubject(uses, subject)} {
		switch differ, err := e.ambiguous(c, chosen); {
		case err != nil:
			return nil, err
		case !differ && len(chosen) > 0:
			return chosen, nil
		}
	}
	return nil, Errorf(StoreError, "the topic _schemas has different schemas with the id %d: delete all but one of them permanently", id)
}

// ByGUID returns the versions with a GUID, soft-deleted ones too. There is at least one.
func (c *Catalog) ByGUID(guid GUID) ([]*Version, error) {
	uses := listed(c, c.byGUID, guid, true)
	if len(uses) == 0 {
		return nil, Errorf(SchemaNotFound, "Schema %s not found", guid)
	}
	return uses, nil
}

// HasID reports whether a version of a subject has an id. Soft-deleted versions count, because their records can be read.
func (c *Catalog) HasID(subject string, id int32) bool { return has(c, c.byID, id, subject) }

// HasGUID is like HasID.
func (c *Catalog) HasGUID(subject string, guid GUID) bool { return has(c, c.byGUID, guid, subject) }

// Referrers returns the versions that refer to v.
func (c *Catalog) Referrers(v *Version, deleted bool) []*Version {
	return listed(c, c.referrers, versionName{v.Subject, v.Number}, deleted)
}

// Size returns the numbers of subjects and of ids, with soft-deleted ones.
func (c *Catalog) Size() (subjects, ids int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.subjects), len(c.byID)
}

func listed[K comparable](c *Catalog, x index[K], k K, deleted bool) []*Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.DeleteFunc(slices.Clone(x[k]), func(v *Version) bool { return v.Deleted && !deleted })
}

func has[K comparable](c *Catalog, x index[K], k K, subject string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(ofSubject(x[k], subject)) > 0
}

func last(versions []*Version, deleted bool) *Version {
	for _, v := range slices.Backward(versions) {
		if deleted || !v.Deleted {
			return v
		}
	}
	return nil
}

// subjectNotFound has Confluent's wording, for which some tools search.
func subjectNotFound(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%.300s' not found.", subject)
}
