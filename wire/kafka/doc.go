// Package kafka is the listener for Kafka clients. It decodes their requests, passes them to a Backend, and encodes the answers.
//
//	socket -> frames.go    splits the stream into frames, one for each request
//	       -> request.go   parses the header; versions.go has the supported APIs and versions
//	       -> produce.go   Produce: validates the batches, and passes them to the Backend
//	       |  fetch.go     Fetch: waits for records if there are none; fetch_session.go has the partitions of
//	       |               a fetch session, and fetch_answer.go sends records from their files
//	       |  <api>.go     one file for each other API, such as list_offsets.go; package kmsg of franz-go
//	       |               decodes these requests and encodes their answers
//	       -> conn.go      writes answers, and closes idle connections; produce_queue.go keeps answers to Produce in order,
//	                       and produce_burst.go lets them share a write
//
// One goroutine, the reader, reads a connection and serves its requests in order. After it has passed a Produce request to the Backend,
// it reads the next request without waiting for an fsync or for followers. So several Produce requests of one connection can share an fsync. Before
// the reader serves a request of another API, it waits until all earlier Produce requests are answered. So a ListOffsets sees the
// records that the client has produced before, as in Kafka. JoinGroup and SyncGroup block their connection until the rebalance ends, so
// clients use a separate connection for them.
//
// The reader also writes the answers. But Backend.Produce may return before the Produce request is complete. In that case a second
// goroutine, the writer, writes the answer later.
//
// Invariants:
//   - A request is authorised before the code of its API looks up any name. conn.client() returns the rights.Client that checks
//     the permissions of the request. versions.go has the permissions of each API, as an Action of package rights.
//   - Answers have the order of their requests. A Produce with acks=0 has no answer.
//   - A client cannot make the broker allocate much memory with a false length or count. In frames.go, the buffer of a frame
//     grows as its bytes arrive. shape.go checks the counts in a request before kmsg decodes it.
//   - Large requests and answers first claim their memory from wire.Memory, which all listeners share. While other clients wait for
//     memory, the listener disconnects clients that hold memory and make no progress.
//   - Actors call ProduceDone when they have completed a Produce. ProduceDone never writes to the socket, and holds a lock only briefly.
//   - The listener counts the bytes of a Produce request towards queued.max.request.bytes until the Backend has completed the request.
//     It counts them towards Config.MaxConnectionBytes, the limit of each connection, until the request is answered.
//     Recompressed copies of its batches count as well.
//
// Start reading in conn.go. groups.go sends requests to the coordinators of groups, and transactions.go to those of transactions.
// authentication.go makes clients authenticate with SASL, if the listener has SASL. The caller of ServeConn is responsible for
// TLS.
package kafka
