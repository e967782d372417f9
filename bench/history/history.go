// Package history stores what clients wrote to a cluster and read from it, and finds violations of the cluster's
// guarantees, such as lost, duplicated or reordered records (finding.go).
//
//	clients --> History, Recorder --> history file --> Check --> Report: verdict, violations with witnesses
//
//	history.go    the records of the writers and their outcomes, in memory
//	silence.go    times without an acknowledged record
//	series.go     throughput and latency of each client in short intervals, and availability
//	value.go      the value of a record, which contains the number of its writer and a checksum
//	recorder.go   writes the history file; reader.go: what readers, members of groups and replicas add to it
//	event.go      the lines of the file; parse.go: their parser
//	check.go      reads a file line by line; check_*.go: the checks of each kind of topic, and of groups; replicas.go: the comparison of replicas
//	partition.go  the records of a partition by their offsets, in little memory
//	finding.go    the kinds of violations; witness.go: the events around a violation that explain it
//	run.go        what the file says about the faults and the load, for a report
//	verdict.go    valid, invalid, or unknown because too little happened
//	report.go     the verdict and the witnesses, as text and as JSON
//
// The checks take linear time, and about 40 bytes of memory for each record. The checks read only the history file, so a later check of the file
// gives the same result.
//
// A Writer numbers its records 0, 1, 2, ... A record has one of four outcomes. Acknowledged: it is in the log, at the offset of its
// acknowledgement. Refused: it is not in the log. Aborted: no reader of committed records gets it. Unknown: it is in the log at most once;
// this is also the outcome of a record without an answer. Use Refused only if the broker cannot have written the record. In case of
// doubt, use Unknown: then Check may miss a violation, but it reports no violation in a correct log.
//
// All times are since the start of the run, on one clock. The package reads no clock and no socket.
package history

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Place is a partition of a topic.
type Place struct {
	Topic     string
	Partition int32
}

func (p Place) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Partition) }

// Outcome is the result of sending a record.
type Outcome int8

// The outcomes.
const (
	Unknown Outcome = iota
	Acknowledged
	Refused
	Aborted
)

func (o Outcome) String() string {
	return [...]string{"unknown", "acknowledged", "refused", "aborted"}[o]
}

// Send is a record that a writer sent, with its outcome.
type Send struct {
	Sent    time.Duration // when the record was passed to the client
	Done    time.Duration // when the client reported the outcome
	Offset  int64         // if acknowledged
	Outcome Outcome
}

// Writer stores the records that a client sends to a partition, or with one key, together with their numbers and outcomes. The
// client may report outcomes on any goroutine.
type Writer struct {
	ID     uint32
	Client string // name of the client library
	Place  Place
	Key    string // key of all records; if it is set, the client chooses the partition, and Place.Partition is -1

	rec *Recorder

	mu     sync.Mutex
	sends  []Send
	acked  int64
	failed int64
	last   time.Duration // time of the last acknowledgement
	errs   map[string]int64
}

// Sending adds a record, and returns its number. Call it just before the record is passed to the client.
func (w *Writer) Sending(at time.Duration) (number int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sends = append(w.sends, Send{Sent: at})
	number = int64(len(w.sends) - 1)
	w.rec.send(at, record{writer: w.ID, number: uint32(number)})
	return number
}

// Acknowledge stores the offset at which a record was acknowledged.
func (w *Writer) Acknowledge(number, offset int64, at time.Duration) {
	w.AcknowledgeIn(-1, number, offset, at)
}

// AcknowledgeIn is Acknowledge for a Writer with a Key. It also stores the partition that the client has chosen.
func (w *Writer) AcknowledgeIn(partition int32, number, offset int64, at time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.sends[number]
	s.Done, s.Offset, s.Outcome = at, offset, Acknowledged
	w.acked++
	w.last = max(w.last, at)
	w.rec.acknowledge(at, record{writer: w.ID, number: uint32(number)}, partition, offset)
}

// Fail stores the error that the client reported for a record. The outcome is Refused, Aborted or Unknown.
func (w *Writer) Fail(number int64, outcome Outcome, err error, at time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.sends[number]
	s.Done, s.Outcome = at, outcome
	w.failed++
	if w.errs == nil {
		w.errs = make(map[string]int64)
	}
	w.errs[err.Error()]++
	w.rec.fails(at, record{writer: w.ID, number: uint32(number)}, outcome, err)
}

// Counts returns how many records were sent, acknowledged and reported as failed so far.
func (w *Writer) Counts() (sent, acknowledged, failed int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(len(w.sends)), w.acked, w.failed
}

// Errors returns the errors that the client reported, with their counts.
func (w *Writer) Errors() map[string]int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	errs := make(map[string]int64, len(w.errs))
	for text, n := range w.errs {
		errs[text] = n
	}
	return errs
}

// LastAcknowledged returns the time of the last acknowledgement, or 0 before the first.
func (w *Writer) LastAcknowledged() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// acknowledgedSince returns the times of all acknowledgements since the given time, and the time of the last acknowledgement
// before the given time. It assumes that records are acknowledged in the order in which they were sent.
func (w *Writer) acknowledgedSince(from time.Duration) []time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var times []time.Duration
	for i := len(w.sends) - 1; i >= 0; i-- {
		if s := &w.sends[i]; s.Outcome == Acknowledged {
			times = append(times, s.Done)
			if s.Done < from {
				break
			}
		}
	}
	return times
}

// Sends returns a copy of all records so far.
func (w *Writer) Sends() []Send {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.sends)
}

// History has the writers of a load. If it has a Recorder, the Recorder also writes all events of these writers to the history file.
type History struct {
	Writers  []*Writer
	Recorder *Recorder
}

// NewWriter adds a writer that sends its records to one partition.
func (h *History) NewWriter(client string, place Place) *Writer {
	return h.newWriter(client, place, "")
}

// NewKeyWriter adds a writer of records with one key. The client chooses the partition.
func (h *History) NewKeyWriter(client, topic, key string) *Writer {
	return h.newWriter(client, Place{topic, -1}, key)
}

func (h *History) newWriter(client string, place Place, key string) *Writer {
	w := &Writer{ID: uint32(len(h.Writers)), Client: client, Place: place, Key: key, rec: h.Recorder}
	if w.rec != nil {
		w.ID = w.rec.newWriter(client, place, key)
	}
	h.Writers = append(h.Writers, w)
	return w
}

// Clients returns the names of all client libraries, in the order of their first writers.
func (h *History) Clients() (names []string) {
	for _, w := range h.Writers {
		if !slices.Contains(names, w.Client) {
			names = append(names, w.Client)
		}
	}
	return names
}

// Counts returns how many records all writers together have sent, and how many were acknowledged and reported as failed.
func (h *History) Counts() (sent, acknowledged, failed int64) {
	for _, w := range h.Writers {
		s, a, f := w.Counts()
		sent, acknowledged, failed = sent+s, acknowledged+a, failed+f
	}
	return sent, acknowledged, failed
}
