package native

import (
	"context"
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// RequestKinds returns the kinds in the table that a client can send after its greeting.
func RequestKinds() (kinds []wire.Kind) {
	for _, r := range requests {
		if r.kind != wire.KindFailed && r.kind != wire.KindGreeting {
			kinds = append(kinds, r.kind)
		}
	}
	return kinds
}

// AddEcho gives a Server without connections one more row in its table. The new request returns its own body.
func (s *Server) AddEcho(kind wire.Kind, name string, action *rights.Action) {
	echo := func(_ *call, _ context.Context, req *wire.KillActor) wire.Message { return req }
	s.routes = newRoutes(append(slices.Clone(requests), request{kind, name, action, asCall(echo)}), s.metrics.Requests)
}
