package history

import (
	"cmp"
	"strings"
	"time"
)

// Run has the facts about a run that a history file contains, except the violations.
type Run struct {
	Load         *History      // records of the load
	Loaded       time.Duration // time under load
	Faults       []Fault
	Transactions Transactions
}

// Fault is a fault that the command "troupe chaos" has caused. The fault has ended.
type Fault struct {
	Kind   string
	Aim    string // how the victim was chosen, such as leader, or "" for a random victim
	Round  int    // faults of the same round began at almost the same time
	Text   string
	Begun  time.Duration
	Ended  time.Duration            // when all processes were running again
	Healed time.Duration            // when all replicas were in sync again, or 0 if the next fault came earlier
	Seen   bool                     // whether the victim was seen dead, stopped or disturbed
	Effect []string                 // observed effects, such as isr and gap
	Gaps   map[string]time.Duration // by client: longest time in which a partition acknowledged no record
}

// Transactions counts the transactions of a run.
type Transactions struct{ Committed, Aborted, Abandoned int64 }

// unnamed stands for the effects of a fault in a file of version 1. Such a file says only whether there was an effect.
const unnamed = "effects that the history does not name"

// Fault adds a fault that has ended. The fault counts for the verdict only if it had an effect.
func (r *Recorder) Fault(f *Fault) {
	if r == nil {
		return
	}
	r.mu.Lock()
	r.begin(f.Begun, "fault")
	r.text("fault", f.Kind)
	r.text("text", f.Text)
	r.bool("effective", f.Seen && len(f.Effect) > 0)
	r.text("aim", f.Aim)
	r.number("count", int64(f.Round))
	r.seconds("ended", f.Ended)
	r.seconds("healed", f.Healed)
	r.bool("seen", f.Seen)
	r.text("effect", strings.Join(f.Effect, ","))
	r.end()
	for client, gap := range f.Gaps {
		r.begin(f.Begun, "gap")
		r.text("client", client)
		r.seconds("took", gap)
		r.end()
	}
	r.mu.Unlock()
	r.Flush()
}

// Loaded adds to the history how long the load has lasted, and how many transactions there were.
func (r *Recorder) Loaded(at, took time.Duration, t Transactions) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begin(at, "loaded")
	r.seconds("took", took)
	r.number("committed", t.Committed)
	r.number("aborted", t.Aborted)
	r.number("abandoned", t.Abandoned)
	r.end()
}

// ReadRun does the same as CheckFile, and also returns the Run. It needs more memory: about 80 bytes for each record.
func ReadRun(name string) (*Report, *Run, error) {
	c := newChecker()
	c.run = &Run{Load: &History{}}
	report, err := c.checkFile(name)
	if err != nil {
		return nil, nil, err
	}
	run := c.run
	run.Loaded = cmp.Or(run.Loaded, time.Duration(c.header.Duration))
	run.Load.Writers = c.loadWriters(run.Load.Writers)
	return report, run, nil
}

// loadWriters returns the writers of the load. They write to the topic in the header of the file. A file of version 1 has no topic in
// its header, so loadWriters uses the topic of the first writer.
func (c *checker) loadWriters(all []*Writer) (load []*Writer) {
	for _, w := range all {
		if w.Place.Topic == cmp.Or(c.header.Topic, all[0].Place.Topic) {
			load = append(load, w)
		}
	}
	return load
}

// add adds an event that was checked already.
func (r *Run) add(e *event) {
	at := time.Duration(e.At)
	switch e.Event {
	case "writer":
		r.Load.newWriter(e.Client, Place{e.Topic, e.Partition}, e.Key)
	case "send":
		r.Load.Writers[e.Record.writer].Sending(at)
	case "ack":
		r.Load.Writers[e.Record.writer].Acknowledge(int64(e.Record.number), e.Offset, at)
	case "fail":
		r.Load.Writers[e.Record.writer].Fail(int64(e.Record.number), outcomes[e.Outcome], errorText(e.Error), at)
	case "fault":
		f := Fault{
			Kind: e.Fault, Aim: e.Aim, Round: int(e.Count), Text: e.Text, Begun: at, Ended: max(time.Duration(e.Ended), at), Healed: time.Duration(e.Healed),
			Seen: e.Seen || e.Effective, Gaps: make(map[string]time.Duration),
		}
		if e.Effect != "" {
			f.Effect = strings.Split(e.Effect, ",")
		} else if e.Effective {
			f.Effect = []string{unnamed}
		}
		r.Faults = append(r.Faults, f)
	case "gap":
		r.Faults[len(r.Faults)-1].Gaps[e.Client] = time.Duration(e.Took)
	case "loaded":
		r.Loaded, r.Transactions = time.Duration(e.Took), Transactions{e.Committed, e.Aborted, e.Abandoned}
	}
}

// errorText is an error of a client, as it is in the file.
type errorText string

func (e errorText) Error() string { return string(e) }
