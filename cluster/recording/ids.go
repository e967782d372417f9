package recording

import "github.com/troupe-mq/troupe/wire"

// Generator returns a member id that was never used before.
type Generator = func(name string) wire.MemberID

// Generate wraps a generator. The returned generator also records each id.
func (r *Recording) Generate(next Generator) Generator {
	return func(name string) wire.MemberID {
		id := next(name)
		if p := r.newer.Load(); p != nil {
			p.ids = append(p.ids, id)
			r.noted(allocated(len(id)))
		}
		return id
	}
}

// IDs has recorded ids. After a panic, this package writes a Go test that repeats the recorded calls (Failure.Test).
// This test uses IDs.Next in place of the generator.
type IDs []wire.MemberID

// Next returns the next id.
func (ids *IDs) Next(string) wire.MemberID {
	next := (*ids)[0]
	*ids = (*ids)[1:]
	return next
}
