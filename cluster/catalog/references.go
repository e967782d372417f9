package catalog

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

var errTooManyReferences = Errorf(TooLarge, "the schema has more than %d direct and indirect references", definition.MaxReferences)

// resolve returns the references with a number in place of Latest, and the texts of all direct and indirect ones, dependencies first.
// If two references have one name, the first counts, as in Confluent's clients.
func (c *Catalog) resolve(references []wire.SchemaReference, deleted bool) ([]wire.SchemaReference, []definition.File, error) {
	if len(references) > definition.MaxReferences {
		return nil, nil, errTooManyReferences
	}
	r := resolver{catalog: c, seen: map[string]bool{}}
	pinned := slices.Clone(references)
	for i, reference := range references {
		if reference.Name == "" || len(reference.Name) > MaxSubjectBytes {
			return nil, nil, Errorf(InvalidSchema, "the name of a reference must have 1 to %d bytes", MaxSubjectBytes)
		}
		v, err := r.add(reference, deleted && reference.Version != Latest)
		if err != nil {
			return nil, nil, err
		}
		pinned[i].Version = v.Number
	}
	return pinned, r.files, nil
}

type resolver struct {
	catalog *Catalog
	seen    map[string]bool // names
	files   []definition.File
}

func (r *resolver) add(reference wire.SchemaReference, deleted bool) (*Version, error) {
	v, err := r.catalog.Version(reference.Subject, reference.Version, deleted)
	switch {
	case err != nil:
		return nil, Errorf(InvalidSchema, "invalid schema: the reference %.300q names version %d of subject %.300q, which does not exist",
			reference.Name, reference.Version, reference.Subject)
	case r.seen[reference.Name]:
		return v, nil
	case len(r.seen) == definition.MaxReferences:
		return nil, errTooManyReferences
	}
	r.seen[reference.Name] = true
	for _, inner := range v.References {
		if _, err := r.add(inner, true); err != nil {
			return nil, err
		}
	}
	r.files = append(r.files, definition.File{Name: reference.Name, Text: v.Text})
	return v, nil
}
