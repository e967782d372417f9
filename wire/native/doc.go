// Package native is the listener for Troupe's own clients. It reads their requests, passes them to a Backend, and sends back the answers.
// wire/PROTOCOL.md describes the protocol for authors of clients.
//
//	socket --> reader ---------------------------> Backend        reader: one goroutine, which decodes
//	             |  no records yet                   |            requests, validates batches, calls the Backend
//	             '--> waiting fetch (own goroutine)  |
//	                        |                        | ProduceDone, on the goroutine of the replica
//	                        v                        v
//	socket <-- writer <------------ outbox <---------'            writer: one goroutine, which takes all answers
//	                                                              that are ready, and writes short ones together
//
// Answers are sent in the order in which they are ready. The correlation id of an answer names its request. The reader
// passes each batch to the Backend before it reads the next one. So the batches of a partition reach its replica in the
// order in which the client has sent them.
//
// The listener limits the length of a frame, the requests and bytes in flight, the fetches that wait for records, and the
// requests that wait for the controller, a replica or a coordinator. The listener does not allocate memory for the whole length
// of a frame at once, because this length may be wrong. The buffer of the frame grows as bytes arrive. An invalid request gets an
// answer with a Kafka error code and a message. If the head of a frame is malformed, the listener closes the connection, since
// the correlation id for an answer is unknown.
//
// One table in requests.go has a row for each kind of request: its kind, name, permissions and handler. The listener
// checks the permissions of a client before it looks up any name in the request.
//
// Requests have the kinds 2 to 63 and 128 to 254. The kinds 64 to 127 are for messages between brokers, and the listener
// refuses them like all other kinds without a row. A new feature gets a native request only if the command line or the
// Go client needs it. The comment on the table says how to add one.
//
// Start reading in server.go, then conn.go and requests.go. calls.go runs the requests that wait, backend.go has the
// interfaces to the broker, and errors.go converts the broker's errors for clients.
package native
