package system

import (
	"bytes"
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// Route returns the receiver, kind and body with which a request reaches another broker. If only the link to that broker is missing,
// the request goes through the controller, which reaches all unfenced brokers. Neither the request nor its answer may have records.
//
// Coordinators and leaders need this detour. No election ends a cut between them, so transactions and share groups would wait for ever.
func (f *Forwards) Route(to Peer, kind wire.Kind, body wire.Message) (Peer, wire.Kind, wire.Message) {
	image := f.sys.Image.Load()
	if !image.NeedsRelay(to.Broker) {
		return to, kind, body
	}
	controller, _ := f.sys.Peer(image.Controller())
	return controller, wire.KindRelay, &wire.Relay{Broker: to.Broker, Incarnation: to.Incarnation, Request: kind, Body: wire.AppendMessage(nil, body)}
}

// relay forwards the request in a wire.Relay, and passes its answer back.
func (f *Forwards) relay(_ context.Context, r Request) {
	var q wire.Relay
	if err := wire.Parse(r.Body, &q); err != nil {
		r.Answer(nil, err)
		return
	}
	f.send(Peer{q.Broker, q.Incarnation}, &wire.Forward{Request: q.Request, Body: q.Body}, CallTimeout, func(a *wire.Forwarded, err error) {
		if err != nil {
			r.Answer(nil, err)
			return
		}
		back := &wire.Forwarded{ID: r.ID, Answer: a.Answer, Body: bytes.Clone(a.Body)}
		a.Buffer.Release()
		if a.Answer == q.Request {
			back.Answer = wire.KindRelay
		}
		_ = f.sys.Remotes.Post(r.from, forwardName, back) // without an answer, the request fails at the time limit of its sender
	})
}
