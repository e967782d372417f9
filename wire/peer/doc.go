// Package peer links the brokers of a cluster, so that an actor of one broker can send messages to an actor of another.
//
// Two brokers have two TCP connections, the links. The bulk link carries messages that may be large. The control link carries
// messages that must not wait behind large ones. Both links begin and end together, as a pair:
//
//	broker 1, which dials                                         broker 2
//	Links.keep --> preface, greeting (control), greeting (bulk) --> Serve
//	               <------------------------- welcome on both ----- (or a refusal)
//	               confirm on both ------------------------------>
//	LinkUp                                                        LinkUp
//	Send --> queue --> writer ====== frames, pings ======> reader --> Deliver
//
// Invariants:
//
//   - Two brokers have at most one pair. If both dial at the same time, the broker with the lower id decides which pair is used:
//     it accepts one pair, and refuses the other one (broker.go).
//   - A pair begins after the previous one has ended completely. The methods of Handler are called in the order LinkUp,
//     Deliver, LinkDown, and then LinkUp for the next pair. Queued messages are lost with their pair.
//   - A link delivers its messages in order, and each at most once. Messages of unknown kinds are skipped. Any other message that
//     cannot be delivered ends the link.
//   - While one process is linked as a broker, other processes with the same broker id are refused. A process that another one has
//     replaced is refused, too. These two rules do not apply to the process that the cluster has registered.
//   - Send never blocks: it returns ErrFull if the queue of the link is full. The goroutine that reads a link waits for nothing
//     except bytes from the other broker.
//   - On a quiet link, Send itself writes the bytes that the socket takes at once (direct.go). It does so only while the writer has no
//     bytes to write, and queues the rest before any other frame.
//   - Sizes from the network are checked before memory is allocated. A panic while a message is handled ends the link, and not
//     the process.
//
// Start reading in handler.go, which has the methods that the links call, and in links.go, which has the methods of the links.
// broker.go decides which process may be linked. dial.go and accept.go are the two sides of the handshake, pair.go runs a pair,
// link.go its two connections, and queue.go has the messages that wait to be sent. wire/PROTOCOL.md describes the bytes.
//
// Package actors decides which message uses which link, how actors are addressed, and what a lost link means for replication.
package peer
