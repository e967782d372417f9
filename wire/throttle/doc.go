// Package throttle slows down clients that use more than their quotas allow. The goroutine that reads the requests of a
// connection also counts what the client uses, and pauses if that is too much. No actor takes part.
//
//	request ──> Client.Use ──> Counter ──> pause ──> answer at once, with the pause as throttle_time_ms (KIP-219)
//	                              ^                     │
//	other connections that ───────┘                     └─> Client.Rest: the connection reads no further request meanwhile
//	share the limit
//
// Usage has the counters of a broker, for all of its listeners. wire.Quotas has the limits. Start reading in counter.go.
package throttle
