package catalog

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/wire"
)

// Env has what a decision needs from outside of the log.
type Env struct {
	Examiner *Examiner
	Lineage  uint64 // changes whenever the log may have lost records; 0 if it never has
	Random   uint64
	ReadOnly bool // whether the log takes no records, as on a standby
}

// Decision is an accepted change. The answer is valid once the records are committed, as one batch, directly after those of the catalog.
type Decision struct {
	Records []Record // empty if nothing has to change
	Answer  wire.SchemasChanged
}

func writing(records ...Record) Decision { return Decision{Records: records} }

// Decide returns the records for a change, or an *Error. It does not change the catalog.
func (c *Catalog) Decide(q *wire.ChangeSchemas, env Env) (Decision, error) {
	d, err := c.decide(q, env)
	changesMode := q.Action == wire.SchemaSetMode || q.Action == wire.SchemaDeleteMode
	inEveryMode := changesMode || q.Action == wire.SchemaFinishDeletions
	if err == nil && len(d.Records) > 0 && !inEveryMode {
		err = c.checkWritable(q.Subject)
	}
	if err != nil {
		return Decision{}, err
	}
	return d, nil
}

func (c *Catalog) decide(q *wire.ChangeSchemas, env Env) (Decision, error) {
	setsForSubject := q.Subject != "" && (q.Action == wire.SchemaSetConfig || q.Action == wire.SchemaSetMode)
	if err := CheckSubject(q.Subject); err != nil && (setsForSubject || q.Action == wire.SchemaRegister) {
		return Decision{}, err
	}
	switch q.Action {
	case wire.SchemaRegister:
		return c.register(q, env)
	case wire.SchemaDeleteVersion:
		return c.deleteVersion(q)
	case wire.SchemaDeleteSubject:
		return c.deleteSubject(q)
	case wire.SchemaSetConfig:
		return c.setConfig(q)
	case wire.SchemaDeleteConfig:
		return c.deleteSetting(keyConfig, q.Subject)
	case wire.SchemaSetMode:
		return c.setMode(q)
	case wire.SchemaDeleteMode:
		return c.deleteSetting(keyMode, q.Subject)
	case wire.SchemaFinishDeletions:
		return c.finishDeletions(), nil
	}
	return Decision{}, Errorf(NotPermitted, "the registry's leader does not know the action %.50q", q.Action)
}

// MaxSubjectBytes limits the name of a subject, and that of a reference.
const MaxSubjectBytes = 1024

// CheckSubject returns an error unless a new subject can have the name.
func CheckSubject(name string) error {
	switch {
	case name == "" || len(name) > MaxSubjectBytes:
		return Errorf(InvalidSubject, "the name of a subject must have 1 to %d bytes", MaxSubjectBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return Errorf(InvalidSubject, "the name of %s has a control character, or is not UTF-8", describe(name))
	case inContext(name):
		return Errorf(InvalidSubject, "%s names a context, and contexts are not supported", describe(name))
	}
	return nil
}
