package catalog

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Lookup asks for the version of a subject that has a schema.
type Lookup struct {
	Subject   string
	Schema    wire.SchemaText
	Normalize bool // whether the client asks for normalization, which can change how it numbers messages (numbering.go)
	Deleted   bool // whether soft-deleted versions count
}

// Find returns the newest version of a subject that means the same as a schema.
func (c *Catalog) Find(e *Examiner, q Lookup) (*Version, error) {
	if _, err := c.Version(q.Subject, Latest, q.Deleted); err != nil {
		return nil, err
	}
	found, err := c.matchNumbered(e, q)
	v := cmp.Or(found.own, found.substitute)
	if v == nil && err == nil {
		err = Errorf(SchemaNotFound, "Schema not found")
	}
	return v, err
}

// match returns the newest version that means the same as a schema, or nil. It compares texts first, which needs no parsing of stored schemas.
//
// The loose forms count last. So an Avro schema with its references written out finds the version with the references. As in Confluent's
// registry, the reverse is no match: a client that names references wants them stored.
func (c *Catalog) match(e *Examiner, subject string, text wire.SchemaText, deleted bool) (*Version, error) {
	if v := c.withText(subject, text, deleted); v != nil {
		return v, nil
	}
	offered, err := e.examineAny(c, text)
	if err != nil {
		return nil, err
	}
	if v := c.withText(subject, offered.printed, deleted); v != nil {
		return v, nil
	}
	var loose *Version
	for _, v := range slices.Backward(listed(c, c.subjects, subject, deleted)) {
		switch stored, err := e.summarize(c, v.Schema); {
		case err != nil:
			return nil, err
		case stored.meaning == offered.meaning:
			return v, nil
		case stored.looseMeaning == offered.looseMeaning:
			loose = cmp.Or(loose, v)
		}
	}
	return loose, nil
}

func (c *Catalog) withText(subject string, text wire.SchemaText, deleted bool) *Version {
	content := digestOf(text)
	hash := wordsOf(text)
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, v := range slices.Backward(ofSubject(c.byWords[hash], subject)) {
		if v.content == content && (deleted || !v.Deleted) {
			return v
		}
	}
	return nil
}

// Check returns why a schema is incompatible with one version of a subject, in the directions of the subject's level. For the number 0, it
// checks the versions that a registration would check, and returns the reasons for the newest one that fails. As in Confluent's registry,
// every valid schema is compatible with the Latest version of a subject that has none.
func (c *Catalog) Check(e *Examiner, subject string, number int32, text wire.SchemaText) ([]string, error) {
	if inContext(subject) { // it may have versions that this registry skips
		return nil, CheckSubject(subject)
	}
	config, _ := c.Config(subject)
	level, versions := config.Level(), listed(c, c.subjects, subject, false)
	if number > 0 || number == Latest && len(versions) > 0 {
		v, err := c.Version(subject, number, false)
		if err != nil {
			return nil, err
		}
		versions = []*Version{v}
	}
	offered, err := e.examineNew(c, subject, text)
	if err != nil {
		return nil, err
	}
	for _, v := range slices.Backward(versions) {
		if reasons, err := e.judge(c, offered, v, level); err != nil || len(reasons) > 0 || !level.transitive() {
			return reasons, err
		}
	}
	return nil, nil
}
