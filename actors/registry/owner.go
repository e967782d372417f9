package registry

import (
	"cmp"
	"context"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// electionProtocol is the protocol of the group in which foreign registries elect their leader.
const electionProtocol = "sr"

// Status describes the registry.
func (r *Registry) Status(ctx context.Context) (catalog.Status, error) {
	c, err := r.Read(ctx)
	if err != nil {
		return catalog.Status{}, err
	}
	problems, err := c.Problems(r.Examiner(ctx))
	if err != nil {
		return catalog.Status{}, err
	}
	state := r.Sys.Image.Load().Registry()
	status := catalog.Status{Owned: state.Owned, ReadOnly: wire.Sentence(state.ReadOnly), Problems: problems}
	status.Subjects, status.Schemas = c.Size()
	return status, nil
}

// TakeOver makes the built-in registry the only writer of _schemas. Without force, it refuses a log with problems.
func (r *Registry) TakeOver(ctx context.Context, force bool) error {
	switch status, err := r.Status(ctx); {
	case err != nil || status.Owned:
		return err
	case len(status.Problems) > 0 && !force:
		return catalog.Errorf(catalog.NotPermitted, "the built-in registry does not support all of %s: %s; --force takes the topic over anyway",
			wire.SchemasTopic, strings.Join(status.Problems, "; "))
	}
	list := r.ListGroups(ctx, new(wire.ListGroups))
	if list.Err != nil {
		return catalog.Errorf(catalog.StoreError, "cannot find out whether another registry runs: %v", list.Err)
	}
	for _, g := range list.Groups {
		if g.ProtocolType == electionProtocol && g.State != wire.GroupEmpty && g.State != wire.GroupDead {
			return catalog.Errorf(catalog.NotPermitted, "another registry runs, since its group %.300q has members: stop it first", g.Group)
		}
	}
	return r.command(ctx, metadata.OwnSchemas{Own: true})
}

// Release makes _schemas an ordinary topic, to which a foreign registry can write.
func (r *Registry) Release(ctx context.Context) error { return r.command(ctx, metadata.OwnSchemas{}) }

func (r *Registry) command(ctx context.Context, c metadata.Command) error {
	err := r.Controller.AskForError(ctx, c)
	if code := wire.Code(err); err == nil || code.Retriable() || code == wire.UnknownServerError {
		return unavailable(err)
	}
	return refusal(catalog.NotPermitted, err)
}

// refusal gives an error of the metadata a code of the registry.
func refusal(code catalog.Code, err error) error {
	return &catalog.Error{Code: code, Message: cmp.Or(wire.Sentence(err), err.Error())}
}
