package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema/definition"
)

// schemaAnswer is a schema or a version. Old Java clients fail on fields that they do not know, so each call sets only its own.
type schemaAnswer struct {
	Subject    string                 `json:"subject,omitempty"`
	Version    int32                  `json:"version,omitempty"`
	ID         *int32                 `json:"id,omitempty"` // old registries have given the id 0
	GUID       string                 `json:"guid,omitempty"`
	Format     string                 `json:"schemaType,omitempty"`
	References []wire.SchemaReference `json:"references,omitempty"`
	Metadata   json.RawMessage        `json:"metadata,omitempty"`
	RuleSet    json.RawMessage        `json:"ruleSet,omitempty"`
	Text       string                 `json:"schema,omitempty"`
	Deleted    bool                   `json:"deleted,omitempty"`
	MaxID      *int32                 `json:"maxId,omitempty"`
}

// show returns the answer about a version that the client may read.
type show func(*call, *catalog.Catalog, *catalog.Version) (any, error)

func (c *call) showSchema(all *catalog.Catalog, v *catalog.Version) (any, error) {
	a, err := c.describe(all, v.Schema)
	if c.flag("fetchMaxId") {
		a.MaxID = new(all.HighestID())
	}
	return a, err
}

func (c *call) showVersion(all *catalog.Catalog, v *catalog.Version) (any, error) {
	a, err := c.describe(all, v.Schema)
	a.Subject, a.Version, a.ID, a.Deleted = v.Subject, v.Number, &v.ID, v.Deleted && c.allFields
	return a, err
}

func (c *call) showText(all *catalog.Catalog, v *catalog.Version) (any, error) {
	a, err := c.describe(all, v.Schema)
	return verbatim(a.Text), err
}

func (c *call) showReferrers(all *catalog.Catalog, v *catalog.Version) (any, error) {
	return page(c, idsOf(c.visible(all.Referrers(v, true))), itself)
}

func (c *call) describe(all *catalog.Catalog, s *catalog.Schema) (a schemaAnswer, err error) {
	a = schemaAnswer{References: s.References, Metadata: s.Metadata, RuleSet: s.RuleSet, Text: s.Text}
	if c.allFields || c.guid != nil {
		a.GUID = s.GUID.String()
	}
	if c.allFields || s.Format != definition.Avro {
		a.Format = s.Format
	}
	// Each type of schema has its own formats, and ignores the others. As in Confluent's registry, the references stay in the answer.
	switch format := c.query.Get("format"); {
	case format == "serialized" && s.Format == definition.Protobuf:
		err = c.examiner.Inspect(all, s, func(d *definition.Definition) { a.Text = d.Serialized() })
	case format == "resolved" && s.Format == definition.Avro && len(s.References) > 0:
		err = c.examiner.Inspect(all, s, func(d *definition.Definition) { a.Text = d.Resolved() })
	}
	return a, err
}

func idsOf(versions []*catalog.Version) (ids []int32) {
	for _, v := range versions {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// page returns the answer for the part of a list that the parameters offset and limit select. It refuses a part that is too long,
// because a client would take a shortened list for the whole.
func page[T any](c *call, list []T, answer func(T) (any, error)) (any, error) {
	offset, badOffset := c.number("offset")
	limit, badLimit := c.number("limit")
	if err := cmp.Or(badOffset, badLimit); err != nil {
		return nil, err
	}
	list = list[min(max(offset, 0), len(list)):]
	if limit > 0 {
		list = list[:min(limit, len(list))]
	}
	body := verbatim("[")
	for i, element := range list {
		a, err := answer(element)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			body = append(body, ',')
		}
		if body = append(body, encode(a)...); len(body) > maxListBytes {
			return nil, catalog.Errorf(catalog.TooLarge, "the list has more than %d bytes: ask for parts with offset and limit, such as limit=%d",
				maxListBytes, i)
		}
	}
	return append(body, ']'), nil
}

func itself[T any](element T) (any, error) { return element, nil }

// showKnown returns the answer about the version that find returns. For a version that this broker knows, it needs no leader.
func (c *call) showKnown(ctx context.Context, show show, find func(*catalog.Catalog) (*catalog.Version, error)) (answer any, _ error) {
	err := c.backend.ReadKnown(ctx, func(all *catalog.Catalog) error {
		v, err := find(all)
		if err == nil {
			answer, err = show(c, all, v)
		}
		return err
	})
	return answer, err
}
