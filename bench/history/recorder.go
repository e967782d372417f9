package history

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Recorder writes the events of a run to a history file, in the order in which they happen. All methods may be called on any goroutine, and
// do nothing for a nil *Recorder. Close returns the first error.
type Recorder struct {
	mu      sync.Mutex
	out     *bufio.Writer
	zip     *gzip.Writer // nil if the file is not compressed
	file    io.Closer
	line    []byte
	writers uint32
	readers uint32
	err     error

	finished bool // later events are ignored: they come from clients that did not stop in time
}

// NewRecorder writes the header and returns a Recorder.
func NewRecorder(w io.Writer, h Header) *Recorder {
	r := &Recorder{out: bufio.NewWriterSize(w, 64<<10)}
	r.put(h)
	return r
}

// Create creates a history file. It is compressed with gzip if its name ends in .gz.
func Create(name string, h Header) (*Recorder, error) {
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(name, ".gz") {
		r := NewRecorder(f, h)
		r.file = f
		return r, nil
	}
	zip := gzip.NewWriter(f)
	r := NewRecorder(zip, h)
	r.zip, r.file = zip, f
	return r, nil
}

// Flush writes all events so far to the file, so that the file is useful even if the process dies.
func (r *Recorder) Flush() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail(r.out.Flush())
	if r.zip != nil {
		r.fail(r.zip.Flush())
	}
}

// Close completes the file.
func (r *Recorder) Close() error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail(r.out.Flush())
	if r.zip != nil {
		r.fail(r.zip.Close())
	}
	if r.file != nil {
		r.fail(r.file.Close())
	}
	err := r.err
	r.file, r.zip = nil, nil
	r.fail(errors.New("the history file is closed"))
	return err
}

func (r *Recorder) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// put writes a value as a line.
func (r *Recorder) put(v any) {
	line, err := json.Marshal(v)
	if err != nil {
		r.fail(err)
		return
	}
	r.write(append(line, '\n'))
}

func (r *Recorder) write(line []byte) {
	if r.err == nil && !r.finished {
		_, err := r.out.Write(line)
		r.fail(err)
	}
}

// begin begins a line with the fields that all events have. The caller holds the lock, appends further fields to r.line, and calls
// end.
func (r *Recorder) begin(at time.Duration, event string) {
	r.line = append(seconds(at).append(append(r.line[:0], `{"t":`...)), `,"event":"`...)
	r.line = append(append(r.line, event...), '"')
}

func (r *Recorder) number(field string, n int64) {
	r.line = strconv.AppendInt(append(append(append(r.line, `,"`...), field...), `":`...), n, 10)
}

// maxTextBytes limits the texts in a history file. Recorder shortens longer texts, such as some errors of clients.
const maxTextBytes = 1000

func (r *Recorder) text(field, text string) {
	if len(text) > maxTextBytes {
		text = text[:maxTextBytes]
	}
	quoted, _ := json.Marshal(text) // a string always has a JSON form
	r.line = append(append(append(append(r.line, `,"`...), field...), `":`...), quoted...)
}

func (r *Recorder) bool(field string, b bool) {
	r.line = strconv.AppendBool(append(append(append(r.line, `,"`...), field...), `":`...), b)
}

func (r *Recorder) seconds(field string, d time.Duration) {
	r.line = seconds(d).append(append(append(append(r.line, `,"`...), field...), `":`...))
}

func (r *Recorder) record(one record) {
	r.line = append(one.append(append(r.line, `,"record":"`...)), '"')
}

func (r *Recorder) end() { r.write(append(r.line, "}\n"...)) }

// Topic declares a topic. After the last write, each partition must be read to its end, or the verdict of the run is
// unknown. A topic with the content Orders need not be read.
func (r *Recorder) Topic(at time.Duration, topic string, partitions int32, content Content) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "topic")
	r.text("topic", topic)
	r.number("count", int64(partitions))
	r.text("content", string(content))
	r.end()
}

// newWriter declares a writer, and returns its number.
func (r *Recorder) newWriter(client string, place Place, key string) uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	id := r.writers
	r.writers++
	r.begin(0, "writer")
	r.number("id", int64(id))
	r.text("client", client)
	r.text("topic", place.Topic)
	if key == "" {
		r.number("partition", int64(place.Partition))
	} else {
		r.text("key", key)
	}
	r.end()
	return id
}

func (r *Recorder) send(at time.Duration, one record) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "send")
	r.record(one)
	r.end()
}

// acknowledge stores the acknowledgement of a record. The partition is -1 if the writer always writes to the same partition.
func (r *Recorder) acknowledge(at time.Duration, one record, partition int32, offset int64) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "ack")
	r.record(one)
	if partition >= 0 {
		r.number("partition", int64(partition))
	}
	r.number("offset", offset)
	r.end()
}

func (r *Recorder) fails(at time.Duration, one record, outcome Outcome, err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "fail")
	r.record(one)
	r.text("outcome", outcome.String())
	r.text("error", err.Error())
	r.end()
}

// Problem records that the cluster did not recover. A later check could not find this violation in the other events of
// the history.
func (r *Recorder) Problem(at time.Duration, place, text string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "problem")
	r.text("topic", place)
	r.text("text", text)
	r.end()
}

// Work records how much a workload did. The verdict of a run is unknown if one of its workloads did nothing. The parameter
// "text" says what was counted.
func (r *Recorder) Work(at time.Duration, workload string, count int64, text string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "work")
	r.text("workload", workload)
	r.number("count", count)
	r.text("text", text)
	r.end()
}

// Finish adds the last event. A history without this event is incomplete, and never gets the verdict Valid.
func (r *Recorder) Finish(at time.Duration) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "finish")
	r.end()
	r.finished = true
}
