package metadata

import (
	"encoding/binary"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Command is a request to change the metadata. Decide returns the records to write, and the reply to send once they
// are committed. Decide changes nothing itself. Before the controller decides the next command, it applies the
// records to its speculative image. That image also has the uncommitted entries of the log.
type Command interface {
	Decide(img *Image, env Env) Decision
}

// Env holds the inputs of a decision besides the image.
type Env struct {
	Now        time.Time
	Self       wire.BrokerID // the controller
	NewTopicID func() wire.TopicID
	// Silent reports whether an unfenced broker is possibly dead. The controller does not elect such a broker. If Silent is nil, no
	// broker is silent.
	Silent func(wire.BrokerID) bool
	// JustStarted reports whether a broker has started a short time ago, so that its disk may have been replaced by an older
	// copy. If JustStarted is nil, no broker has.
	JustStarted func(wire.BrokerID) bool
	Voters      []uint64 // raft ids of the voters of the metadata log
	// Static is the configuration that the controller was started with. It has the defaults of new topics.
	// Commands must not change it.
	Static map[string]string
}

// random returns a random number other than 0.
func (env Env) random() uint64 {
	id := env.NewTopicID()
	return max(binary.BigEndian.Uint64(id[:])^binary.BigEndian.Uint64(id[8:]), 1)
}

// sentBy returns the Env for a command that a broker has just sent. The command shows that this broker is not silent.
func (env Env) sentBy(id wire.BrokerID) Env {
	if silent := env.Silent; silent != nil {
		env.Silent = func(other wire.BrokerID) bool { return other != id && silent(other) }
	}
	return env
}

// Decision is the result of a command. The controller sends the Reply once the Records are committed. Without Records, it
// sends the Reply once all earlier entries are committed, because the Reply may depend on them.
type Decision struct {
	Records []Record // one entry of the log
	// The comment on each command names the type of its Reply. If this type is error, nil means success.
	Reply any
}

// refused returns a decision that changes nothing, with err as the reply.
func refused(err error) Decision { return Decision{Reply: err} }

func brokerUnknown(id wire.BrokerID) error {
	return wire.Errorf(wire.BrokerIDNotRegistered, "broker %d is not registered", id)
}

func parseBrokerID(name string) (wire.BrokerID, bool) {
	id, err := strconv.ParseInt(name, 10, 32)
	return wire.BrokerID(id), err == nil && id >= 0 && strconv.FormatInt(id, 10) == name
}
