package definition

import (
	"errors"
	"fmt"
)

// Flaw is a violation of Avro's rules that older registries have accepted. Parse refuses it, and ParseStored does not. Two versions of a
// schema have an equal Flaw if they share the violation.
type Flaw struct {
	Reason string
	Usual  bool // an invalid namespace or default of a field, which Confluent's registry accepts with validateNewSchemas=false
}

// Flaws returns the flaws of an Avro schema, without those of its references. Other formats have none.
func (d *Definition) Flaws() []Flaw {
	s, ok := d.form.(avroSchema)
	if !ok {
		return nil
	}
	defaults, err := invalidAvroDefaults(s.records)
	if err != nil {
		defaults = append(defaults, Flaw{Reason: err.Error()})
	}
	return append(defaults, s.flaws...)
}

// flaw returns a violation as an error if the parser is strict, and otherwise notes it.
func (p *avroParser) flaw(usual bool, format string, args ...any) error {
	reason := fmt.Sprintf(format, args...)
	if p.strict {
		return errors.New(reason)
	}
	if !p.importing {
		p.flaws = append(p.flaws, Flaw{reason, usual})
	}
	return nil
}
