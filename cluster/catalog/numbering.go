package catalog

import (
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// A Protobuf record names its message by position. If a nested message follows a map, that position depends on whether the entry of the
// map counts as a message:
//
//	                                      sends                      counts entries
//	a .proto file                         map<K, V>                  no
//	Java's serializer                     the entries as messages    yes
//	Java's, with normalize=true           the entries as messages    no
//	Python's, with or without normalize   a descriptor               yes
//
// Readers count the messages of the stored text. So each client should get a version whose text is numbered as the client counts.
// Confluent's registry drops the entries from each schema that it normalizes, and so has one version for both numberings. Clients that
// rely on that still find their version, as a substitute.

// numbered is the result of a lookup.
type numbered struct {
	text       wire.SchemaText // the client's schema, numbered as the client counts
	own        *Version        // version with the meaning of text, or nil
	substitute *Version        // version that differs only in the numbering, or nil; set only if own is nil
}

// matchNumbered is like match, but respects how the client numbers the messages of a Protobuf schema.
func (c *Catalog) matchNumbered(e *Examiner, q Lookup) (found numbered, err error) {
	offered, err := c.withTwoNumberings(e, q)
	if err != nil {
		return found, err
	}
	skipsEntries := offered != nil && q.Normalize && definition.SpelledAsByJava(q.Schema.Text)
	found.text = q.Schema
	if skipsEntries {
		found.text = offered.withoutEntries
	}
	found.own, err = c.match(e, q.Subject, found.text, q.Deleted)
	switch {
	case offered == nil || found.own != nil || err != nil:
	case skipsEntries:
		// Only a normalized text stands in. Confluent's registry would not find any other text with entries.
		found.substitute = c.withText(q.Subject, offered.normalized, q.Deleted)
	default:
		found.substitute, err = c.match(e, q.Subject, offered.withoutEntries, q.Deleted)
	}
	return found, err
}

// withTwoNumberings returns the schema of a lookup if Confluent's registry would renumber its messages, and otherwise nil.
func (c *Catalog) withTwoNumberings(e *Examiner, q Lookup) (*offer, error) {
	config, _ := c.Config(q.Subject)
	if q.Schema.Format != definition.Protobuf || !q.Normalize && !config.normalizes() {
		return nil, nil
	}
	offered, err := e.examineAny(c, q.Schema)
	if code := CodeOf(err); code == InvalidSchema || code == TooLarge {
		return nil, nil // a foreign registry may have stored this very text
	}
	if err != nil || offered.withoutEntries.Text == offered.printed.Text {
		return nil, err
	}
	return offered, nil
}

// forRegistration returns the version that answers a registration, or nil if the client needs a new one. A substitute is right only for
// the messages that follow no map. So it serves only if the subject takes no new schemas, or if an old schema would become the latest again.
func (c *Catalog) forRegistration(found numbered, env Env) *Version {
	if found.substitute == nil {
		return found.own
	}
	subject := found.substitute.Subject
	latest, _ := c.Version(subject, Latest, false)
	mode, _ := c.Mode(subject)
	if latest == found.substitute && !env.ReadOnly && mode == ReadWrite {
		return nil
	}
	return found.substitute
}
