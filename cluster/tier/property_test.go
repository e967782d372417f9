package tier

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

// checkContiguous checks that the chunks of the head exist, and cover it without gap or overlap.
func (p *partition) checkContiguous() {
	next := p.head.Start
	for _, chunk := range p.chunks() {
		if epoch := p.manifest().EpochAt(next); max(chunk.From, p.head.Start) != next || epoch != chunk.Object.Epoch {
			p.t.Fatalf("chunk = %+v, want offset %d and epoch %d", chunk, next, epoch)
		}
		next = chunk.To
	}
	if next != p.head.End {
		p.t.Fatalf("end of the chunks = %d, want %d", next, p.head.End)
	}
}

// Proposals arrive late and repeatedly, the sweeper sees any part of the objects, and recoveries bring old heads back.
func TestTierKeepsItsRecordsAndNothingElse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPartition(t)
		var sent []Proposal // in the present leader epoch
		var heads []Head    // since the last recovery
		var deleted, swept, uploaded wire.Offset
		chunks := rapid.IntRange(1, 5)
		t.Repeat(map[string]func(*rapid.T){
			"upload": func(t *rapid.T) { p.accept(p.put(chunks.Draw(t, "chunks"))) },
			"put":    func(t *rapid.T) { sent = append(sent, p.put(chunks.Draw(t, "chunks"))) },
			"elect":  func(*rapid.T) { p.epoch, sent = p.epoch+1, nil },
			"arrive": func(t *rapid.T) {
				if len(sent) > 0 {
					p.head, _ = p.head.Accept(rapid.SampledFrom(sent).Draw(t, "proposal"), 0)
				}
			},
			"trim": func(t *rapid.T) {
				before := p.head.Start + 5*wire.Offset(chunks.Draw(t, "halves"))
				p.head, deleted = p.head.Trim(before, p.epoch), max(deleted, before)
			},
			"retain": func(t *rapid.T) {
				kept := rapid.Int64Range(0, 20).Draw(t, "chunks")
				proposal, _, err := p.manifest().Retain(&p.head, Limit{-1, 100 * kept}, Unsent{}, time.Time{}, p.pages)
				p.must(err)
				sent, deleted = append(sent, proposal), max(deleted, p.head.End-wire.Offset(10*kept))
			},
			"sweep": func(t *rapid.T) {
				swept = p.head.Start
				p.sweep(slices.DeleteFunc(p.list(), func(Name) bool { return rapid.Bool().Draw(t, "skipped") }))
			},
			"recover": func(t *rapid.T) {
				p.recoverTo(rapid.SampledFrom(heads).Draw(t, "head"))
				p.adopt(0)
				p.head = p.head.Trim(swept, p.epoch) // the operator repeats the lost deletions
				sent, heads = nil, nil
			},
			"": func(t *rapid.T) {
				heads, uploaded = append(heads, p.head), max(uploaded, p.head.End)
				if p.checkContiguous(); p.head.Start > deleted || max(p.head.End, deleted) < uploaded {
					t.Fatalf("head = %+v, want at least the offsets %d to %d", p.head, deleted, uploaded)
				}
			},
		})
		p.epoch++
		p.adopt(0)
		p.sweep(p.list())
		for _, name := range p.list() {
			names := func(e Entry) bool { return e.Object == name && e.To > p.head.Start }
			if name != p.head.Manifest && !slices.ContainsFunc(append(p.chunks(), p.manifest().Entries...), names) {
				t.Fatalf("%+v stays after a sweep with the head %+v, want it deleted", name, p.head)
			}
		}
	})
}
