package client

import (
	"context"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// NewMirror describes a mirror to create.
type NewMirror = wire.CreateMirror

// MirrorPlan says what a mirror copies, and what it cannot copy.
type MirrorPlan = wire.MirrorPlan

// MirrorQuery selects the mirrors to describe. The zero value selects all, and does not contact their sources.
type MirrorQuery = wire.DescribeMirrors

// MirrorStatus is the state of a mirror and of its topics.
type MirrorStatus = wire.MirrorStatus

// MirrorChange is an action on a mirror, such as wire.MirrorPromote.
type MirrorChange = wire.ChangeMirror

var errNoMirrors = wire.Errorf(wire.UnsupportedVersion, "a broker has an older version of Troupe, which has no mirrors: upgrade all brokers")

// CreateMirror makes the cluster follow another one, and returns once the mirrored topics exist. The request contains the
// login for the source, so the client should use TLS. Like all methods for mirrors, CreateMirror returns an error that wraps
// ErrUnsupportedVersion if a broker is too old.
func (cl *Client) CreateMirror(ctx context.Context, m NewMirror) (MirrorPlan, error) {
	var plan MirrorPlan
	if _, err := cl.askAboutMirrors(ctx, wire.KindCreateMirror, &m, &plan); err != nil {
		return MirrorPlan{}, fmt.Errorf("create mirror %s: %w", m.Name, err)
	}
	return plan, nil
}

// DescribeMirrors returns mirrors, sorted by name. For an unknown name, the error wraps wire.ResourceNotFound.
func (cl *Client) DescribeMirrors(ctx context.Context, q MirrorQuery) ([]MirrorStatus, error) {
	var list wire.MirrorList
	if _, err := cl.askAboutMirrors(ctx, wire.KindDescribeMirrors, &q, &list); err != nil {
		return nil, fmt.Errorf("describe mirrors: %w", err)
	}
	return list.Mirrors, nil
}

// ChangeMirror carries out an action. wire.MirrorPromote only begins a promotion: DescribeMirrors then shows what the
// promotion waits for, and when the topics are promoted.
func (cl *Client) ChangeMirror(ctx context.Context, change MirrorChange) error {
	repeated, err := cl.askAboutMirrors(ctx, wire.KindChangeMirror, &change, new(wire.Empty))
	deletedEarlier := repeated && change.Action == wire.MirrorDelete && wire.Code(err) == wire.ResourceNotFound
	if err != nil && !deletedEarlier {
		return fmt.Errorf("change mirror %s: %w", change.Name, err)
	}
	return nil
}

// askAboutMirrors sends a request with askOneAtATime, since each copy of the request would ask the source or all brokers.
func (cl *Client) askAboutMirrors(ctx context.Context, kind wire.Kind, req, reply wire.Message) (repeated bool, err error) {
	return cl.askOneAtATime(ctx, func(limited context.Context, addr string) error {
		_, err := cl.askAddrs(answerContext(ctx, limited, kind), []string{addr}, kind, req, reply)
		if wire.Code(err) == wire.InvalidRequest { // a wrong argument, or an unknown kind
			_, probe := cl.askAddrs(limited, []string{addr}, wire.KindDescribeMirrors, &MirrorQuery{}, new(wire.MirrorList))
			if wire.Code(probe) == wire.InvalidRequest {
				return errNoMirrors
			}
		}
		return err
	})
}
