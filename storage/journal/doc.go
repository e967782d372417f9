// Package journal has the files of a journal that the logs of a directory share. The journal holds a second copy of recent small
// appends, so that one write and one sync make the appends of many logs durable. It is read only after a crash.
//
//	journal              | header | frame | frame | free ........ | frame | frame | spare |
//	                                              ^ head          ^ tail
//	journal-checkpoint   which ring is in use, its tail and head, and marks: "ignore the entries of this log up to here"
//
// A frame is one write, and has entries. An entry has bytes for one position of one segment. The entries from the tail on are live,
// unless a mark covers them.
//
// Invariants:
//   - A checkpoint names a ring before its first frame is written.
//   - A frame is written only after the frame before it is synced. So only the last frame can be torn.
//   - A block is written again only after a durable checkpoint has moved the tail beyond it.
//   - Each frame has the serial number of a durable checkpoint, and each checkpoint the end of a durable frame. So each file reveals
//     an older copy of the other one. A third file reveals older copies of both (witness.go).
//
// This package knows nothing of logs: package storage decides what gets an entry, and when the tail moves. Begin with frame.go,
// then read buffer.go, ring.go, checkpoint.go and read.go. FORMAT.md of package storage describes every byte.
package journal
