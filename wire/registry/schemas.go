package registry

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/cluster/catalog"
)

// bySchema returns the call that shows the schema with the id or GUID of the request.
func bySchema(show show) func(*call, context.Context) (any, error) {
	return func(c *call, ctx context.Context) (any, error) {
		return c.showKnown(ctx, show, func(all *catalog.Catalog) (*catalog.Version, error) {
			uses, err := c.uses(all)
			if err != nil {
				return nil, err
			}
			// Another registry may have stored the id in several spellings. Then a subject gets its own.
			own := slices.IndexFunc(uses, func(v *catalog.Version) bool { return v.Subject == c.query.Get("subject") })
			return uses[max(own, 0)], nil
		})
	}
}

// uses returns all versions with the id or GUID of the request, if the client may read one of them.
func (c *call) uses(all *catalog.Catalog) (uses []*catalog.Version, err error) {
	if c.guid != nil {
		uses, err = all.ByGUID(*c.guid)
	} else {
		uses, err = all.ByID(c.examiner, c.id, c.query.Get("subject"))
	}
	if err != nil {
		return nil, err
	}
	return uses, c.checkSchema(all, uses)
}

func (c *call) currentUses(ctx context.Context) ([]*catalog.Version, error) {
	all, err := c.backend.Read(ctx)
	if err != nil {
		return nil, err
	}
	return c.uses(all)
}

func (c *call) subjectsOfID(ctx context.Context) (any, error) {
	uses, err := c.currentUses(ctx)
	if err != nil {
		return nil, err
	}
	uses = slices.CompactFunc(c.visible(uses), func(a, b *catalog.Version) bool { return a.Subject == b.Subject })
	return page(c, uses, func(v *catalog.Version) (any, error) { return v.Subject, nil })
}

func (c *call) versionsOfID(ctx context.Context) (any, error) {
	uses, err := c.currentUses(ctx)
	if err != nil {
		return nil, err
	}
	return page(c, c.visible(uses), func(v *catalog.Version) (any, error) { return schemaAnswer{Subject: v.Subject, Version: v.Number}, nil })
}

func (c *call) idsOfGUID(ctx context.Context) (any, error) {
	uses, err := c.currentUses(ctx)
	if err != nil {
		return nil, err
	}
	return page(c, idsOf(uses), func(id int32) (any, error) { return map[string]any{"context": defaultContext, "id": id}, nil })
}

func (c *call) listSchemas(ctx context.Context) (any, error) {
	all, err := c.backend.Read(ctx)
	if err != nil {
		return nil, err
	}
	var list []*catalog.Version
	for _, subject := range c.subjects(all) {
		versions, _ := all.Versions(subject, true) // none if the subject has just been deleted
		if versions = c.visible(versions); len(versions) > 0 && c.flag("latestOnly") {
			versions = versions[len(versions)-1:]
		}
		list = append(list, versions...)
	}
	return page(c, list, func(v *catalog.Version) (any, error) { return c.showVersion(all, v) })
}
