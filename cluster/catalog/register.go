package catalog

import (
	"math"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

func (c *Catalog) register(q *wire.ChangeSchemas, env Env) (Decision, error) {
	mode, _ := c.Mode(q.Subject)
	if mode == Import && q.ID > 0 {
		return c.importVersion(q, env.Examiner)
	}
	found, err := c.matchNumbered(env.Examiner, Lookup{Subject: q.Subject, Schema: q.Schema, Normalize: q.Normalize})
	if err != nil {
		return Decision{}, err
	}
	known := c.forRegistration(found, env)
	wanted := known
	if q.Version != 0 { // the schema must be this version, or become it
		wanted, _ = c.Version(q.Subject, q.Version, false)
	}
	switch {
	case known != nil && wanted != nil && wanted.ID == known.ID && (q.ID <= 0 || q.ID == known.ID):
		return registered(wanted), nil
	case mode == Import:
		return Decision{}, Errorf(NotPermitted, "%s is in the mode IMPORT, in which a new schema needs an id: give one, or set the mode READWRITE",
			describe(q.Subject))
	case q.ID > 0:
		return Decision{}, Errorf(NotPermitted, "%s is not in the mode IMPORT, so the registry chooses the id", describe(q.Subject))
	}
	renumbered := *q
	renumbered.Schema = found.text
	return c.addVersion(&renumbered, found.own, env)
}

// addVersion adds the next version of a subject. Known is an earlier version with the same schema, or nil.
func (c *Catalog) addVersion(q *wire.ChangeSchemas, known *Version, env Env) (Decision, error) {
	number, err := c.nextVersion(q.Subject)
	if err != nil {
		return Decision{}, err
	}
	if q.Version > 0 && q.Version != number {
		return Decision{}, Errorf(InvalidSchema, "the next version of %s is %d, not %d", describe(q.Subject), number, q.Version)
	}
	text, err := c.admit(q, env.Examiner)
	if err != nil {
		return Decision{}, err
	}
	v := &Version{Subject: q.Subject, Number: number}
	if known != nil {
		v.Schema = known.Schema
	} else if v.Schema, err = c.reusable(env.Examiner, q.Schema, text); err != nil {
		return Decision{}, err
	}
	if v.Schema != nil {
		return registered(v, v.record()), nil
	}
	id, notes, err := c.nextID(env)
	if err != nil {
		return Decision{}, err
	}
	v.Schema = c.newSchema(id, text)
	return registered(v, append(notes, v.record())...), nil
}

// admit checks that a schema may follow the versions of its subject, and returns the text to store.
func (c *Catalog) admit(q *wire.ChangeSchemas, e *Examiner) (none wire.SchemaText, _ error) {
	if err := c.checkWritable(q.Subject); err != nil {
		return none, err
	}
	// Confluent's registry would pass the rules on. Without them, producers could stop encrypting fields.
	if latest, err := c.Version(q.Subject, Latest, false); err == nil && latest.RuleSet != nil {
		return none, Errorf(NotPermitted, "version %d of %s has rules, which this registry cannot pass on to a new version", latest.Number, describe(q.Subject))
	}
	config, _ := c.Config(q.Subject)
	reasons, err := c.Check(e, q.Subject, 0, q.Schema)
	if err != nil {
		return none, err
	}
	if len(reasons) > 0 {
		return none, Errorf(Incompatible, "the schema is incompatible with %s, whose level is %s: %s",
			describe(q.Subject), config.Level(), strings.Join(reasons, "; "))
	}
	offered, err := e.examineNew(c, q.Subject, q.Schema)
	if err != nil {
		return none, err
	}
	if q.Normalize || config.normalizes() {
		_, err := e.examineNew(c, q.Subject, offered.normalized) // qualified names can make it too large
		return offered.normalized, err
	}
	return offered.printed, nil
}

// importVersion registers a schema with the client's id. It keeps the text byte for byte, since the GUID depends on it.
func (c *Catalog) importVersion(q *wire.ChangeSchemas, e *Examiner) (Decision, error) {
	offered, err := e.examine(c, q.Schema, false)
	if err != nil {
		return Decision{}, err
	}
	text := offered.printed
	if isDescriptor := text.Format == definition.Protobuf && !strings.ContainsAny(q.Schema.Text, ";{"); !isDescriptor {
		text.Text = q.Schema.Text
	}
	v := &Version{Schema: c.newSchema(q.ID, text), Subject: q.Subject, Number: q.Version}
	uses := listed(c, c.byID, q.ID, true)
	if len(uses) > 0 {
		v.Schema = uses[0].Schema
	}
	differ, err := e.ambiguous(c, uses)
	if err != nil {
		return Decision{}, err
	}
	stored, err := e.summarize(c, v.Schema)
	switch {
	case err != nil:
		return Decision{}, err
	case stored.meaning != offered.meaning || differ || len(uses) == 0 && c.meantOther(q.ID, v.content):
		return Decision{}, Errorf(NotPermitted, "the id %d belongs or has belonged to another schema", q.ID)
	}
	if known := last(ofSubject(uses, q.Subject), false); known != nil && v.Number <= 0 {
		return registered(known), nil
	}
	return c.place(v)
}

// place gives an imported version the number that the client has chosen, or else the next one.
func (c *Catalog) place(v *Version) (_ Decision, err error) {
	if v.Number <= 0 {
		if v.Number, err = c.nextVersion(v.Subject); err != nil {
			return Decision{}, err
		}
	}
	switch old, _ := c.Version(v.Subject, v.Number, true); {
	case old != nil && old.ID != v.ID:
		return Decision{}, Errorf(IDMismatch, "version %d of %s has the id %d, not %d", v.Number, describe(v.Subject), old.ID, v.ID)
	case old != nil && !old.Deleted:
		return registered(old), nil
	}
	return registered(v, v.record()), nil
}

func (c *Catalog) nextVersion(subject string) (int32, error) {
	switch latest, _ := c.Version(subject, Latest, true); {
	case latest == nil:
		return 1, nil
	case latest.Number == math.MaxInt32:
		return 0, Errorf(InvalidVersion, "%s has the highest possible version", describe(subject))
	default:
		return latest.Number + 1, nil
	}
}

func (c *Catalog) newSchema(id int32, text wire.SchemaText) *Schema {
	s := &Schema{SchemaText: text, ID: id, GUID: guidOf(text), content: digestOf(text), words: wordsOf(text)}
	// One text can be both Avro and JSON Schema, and collisions of MD5 can be made.
	if slices.ContainsFunc(listed(c, c.byGUID, s.GUID, true), func(v *Version) bool { return v.content != s.content }) {
		s.GUID = GUID(s.content[:len(s.GUID)])
	}
	return s
}

func registered(v *Version, records ...Record) Decision {
	return Decision{Records: records, Answer: wire.SchemasChanged{ID: v.ID, GUID: v.GUID.String(), Versions: []int32{v.Number}}}
}
