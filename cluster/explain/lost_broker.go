package explain

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// LostBroker returns what an operator can do about a broker that is lost permanently, as the end of a sentence, and the
// command for it. The parameter "refusal" is the error that the removal of the broker would get, or nil. The advice names no
// topic, because the user may lack the permission to see it.
func LostBroker(id wire.BrokerID, hasController bool, refusal error) (advice, command string) {
	replace := fmt.Sprintf("troupe broker --join ADDRESS --node-id %d", id)
	switch code := wire.Code(refusal); {
	case !hasController:
		return "first get a controller back: start most voters, or recover the cluster without them", "troupe cluster recover --help"
	case refusal == nil:
		return "move its partitions to other brokers", fmt.Sprintf("troupe cluster remove-broker %d", id)
	case code == wire.InvalidReplicationFactor || code == wire.InvalidReplicaAssignment:
		return "start an empty broker in its place, because too few other brokers can take its replicas", replace
	}
	return "start an empty broker in its place", replace
}
