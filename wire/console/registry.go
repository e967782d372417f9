package console

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/schema"
)

func (c *Console) hasSchemas() bool { return c.config.Schemas != nil && c.config.Schemas.Enabled() }

// schemasFor returns the built-in registry as the visitor may see it.
func (c *Console) schemasFor(r *http.Request) *schema.Registry {
	return schema.BuiltIn(schemasTransport{c.config.Schemas, func() rights.Client { return c.client(r, rights.ReadSchemas) }})
}

// newAllSchemas returns the built-in registry without permissions, so that all visitors share its cache of compiled schemas.
// A schemaGuard decides which of them a visitor may use.
func (c *Console) newAllSchemas() *schema.Registry {
	return schema.BuiltIn(schemasTransport{c.config.Schemas, func() rights.Client {
		return rights.Client{View: unguardedView{c.source.View()}, Caller: &wire.Caller{Principal: wire.Anonymous, Listener: Listener}}
	}})
}

type unguardedView struct{ wire.View }

// Access implements wire.View.
func (unguardedView) Access() wire.Access { return nil }

// schemasTransport passes requests without a body to the built-in registry.
type schemasTransport struct {
	schemas Schemas
	client  func() rights.Client
}

// RoundTrip implements http.RoundTripper.
func (t schemasTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := t.schemas.Call(r.Context(), t.client(), &wire.RegistryRequest{Method: r.Method, Target: r.URL.RequestURI()})
	return &http.Response{StatusCode: int(answer.Status), Body: io.NopCloser(bytes.NewReader(answer.Body))}, nil
}

// schemaGuard checks the permissions for schemas during one request. Without it, a visitor could learn the fields of any
// schema by producing a record with its id.
type schemaGuard struct {
	registry *schema.Registry // with the permissions of the visitor
	verdicts map[schemaName]error
}

type schemaName struct {
	number int32
	guid   string
}

// check returns an error unless the visitor may read a schema. It also returns its work, in the unit of requestWork.
func (g *schemaGuard) check(ctx context.Context, id *schema.ID) (work int, _ error) {
	name := schemaName{id.Number, id.GUID}
	if err, known := g.verdicts[name]; known {
		return 0, err
	}
	path := fmt.Sprint("/schemas/ids/", id.Number)
	if id.Number == 0 && id.GUID != "" {
		path = "/schemas/guids/" + id.GUID
	}
	var answer []byte
	g.verdicts[name] = g.registry.Call(ctx, http.MethodGet, path, nil, &answer)
	return len(answer), g.verdicts[name]
}
