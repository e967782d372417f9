package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// read returns the current catalog, if the client may carry out an action.
func (c *call) read(ctx context.Context, action *rights.Action) (*catalog.Catalog, error) {
	if err := c.check(action); err != nil {
		return nil, err
	}
	return c.backend.Read(ctx)
}

// change changes the subject of the request, if the client may carry out an action.
func (c *call) change(ctx context.Context, action *rights.Action, q wire.ChangeSchemas) (wire.SchemasChanged, error) {
	if err := c.check(action); err != nil {
		return wire.SchemasChanged{}, err
	}
	q.Subject = c.subject
	return c.backend.Change(ctx, &q)
}

// subjects returns the subjects with the prefix of the query that the client may see, soft-deleted ones too.
func (c *call) subjects(all *catalog.Catalog) []string {
	prefix := c.query.Get("subjectPrefix")
	for _, contexts := range []string{":*:", ":.:"} { // all, and the default one
		prefix = strings.TrimPrefix(prefix, contexts)
	}
	return slices.DeleteFunc(all.Subjects(true), func(s string) bool { return !strings.HasPrefix(s, prefix) || !c.client.SeesSubject(s) })
}

func (c *call) listSubjects(ctx context.Context) (any, error) {
	all, err := c.backend.Read(ctx)
	if err != nil {
		return nil, err
	}
	return page(c, slices.DeleteFunc(c.subjects(all), func(subject string) bool {
		live, _ := all.Version(subject, catalog.Latest, false)
		return !c.selects(live == nil)
	}), itself)
}

func (c *call) listVersions(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ReadSchemas)
	if err != nil {
		return nil, err
	}
	versions, err := all.Versions(c.subject, c.selects(true))
	if err != nil {
		return nil, err
	}
	return page(c, c.visible(versions), func(v *catalog.Version) (any, error) {
		if v.Deleted && c.flag("deletedAsNegative") {
			return -v.Number, nil
		}
		return v.Number, nil
	})
}

// byKnownVersion returns the call that shows something of a numbered version that never changes.
func byKnownVersion(show show) func(*call, context.Context) (any, error) {
	return func(c *call, ctx context.Context) (any, error) {
		return c.showKnown(ctx, show, func(all *catalog.Catalog) (*catalog.Version, error) {
			if err := c.checkVersion(all, c.subject, c.version); err != nil {
				return nil, err
			}
			return all.Version(c.subject, c.version, c.flag("deleted"))
		})
	}
}

// byCurrentVersion is like byKnownVersion, for answers that change.
func byCurrentVersion(show show) func(*call, context.Context) (any, error) {
	return func(c *call, ctx context.Context) (any, error) {
		all, err := c.read(ctx, rights.ReadSchemas)
		if err != nil {
			return nil, err
		}
		v, err := all.Version(c.subject, c.version, c.flag("deleted"))
		if err != nil {
			return nil, err
		}
		return show(c, all, v)
	}
}

// lookUp finds the version with a schema. Serializers also look up their references, for whose subjects they may have no permission.
func (c *call) lookUp(ctx context.Context) (any, error) {
	o, err := c.offer()
	if err != nil {
		return nil, err
	}
	return c.showKnown(ctx, (*call).showVersion, func(all *catalog.Catalog) (*catalog.Version, error) {
		if versions, _ := all.Versions(c.subject, true); !c.readsAny(all, versions...) {
			if err := c.check(rights.ReadSchemas); err != nil {
				return nil, err
			}
		}
		if err := c.checkReferences(all, o); err != nil {
			return nil, err
		}
		v, err := all.Find(c.examiner, catalog.Lookup{Subject: c.subject, Schema: o.SchemaText, Normalize: c.flag("normalize"), Deleted: c.flag("deleted")})
		if err != nil {
			return nil, cmp.Or(c.check(rights.ReadSchemas), err)
		}
		return v, c.checkVersion(all, v.Subject, v.Number)
	})
}

func (c *call) register(ctx context.Context) (any, error) {
	o, err := c.offer()
	if err == nil && len(o.References) > 0 {
		err = c.backend.ReadKnown(ctx, func(all *catalog.Catalog) error { return c.checkReferences(all, o) })
	}
	if err == nil && o.propagatesTags {
		err = c.refuseTags(ctx)
	}
	if err != nil {
		return nil, err
	}
	action := rights.RegisterSchema
	if o.id > 0 {
		action = rights.ImportSchemas
		c.client.Arguments += fmt.Sprintf(" id=%d", o.id)
	}
	done, err := c.change(ctx, action, wire.ChangeSchemas{
		Action: wire.SchemaRegister, Schema: o.SchemaText, ID: o.id, Version: o.version, Normalize: c.flag("normalize"),
	})
	if catalog.CodeOf(err) == catalog.Incompatible && c.flag("force") {
		return nil, catalog.Errorf(catalog.Incompatible, "%v; this registry does not support force=true: set the level NONE instead", err)
	}
	if err != nil {
		return nil, err
	}
	answer := schemaAnswer{ID: &done.ID}
	if c.allFields {
		answer.GUID, answer.Version = done.GUID, done.Versions[0]
	}
	return answer, nil
}

// refuseTags returns an error if the latest version may have tags, which Confluent's registry would copy into the new schema. Avro and JSON
// Schema have them in "confluent:tags", and Protobuf in options such as (confluent.field_meta).tags.
func (c *call) refuseTags(ctx context.Context) error {
	all, err := c.read(ctx, rights.RegisterSchema)
	if err != nil {
		return err
	}
	latest, _ := all.Version(c.subject, catalog.Latest, false)
	if latest != nil && strings.Contains(latest.Text, "confluent") && strings.Contains(latest.Text, "tags") {
		return catalog.Errorf(catalog.InvalidSchema,
			`this registry does not support the field "propagateSchemaTags": write the tags of version %d into the schema`, latest.Number)
	}
	return nil
}

func (c *call) checkCompatibility(ctx context.Context) (any, error) {
	all, err := c.read(ctx, rights.ReadSchemas)
	if err != nil {
		return nil, err
	}
	o, err := c.offer()
	if err == nil {
		err = c.checkReferences(all, o)
	}
	if err != nil {
		return nil, err
	}
	reasons, err := all.Check(c.examiner, c.subject, c.version, o.SchemaText)
	answer := map[string]any{"is_compatible": len(reasons) == 0}
	if c.flag("verbose") {
		answer["messages"] = append([]string{}, reasons...)
	}
	return answer, err
}

func (c *call) deleteSubject(ctx context.Context) (any, error) {
	done, err := c.change(ctx, rights.DeleteSchemas, wire.ChangeSchemas{Action: wire.SchemaDeleteSubject, Permanent: c.flag("permanent")})
	return done.Versions, err
}

func (c *call) deleteVersion(ctx context.Context) (any, error) {
	done, err := c.change(ctx, rights.DeleteSchemas, wire.ChangeSchemas{Action: wire.SchemaDeleteVersion, Version: c.version, Permanent: c.flag("permanent")})
	if err != nil {
		return nil, err
	}
	return done.Versions[0], nil
}
