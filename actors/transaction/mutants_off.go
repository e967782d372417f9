//go:build !mutants

package transaction

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
)

// In a build with the tag mutants, these functions cause deliberate bugs, to test that troupe chaos finds them. Here they
// do nothing.

func (s *shard) sendEarly(actor.Context) {}

func (t *Transactions) sendLate(wire.BrokerID, *wire.WriteMarkers) {}

func allWritten(*wire.WriteMarkers) *wire.WrittenMarkers { return nil }
