package replica

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// maxForwardedWait bounds how long a forwarded fetch waits for records. After that time, the client gets an answer
// without records, and sends the next fetch.
const maxForwardedWait = 30 * time.Second

// FetchElsewhere fetches from partitions, whichever brokers lead them. It waits for records as long as the request
// allows, but at most maxForwardedWait if another broker leads one of the partitions. The caller releases the records.
//
// If there are several leaders, FetchElsewhere first asks all of them for the records that they have now. If these are too few for the
// request, FetchElsewhere asks all leaders again, and returns once one leader has answered.
func (f *Forwarder) FetchElsewhere(ctx context.Context, req *wire.FetchRequest) []wire.Fetched {
	fetched := make([]wire.Fetched, len(req.Partitions))
	list := f.split(len(req.Partitions), func(i int) (wire.TopicID, int32) {
		return req.Partitions[i].Topic, req.Partitions[i].Partition
	})
	if len(list) == 1 {
		return f.fetchPart(ctx, req, list[0], req.MaxWait)
	}
	began := f.local.Sys.Now()
	each(list, func(s forwardPart) { put(fetched, s, f.fetchPart(ctx, req, s, 0)) })
	left := req.MaxWait - f.local.Sys.Now().Sub(began)
	if enough(fetched, req) || left <= 0 {
		return trim(fetched, req.MaxBytes)
	}
	type partFetched struct {
		part forwardPart
		got  []wire.Fetched
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	first := make(chan partFetched)
	for _, s := range list {
		go func() {
			n := partFetched{s, f.fetchPart(ctx, req, s, left)}
			select {
			case first <- n:
			case <-ctx.Done(): // another leader has answered first, or the time is over
				for i := range n.got {
					n.got[i].Records.Release()
				}
			}
		}()
	}
	select {
	case n := <-first:
		put(fetched, n.part, n.got)
	case <-ctx.Done():
	}
	return trim(fetched, req.MaxBytes)
}

// put replaces the results for one part of the request.
func put(fetched []wire.Fetched, s forwardPart, got []wire.Fetched) {
	for at, i := range s.parts {
		fetched[i].Records.Release()
		fetched[i] = got[at]
	}
}

// trim removes records from a combined answer that is larger than maxBytes. The first partition with records keeps
// its records, even if they exceed maxBytes.
func trim(fetched []wire.Fetched, maxBytes int) []wire.Fetched {
	bytes := 0
	for i := range fetched {
		r := &fetched[i].Records
		if bytes > 0 && bytes+r.Length > maxBytes {
			r.Release()
		}
		bytes += r.Length
	}
	return fetched
}

// enough returns whether an answer can be sent without waiting for more records.
func enough(fetched []wire.Fetched, req *wire.FetchRequest) bool {
	bytes := 0
	for i := range fetched {
		if fetched[i].Err != nil || fetched[i].Diverging != nil {
			return true
		}
		bytes += fetched[i].Records.Available()
	}
	return bytes >= max(min(req.MinBytes, req.MaxBytes), 1)
}

// fetchPart fetches from the partitions that one broker leads.
func (f *Forwarder) fetchPart(ctx context.Context, req *wire.FetchRequest, s forwardPart, wait time.Duration) []wire.Fetched {
	part := *req
	part.MaxWait, part.Partitions = wait, pick(req.Partitions, s.parts)
	if s.here {
		return f.local.fetchWaiting(ctx, &part)
	}
	part.MaxBytes, part.MaxWait = min(part.MaxBytes, maxForwardedFetch), min(part.MaxWait, maxForwardedWait)
	answer, err := f.local.Sys.Forwards.CallFor(ctx, s.to, wire.KindFetch, &part, part.MaxWait)
	if err != nil {
		return allFailed(len(part.Partitions), err)
	}
	return unpack(answer, len(part.Partitions))
}

func allFailed(n int, err error) []wire.Fetched {
	return slices.Repeat([]wire.Fetched{failedFetch(err, wire.NoHint)}, n)
}

// unpack gives each partition its records from a forwarded answer. The records share the answer's buffer.
func unpack(a *wire.Forwarded, n int) []wire.Fetched {
	defer a.Buffer.Release()
	var reply wire.FetchReply
	err := system.ReadAnswer(a, wire.KindFetch, &reply)
	if err == nil && len(reply.Partitions) != n {
		err = wire.UnknownServerError
	}
	if err != nil {
		return allFailed(n, err)
	}
	rest := a.Payload
	for i := range reply.Partitions {
		r := &reply.Partitions[i].Records
		if r.Length > len(rest) {
			r.Length = 0 // the answer has fewer bytes than its lengths say: the client fetches these records again
			continue
		}
		if r.Length > 0 {
			r.File = lentBytes(rest[:r.Length], a.Buffer)
			rest = rest[r.Length:]
		}
	}
	return reply.Partitions
}

// bufferFile is a wire.RecordFile with records in a buffer.
type bufferFile struct {
	*bytes.Reader

	buffer *wire.Buffer
}

func lentBytes(b []byte, buffer *wire.Buffer) wire.RecordFile {
	if buffer != nil {
		buffer.Retain()
	}
	return bufferFile{bytes.NewReader(b), buffer}
}

// Descriptor implements wire.RecordFile.
func (bufferFile) Descriptor() (uintptr, bool) { return 0, false }

// Release implements wire.RecordFile.
func (f bufferFile) Release() { f.buffer.Release() }
