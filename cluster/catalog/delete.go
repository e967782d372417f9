package catalog

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// maxErased limits the versions of one permanent deletion, since its batch must fit into a message between brokers.
const maxErased = 10_000

func (c *Catalog) deleteVersion(q *wire.ChangeSchemas) (Decision, error) {
	v, err := c.Version(q.Subject, q.Version, q.Permanent || q.Version != Latest)
	switch {
	case err != nil:
		return Decision{}, err
	case q.Permanent && !v.Deleted:
		return Decision{}, Errorf(VersionNotDeleted, "version %d of %s must be soft-deleted first", v.Number, describe(q.Subject))
	case !q.Permanent && v.Deleted:
		return Decision{}, Errorf(VersionDeleted, "version %d of %s is soft-deleted already", v.Number, describe(q.Subject))
	}
	return c.deleteVersions(q, []*Version{v}, v.softDeleted().record())
}

func (c *Catalog) deleteSubject(q *wire.ChangeSchemas) (Decision, error) {
	all, err := c.Versions(q.Subject, true)
	if err != nil {
		return Decision{}, err
	}
	switch live := listed(c, c.subjects, q.Subject, false); {
	case q.Permanent && len(live) > 0:
		return Decision{}, Errorf(SubjectNotDeleted, "%s must be soft-deleted first", describe(q.Subject))
	case q.Permanent && len(all) > maxErased:
		return Decision{}, Errorf(TooLarge, "%s has more than %d versions: first delete single versions permanently", describe(q.Subject), maxErased)
	case q.Permanent:
		return c.deleteVersions(q, all, Record{})
	case len(live) == 0:
		return Decision{}, Errorf(SubjectDeleted, "%s is soft-deleted already", describe(q.Subject))
	default:
		// Compaction keeps only the last of these records, so it must also cover the versions that earlier ones have deleted.
		return c.deleteVersions(q, live, put(subjectKey(keyDeleteSubject, q.Subject), deleteSubjectValue{q.Subject, last(all, true).Number}))
	}
}

// deleteVersions deletes versions of one subject for good, or with the record "soft". The subject's settings end with its last live version.
func (c *Catalog) deleteVersions(q *wire.ChangeSchemas, versions []*Version, soft Record) (d Decision, _ error) {
	for _, v := range versions {
		// The id of a soft-deleted referrer still resolves, so its references must exist.
		for _, by := range c.Referrers(v, q.Permanent) {
			if _, deletedToo := search(versions, by.Subject, by.Number); !deletedToo {
				return d, Errorf(StillReferenced, "the schema with the id %d refers to version %d of %s: delete that schema first",
					by.ID, v.Number, describe(v.Subject))
			}
		}
		d.Answer.Versions = append(d.Answer.Versions, v.Number)
	}
	if q.Permanent {
		for _, v := range slices.Backward(versions) {
			d.Records = append(d.Records, retire(v.Schema))
			d.Records = append(d.Records, c.tombstones(v.entry())...)
		}
		return d, nil
	}
	d.Records = []Record{soft}
	if len(listed(c, c.subjects, q.Subject, false)) == len(versions) {
		d.Records = append(d.Records, c.dropSettings(q.Subject, keyConfig, keyMode)...)
	}
	return d, nil
}
