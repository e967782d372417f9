package history

import (
	"strconv"
	"time"
)

// Format and Version are in the first line of every history file. Increase Version if an older program could judge
// new files wrongly.
const (
	Format  = "troupe chaos history"
	Version = 2
)

// Header is the first line of a history file.
type Header struct {
	Format    string   `json:"format"`
	Version   int      `json:"version"`
	Seed      uint64   `json:"seed"`
	Duration  seconds  `json:"duration"` // planned time under load, in seconds
	Workloads []string `json:"workloads,omitempty"`

	// Version 1 does not have these fields, and a test need not set them.
	Topic   string            `json:"topic,omitempty"`   // topic of the load
	Clients map[string]string `json:"clients,omitempty"` // client libraries of the load, with their settings
	Command string            `json:"command,omitempty"` // command line that repeats the run
	Program string            `json:"program,omitempty"` // version of troupe
	BeganAt time.Time         `json:"began_at,omitzero"` // time 0 of the run
}

// NewHeader returns the header of a run.
func NewHeader(seed uint64, duration time.Duration, workloads ...string) Header {
	return Header{Format: Format, Version: Version, Seed: seed, Duration: seconds(duration), Workloads: workloads}
}

// Content is what a topic holds. It determines the checks.
type Content string

// Contents of topics.
const (
	Log       Content = "log"       // all records, at successive offsets
	Latest    Content = "latest"    // the topic is compacted: at least the last record of each key remains
	Orders    Content = "orders"    // orders that a program turns into transfers, one for each order
	Transfers Content = "transfers" // a debit and a credit for each order, written in transactions
)

// event is a line of a history file after the header. Each kind of event uses some of the fields. In the file, event.At is called
// t. The other fields have the same names as here, but in lower case.
type event struct {
	At        seconds // time since the start of the run
	Event     string
	ID        uint32 // number of a writer or reader; writers and readers each have their own numbers, from 0
	Client    string
	Topic     string
	Partition int32
	Content   Content
	Key       string
	Group     string
	Final     bool
	From      int64
	Record    record
	Records   []record // records at successive offsets
	Offset    int64
	Outcome   string
	Error     string
	Reader    uint32
	Broker    int32
	Batches   string
	Text      string
	Workload  string
	Count     int64
	Fault     string
	Effective bool
	Aim       string
	Ended     seconds
	Healed    seconds
	Seen      bool
	Effect    string // kinds of effects that a fault had, separated by commas, such as isr,gap
	Took      seconds
	Committed int64
	Aborted   int64
	Abandoned int64
}

// seconds is a duration. In JSON, it is a number of seconds with six decimals.
type seconds time.Duration

// MarshalJSON implements json.Marshaler.
func (s seconds) MarshalJSON() ([]byte, error) { return s.append(nil), nil }

func (s seconds) append(b []byte) []byte {
	return strconv.AppendFloat(b, time.Duration(s).Seconds(), 'f', 6, 64)
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *seconds) UnmarshalJSON(b []byte) (err error) {
	*s, err = parseSeconds(b)
	return err
}

// side says whether a record is a debit, a credit or neither. The debit and the credit for an order both have the
// writer and the number of this order.
type side uint8

const (
	neither side = iota
	debit
	credit
)

func (s side) String() string { return [...]string{"record", "debit", "credit"}[s] }

// record identifies a record. A history file has it as "3:17": record 17 of writer 3. If this record is an
// order, its debit and its credit are "-3:17" and "+3:17".
type record struct {
	writer uint32
	number uint32
	side   side
}

// maxWriters limits the number of a writer to 30 bits. So this number and the two bits of record.side fit into 32 bits.
const maxWriters = 1<<30 - 1

// foreign represents a record that none of the writers has sent.
var foreign = record{writer: maxWriters - 1}

// name describes a record in the text of a violation.
func (r record) name() string {
	if r == foreign {
		return "unknown bytes"
	}
	return "record " + r.String()
}

func (r record) String() string { return string(r.append(nil)) }

func (r record) append(b []byte) []byte {
	switch r.side {
	case debit:
		b = append(b, '-')
	case credit:
		b = append(b, '+')
	case neither:
	}
	b = strconv.AppendUint(b, uint64(r.writer), 10)
	b = append(b, ':')
	return strconv.AppendUint(b, uint64(r.number), 10)
}

// order returns the record in the topic of orders to which a debit or credit belongs.
func (r record) order() record { return record{writer: r.writer, number: r.number} }

// The map outcomes has the name that each Outcome has in a history file.
var outcomes = map[string]Outcome{"unknown": Unknown, "refused": Refused, "aborted": Aborted}
