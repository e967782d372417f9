package catalog

import (
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// examineNew parses a schema that is to become a version of a subject. Unless validateNewSchemas is true, an Avro schema may keep the flaws of
// the subject's latest version, which an older registry has accepted. If the setting is false, it may also have new flaws of the usual kinds.
func (e *Examiner) examineNew(c *Catalog, subject string, text wire.SchemaText) (*offer, error) {
	strict, refusal := e.examine(c, text, true)
	config, _ := c.Config(subject)
	validates := string(config[fieldValidate])
	if strict == nil || CodeOf(refusal) != InvalidSchema || text.Format != definition.Avro || validates == "true" {
		return strict, refusal
	}
	o, err := e.examine(c, text, false)
	if err != nil {
		return nil, err
	}
	inherited, err := e.flawsOfLatest(c, subject)
	if err != nil {
		return nil, err
	}
	for _, flaw := range o.flaws {
		switch {
		case inherited[flaw], flaw.Usual && validates == "false":
		case flaw.Usual:
			return nil, Errorf(InvalidSchema, "invalid schema: %s; the setting validateNewSchemas=false allows that (PUT /config/SUBJECT)", flaw.Reason)
		default:
			return nil, Errorf(InvalidSchema, "invalid schema: %s", flaw.Reason)
		}
	}
	if err := definition.CheckPrint(o.printed.Text, o.files); err != nil {
		return nil, Errorf(TooLarge, "%v", err)
	}
	return o, nil
}

// flawsOfLatest returns the flaws of a subject's latest version. A missing version has none, and neither has one that cannot be parsed.
func (e *Examiner) flawsOfLatest(c *Catalog, subject string) (map[definition.Flaw]bool, error) {
	latest, _ := c.Version(subject, Latest, false)
	if known := e.flaws[latest]; latest == nil || known != nil {
		return known, nil
	}
	flaws := map[definition.Flaw]bool{}
	err := e.Inspect(c, latest.Schema, func(d *definition.Definition) {
		for _, flaw := range d.Flaws() {
			flaws[flaw] = true
		}
	})
	if err != nil && CodeOf(err) != InvalidSchema {
		return nil, err
	}
	e.flaws = map[*Version]map[definition.Flaw]bool{latest: flaws}
	return flaws, nil
}
