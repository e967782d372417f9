package history

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"os"
	"strings"
	"time"
)

// Report is the result of a check.
type Report struct {
	Header   Header
	Ended    time.Duration // when the run ended; 0 if the history is incomplete
	Verdict  Verdict
	Reason   string // reason for an unknown verdict
	Found    Findings
	Evidence Evidence
}

// maxLineBytes limits the length of a line in a history file. Recorders write lines of a few kilobytes.
const maxLineBytes = 64 << 10

// CheckFile checks a history file. If the name ends in .gz, CheckFile decompresses the file.
func CheckFile(name string) (*Report, error) { return newChecker().checkFile(name) }

func (c *checker) checkFile(name string) (*Report, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	var in io.Reader = f
	if strings.HasSuffix(name, ".gz") {
		if in, err = gzip.NewReader(bufio.NewReader(f)); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	if err := c.readLines(in); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return c.report(), nil
}

// Check reads a history and judges the run. The history may end early, even within a line, for example because the run
// was killed. Check returns an error for a complete line that no Recorder would write.
func Check(in io.Reader) (*Report, error) {
	c := newChecker()
	if err := c.readLines(in); err != nil {
		return nil, err
	}
	return c.report(), nil
}

func (c *checker) readLines(in io.Reader) error {
	lines := bufio.NewReaderSize(in, maxLineBytes)
	var e event
	for number := 1; ; number++ {
		line, err := lines.ReadSlice('\n')
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			return fmt.Errorf("line %d is longer than %d bytes", number, maxLineBytes)
		case err != nil && number == 1:
			return errNoHistory
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return nil // the last line is empty or incomplete
		case err != nil:
			return err
		case number == 1:
			err = c.begin(line)
		default:
			e = event{Records: e.Records[:0]}
			if err = parse(line, &e); err == nil {
				err = c.apply(&e)
			}
			if err == nil && c.run != nil {
				c.run.add(&e)
			}
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
}

var errNoHistory = errors.New("this is not a history of troupe chaos")

// checker has everything that is known about a run up to the current line.
type checker struct {
	header     Header
	found      Findings
	topics     map[string]*topic
	partitions map[Place]*partition
	places     []*partition // all partitions, in the order in which the history mentions them
	writers    []*writer
	readers    []*reader
	groups     map[groupPlace]*ownership
	faults     []event
	unhealed   []string // places of the problems
	idle       []string // workloads that did nothing
	acked      int64
	finished   seconds // when the run ended; 0 before that
	run        *Run    // nil if only the violations are wanted
}

type topic struct {
	name       string
	content    Content
	partitions int32
}

// writer has the records of a Writer.
type writer struct {
	client string
	key    string
	topic  *topic
	place  *partition // partition of its records; for a writer with a key, nil until it is known
	sends  []sent
	acked  int64 // highest number of an acknowledged record, or -1
}

// reader is a Reading in progress.
type reader struct {
	Reading
	begun    seconds
	place    *partition
	next     int64            // offset after the last record
	read     map[uint32]int64 // by writer: highest number that was read, plus 1
	gaps     []gap
	ended    bool
	needs    map[uint32]int64 // in a compacted topic: writer.acked of each writer when the reading began
	owned    *ownership       // if the reader is a member of a group: what is known about the partition in this group
	commit   int64            // offset of the commit that has no answer yet, or -1
	commitAt seconds
	rival    *reader // member that took over the partition before the commit was sent, or nil; if there is one, the commit must fail
}

func newChecker() *checker {
	return &checker{topics: make(map[string]*topic), partitions: make(map[Place]*partition), groups: make(map[groupPlace]*ownership)}
}

func (c *checker) begin(line []byte) error {
	err := json.Unmarshal(line, &c.header)
	switch {
	case err != nil || c.header.Format != Format:
		return errNoHistory
	case c.header.Version < 1 || c.header.Version > Version:
		return fmt.Errorf("the history has version %d, but this troupe reads only versions 1 to %d: "+
			"use the troupe that has written it", c.header.Version, Version)
	}
	return nil
}

func (c *checker) apply(e *event) error {
	if c.finished > 0 {
		return errors.New("an event follows the end of the run")
	}
	switch e.Event {
	case "send":
		return c.send(e)
	case "ack":
		return c.acknowledge(e)
	case "fail":
		return c.fail(e)
	case "read":
		return c.readAll(e)
	case "topic":
		return c.addTopic(e)
	case "writer":
		return c.addWriter(e)
	case "reader":
		return c.addReader(e)
	case "end", "commit", "committed":
		return c.readerEvent(e)
	case "replica":
		return c.replica(e)
	case "problem":
		c.unhealed = append(c.unhealed, e.Topic)
		c.found.add(Finding{Kind: Unhealed, Place: e.Topic, At: time.Duration(e.At)}, "%s", e.Text)
	case "fault":
		c.faults = append(c.faults, *e)
	case "gap":
		if len(c.faults) == 0 {
			return errors.New("the gap belongs to no fault")
		}
	case "loaded":
	case "work":
		if e.Count <= 0 {
			c.idle = append(c.idle, e.Workload)
		}
	case "finish":
		c.finished = max(e.At, 1)
	default:
		return fmt.Errorf("unknown event %.40q", e.Event)
	}
	return nil
}

func (c *checker) addTopic(e *event) error {
	switch e.Content {
	case Log, Latest, Orders, Transfers:
	default:
		return fmt.Errorf("unknown content %.40q of a topic", e.Content)
	}
	if c.topics[e.Topic] != nil || e.Count < 1 || e.Count > math.MaxInt32 {
		return fmt.Errorf("topic %.40q has %d partitions, or is declared twice", e.Topic, e.Count)
	}
	c.topics[e.Topic] = &topic{e.Topic, e.Content, int32(e.Count)}
	return nil
}

// partition returns a partition of a declared topic.
func (c *checker) partition(topic string, number int32) (*partition, error) {
	place := Place{topic, number}
	if p := c.partitions[place]; p != nil {
		return p, nil
	}
	t := c.topics[topic]
	if t == nil || number < 0 || number >= t.partitions {
		return nil, fmt.Errorf("partition %.40s was not declared", place)
	}
	p := newPartition(place, t)
	c.partitions[place] = p
	c.places = append(c.places, p)
	return p, nil
}

func (c *checker) addWriter(e *event) (err error) {
	t := c.topics[e.Topic]
	if t == nil || int(e.ID) != len(c.writers) || e.ID >= foreign.writer {
		return fmt.Errorf("writer %d is not the next one after %d writers, or its topic %.40q was not declared", e.ID, len(c.writers), e.Topic)
	}
	w := &writer{client: e.Client, key: e.Key, topic: t, acked: -1}
	if e.Key == "" {
		if w.place, err = c.partition(e.Topic, e.Partition); err != nil {
			return err
		}
	}
	c.writers = append(c.writers, w)
	return nil
}

func (c *checker) addReader(e *event) error {
	p, err := c.partition(e.Topic, e.Partition)
	if err != nil {
		return err
	}
	if int(e.ID) != len(c.readers) || e.From < 0 {
		return fmt.Errorf("reader %d is not the next one after %d readers, or its first offset %d is negative", e.ID, len(c.readers), e.From)
	}
	r := &reader{
		Reading: Reading{Client: e.Client, Place: p.Place, From: e.From, Final: e.Final, Group: e.Group},
		begun:   e.At, place: p, next: e.From, read: make(map[uint32]int64), commit: -1,
	}
	c.readers = append(c.readers, r)
	if p.topic.content == Latest {
		r.needs = c.lastOfKeys(p)
	}
	if e.Group != "" {
		c.own(r, e.At)
	}
	return nil
}

// readerEvent handles the events "end", "commit" and "committed" of a reader.
func (c *checker) readerEvent(e *event) error {
	if int(e.Reader) >= len(c.readers) || c.readers[e.Reader].ended {
		return fmt.Errorf("%s of reader %d, which is unknown or has ended", e.Event, e.Reader)
	}
	r := c.readers[e.Reader]
	switch {
	case e.Event == "end":
		r.ended = true
		c.endReading(r, e)
	case r.owned == nil:
		return fmt.Errorf("%s of reader %d, which is in no group", e.Event, e.Reader)
	case e.Event == "commit":
		c.commit(r, e)
	case r.commit < 0:
		return fmt.Errorf("reader %d has no commit without an answer", e.Reader)
	default:
		c.committed(r, e)
	}
	return nil
}

// report completes the checks that need the whole history.
func (c *checker) report() *Report {
	final, expected, read := 0, 0, int64(0)
	for _, t := range c.topics {
		if t.content != Orders {
			expected += int(t.partitions)
		}
	}
	for _, p := range c.places {
		if p.topic.content != Orders && p.end >= 0 {
			final++
		}
		for _, page := range p.pages {
			read += int64(bits.OnesCount64(page.final))
		}
		c.compareReplicas(p)
	}
	c.checkGaps()
	for _, p := range c.places {
		c.checkMoved(p)
	}
	c.checkLost()
	transacting, transfers := c.checkTransfers()
	c.explainAll()
	effective := 0
	for _, f := range c.faults {
		if f.Effective {
			effective++
		}
	}
	r := &Report{Header: c.header, Ended: time.Duration(c.finished), Found: c.found, Evidence: Evidence{
		Duration: time.Duration(c.header.Duration), Acknowledged: c.acked, Faults: effective, Final: final, Places: expected, Read: read,
		Transacting: transacting, Transfers: transfers, Idle: c.idle, Unfinished: c.finished == 0,
	}}
	r.Verdict, r.Reason = Judge(&r.Found, r.Evidence)
	return r
}
