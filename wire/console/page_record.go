package console

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights"
)

// recordPage shows one record.
type recordPage struct {
	topicFrame
	recordRow
	Found      bool // whether there is a record at the offset
	Problem    string
	Sent       bool   // whether the user has just sent the record
	Prev, Next string // addresses of the pages for the offsets before and after, or ""
}

// record serves the page of a record.
func (c *Console) record(w http.ResponseWriter, r *http.Request) {
	c.renderRecord(w, r, http.StatusOK, "")
}

func (c *Console) renderRecord(w http.ResponseWriter, r *http.Request, status int, problemText string) {
	frame, ok := c.topicFrame(w, r)
	if !ok {
		return
	}
	frame.OnRecords, frame.Still = true, true
	page := recordPage{topicFrame: frame, Problem: problemText, Sent: r.URL.Query().Has("sent")}
	row, end, err := c.findRecord(r, frame.Topic.Name, r.PathValue("partition"), r.PathValue("offset"), maxShownBytes)
	page.recordRow, page.Found = row, err == nil
	if err != nil {
		page.Problem, status = problem(err), statusOf(err)
	} else if topics := c.source.Topics(); topics != nil {
		c.newDecoder(r, wholeBytes).show(r.Context(), topics, frame.Topic.ID, &page.recordRow, maxShownBytes)
	}
	if row.Offset > 0 {
		page.Prev = recordURL(frame.Topic.Name, row.Partition, row.Offset-1)
	}
	if row.Offset+1 < end {
		page.Next = recordURL(frame.Topic.Name, row.Partition, row.Offset+1)
	}
	c.render(w, status, "record.html", page)
}

// recordPart serves the whole key or value of a record as a file. The browser saves the file, and never shows it as a page.
func (c *Console) recordPart(w http.ResponseWriter, r *http.Request) {
	row, _, err := c.findRecord(r, r.PathValue("name"), r.PathValue("partition"), r.PathValue("offset"), wholeBytes)
	whole, size := row.Value, row.ValueBytes
	if r.PathValue("part") == "key" {
		whole, size = row.Key, row.KeyBytes
	}
	switch {
	case err != nil:
	case r.PathValue("part") != "key" && r.PathValue("part") != "value" || size < 0:
		err = wire.Errorf(wire.UnknownTopicOrPartition, "the record has no such part")
	case len(whole) < int(size):
		err = errTooLarge
	}
	if err != nil {
		writeText(w, statusOf(err), problem(err))
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="`+r.PathValue("partition")+"-"+r.PathValue("offset")+"-"+r.PathValue("part")+`"`)
	_, _ = w.Write(whole) // an error means that the client has disconnected
}

var (
	errTooLarge       = wire.Errorf(wire.RecordListTooLarge, "the record has more than 16 MiB: read it with a consumer")
	errTooManyHeaders = wire.Errorf(wire.RecordListTooLarge, "the record has too many headers for this page: send it again with a producer")
)

// findRecord returns the record at an offset, and the high watermark of its partition. limit is the maximum number of bytes of
// the key, and of the value. If there is no such record, the row has only the partition and the offset.
func (c *Console) findRecord(r *http.Request, name, partition, offset string, limit int) (row recordRow, end wire.Offset, err error) {
	topics := c.source.Topics()
	if topics == nil {
		return row, 0, errStarting
	}
	if err := c.checkRead(r, name); err != nil {
		return row, 0, err
	}
	topic, err := c.client(r, rights.Fetch).Topic(name)
	if err != nil {
		return row, 0, err
	}
	numbers, err := recordsQuery{Partition: partition}.partitions(&topic)
	if err != nil {
		return row, 0, err
	}
	row.Partition = numbers[0]
	if row.Offset, err = parseOffset(offset); err != nil {
		return row, 0, err
	}
	browsed := topics.Browse(r.Context(), &wire.Browse{
		Topic: topic.ID, Ranges: []wire.BrowseRange{{Partition: row.Partition, From: row.Offset, Before: row.Offset + 1}}, Limit: 1, Cut: limit,
	})[0]
	switch {
	case browsed.Err != nil:
		return row, 0, c.unread(&topic, row.Partition, browsed.Err)
	case row.Offset >= browsed.HighWatermark:
		err = wire.Errorf(wire.UnknownTopicOrPartition,
			"the partition has no record at offset %d yet: it ends before offset %d", row.Offset, browsed.HighWatermark)
	case row.Offset < browsed.LogStartOffset:
		err = wire.Errorf(wire.UnknownTopicOrPartition,
			"the record at offset %d has been deleted: the partition begins at offset %d", row.Offset, browsed.LogStartOffset)
	case len(browsed.Records) == 0 || browsed.Records[0].Offset != row.Offset:
		err = wire.Errorf(wire.UnknownTopicOrPartition, "there is no record at offset %d any more: compaction has removed it", row.Offset)
	default:
		row.BrowsedRecord = browsed.Records[0]
	}
	return row, browsed.HighWatermark, err
}

// sending has the fields of the form that sends a record, as the user has typed them.
type sending struct {
	Partition, Key, Value, Headers string
	Tombstone                      bool
	Problem                        string
}

// sendTime is the time limit for the in-sync replicas to store a record that the console sends.
const sendTime = 10 * time.Second

// send produces the record that a form describes, and then shows the page of this record.
func (c *Console) send(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	form := sending{
		Partition: strings.TrimSpace(r.PostForm.Get("partition")), Key: r.PostForm.Get("key"), Value: r.PostForm.Get("value"),
		Headers: r.PostForm.Get("headers"), Tombstone: r.PostForm.Has("tombstone"),
	}
	partition, rec, err := form.parse()
	if err == nil {
		partition, rec.Offset, err = c.produce(r, partition, &rec)
	}
	if err != nil {
		form.Problem = problem(err)
		c.renderRecords(w, r, statusOf(err), form)
		return
	}
	http.Redirect(w, r, recordURL(r.PathValue("name"), partition, rec.Offset)+"?sent=1", http.StatusSeeOther)
}

// parse reads the form. If the form names no partition, parse returns partition -1, and produce chooses a partition.
func (f *sending) parse() (partition int32, rec record.Record, err error) {
	partition = -1
	if f.Partition != "" {
		n, err := strconv.ParseInt(f.Partition, 10, 32)
		if err != nil || n < 0 {
			return 0, rec, wire.Errorf(wire.UnknownTopicOrPartition, "%.20q is not a partition: write its number, or nothing", f.Partition)
		}
		partition = int32(n)
	}
	if f.Key != "" {
		rec.Key = []byte(f.Key)
	}
	if !f.Tombstone {
		rec.Value = []byte(strings.ReplaceAll(f.Value, "\r\n", "\n")) // browsers send line breaks as two characters
	}
	for line := range strings.Lines(f.Headers) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, value, found := strings.Cut(line, ":")
		if !found {
			return 0, rec, wire.Errorf(wire.InvalidRequest, "the header %.100q has no colon: write one \"key: value\" in each line", line)
		}
		rec.Headers = append(rec.Headers, record.RecordHeader{Key: strings.TrimSpace(key), Value: []byte(strings.TrimSpace(value))})
	}
	return partition, rec, nil
}

// sendAgain sends a copy of a record to the same partition.
func (c *Console) sendAgain(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	row, _, err := c.findRecord(r, name, r.PathValue("partition"), r.PathValue("offset"), wholeBytes)
	switch {
	case err != nil:
	case row.Marker() || row.State == wire.RecordUnreadable:
		err = wire.Errorf(wire.InvalidRequest, "this is not a record that can be sent")
	case len(row.Key) < int(row.KeyBytes) || len(row.Value) < int(row.ValueBytes):
		err = errTooLarge
	case row.MoreHeaders > 0:
		err = errTooManyHeaders
	}
	offset := wire.NoOffset
	if err == nil {
		rec := recordOf(&row.BrowsedRecord)
		_, offset, err = c.produce(r, row.Partition, &rec)
	}
	if err != nil {
		c.renderRecord(w, r, statusOf(err), problem(err))
		return
	}
	http.Redirect(w, r, recordURL(name, row.Partition, offset)+"?sent=1", http.StatusSeeOther)
}

func recordURL(name string, partition int32, offset wire.Offset) string {
	return topicURL(name, "records", strconv.Itoa(int(partition)), strconv.FormatInt(int64(offset), 10))
}

// produce sends a record, waits until all in-sync replicas have it, and returns its partition and offset.
func (c *Console) produce(r *http.Request, partition int32, rec *record.Record) (int32, wire.Offset, error) {
	topics := c.source.Topics()
	if topics == nil {
		return 0, 0, errStarting
	}
	topic, err := c.client(r, rights.Produce).Topic(r.PathValue("name"))
	switch {
	case err != nil:
		return 0, 0, err
	case topic.Internal:
		return 0, 0, wire.Errorf(wire.InvalidTopic, "clients cannot write to internal topics")
	case partition >= topic.Partitions:
		return 0, 0, wire.Errorf(wire.UnknownTopicOrPartition, "the topic has no partition %d: its partitions are 0 to %d", partition, topic.Partitions-1)
	case partition < 0 && rec.Key != nil:
		partition = record.PartitionOf(rec.Key, topic.Partitions)
	case partition < 0:
		partition = rand.Int32N(topic.Partitions)
	}
	now := c.config.Now()
	var b record.Builder
	b.Append(now.UnixMilli(), rec.Key, rec.Value, rec.Headers)
	schemas := record.SchemaCheck{Registry: topics.Validation()}
	checked, err := new(record.Checker).CheckProduced(&schemas, b.Finish(wire.NoProducer, -1, -1), &topic, partition, now.UnixMilli())
	if err != nil {
		return 0, 0, err
	}
	sent := make(sentRecord, 1)
	topics.Produce(&wire.Produce{Topic: topic.ID, Partition: partition, Acks: wire.AcksAll, Deadline: now.Add(sendTime), Batches: checked.Batches, Done: sent})
	ctx, cancel := context.WithTimeout(r.Context(), 2*sendTime)
	defer cancel()
	select {
	case reply := <-sent:
		return partition, reply.BaseOffset, reply.Err
	case <-ctx.Done():
		return 0, 0, wire.Errorf(wire.RequestTimedOut, "the record may have been written: the leader has not answered in time")
	}
}

// sentRecord receives the outcome of a record.
type sentRecord chan wire.ProduceReply

// ProduceDone implements wire.ProduceDone.
func (s sentRecord) ProduceDone(_ int, reply wire.ProduceReply) { s <- reply }
