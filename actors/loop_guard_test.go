package actors

import (
	"fmt"
	"reflect"
	"time"
)

// loopGuard notices when brokers answer each other's messages in a busy loop. Virtual time advances only while all goroutines wait.
// So without the guard, such a loop would never end, and the test would hang until its time limit.
type loopGuard struct {
	instant time.Time            // virtual time of the last message
	sent    map[reflect.Type]int // number of messages at that time, by type
	err     error                // description of the first loop; nil if there was none
}

// maxMessagesPerInstant is the number of messages of one type that counts as a loop, if no time passes between them.
const maxMessagesPerInstant = 20_000

// admit counts a message. It returns false if the network must drop the message to end a loop.
func (g *loopGuard) admit(message any) bool {
	if now := time.Now(); !now.Equal(g.instant) {
		g.instant, g.sent = now, make(map[reflect.Type]int)
	}
	kind := reflect.TypeOf(message)
	if g.sent[kind]++; g.sent[kind] <= maxMessagesPerInstant {
		return true
	}
	if g.err == nil {
		g.err = fmt.Errorf("brokers sent these messages at %s, while no time passed: %v; want no busy loop", g.instant.Format("04:05.000"), g.sent)
	}
	return false
}
