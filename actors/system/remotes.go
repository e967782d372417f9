package system

import (
	"strconv"
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// Links sends messages to other brokers. Outside of tests it is a *peer.Links.
type Links interface {
	Attach(h peer.Handler)
	// Send never blocks. On an error the caller still owns the buffers in e.
	Send(to wire.BrokerID, incarnation wire.Incarnation, bulk bool, e wire.Envelope) error
	SetPeer(b wire.BrokerID, incarnation wire.Incarnation, addresses ...string)
	ForgetPeer(b wire.BrokerID)
	// Queued returns the number of bytes that wait on the bulk link to a broker, and the limit of this number.
	Queued(to wire.BrokerID) (bytes, limit int)
}

// AddressOf returns the address that all actors of one incarnation of a broker share. Each incarnation has an address
// of its own, so a message for an earlier incarnation never reaches an actor of the present one.
func AddressOf(id wire.BrokerID, incarnation wire.Incarnation) string {
	var space [32]byte // without fmt, since each message from another broker needs an address
	address := strconv.AppendInt(append(space[:0], 'b'), int64(id), 10)
	return string(strconv.AppendUint(append(address, '@'), uint64(incarnation), 16))
}

func parseAddress(address string) (wire.BrokerID, wire.Incarnation, bool) {
	broker, incarnation, found := strings.Cut(strings.TrimPrefix(address, "b"), "@")
	id, err := strconv.ParseInt(broker, 10, 32)
	n, nErr := strconv.ParseUint(incarnation, 16, 64)
	if !found || err != nil || nErr != nil || address != AddressOf(wire.BrokerID(id), wire.Incarnation(n)) {
		return 0, 0, false
	}
	return wire.BrokerID(id), wire.Incarnation(n), true
}

// Remotes lets actors send messages to the actors of other brokers, and watch those actors. An actor calls the same
// methods of the runtime as for an actor of its own broker, but the message must be a wire.PeerMessage. A watcher is
// informed when the watched actor stops, or when the link goes down. A message that cannot be sent is lost without an
// error, like a message that is lost on the way. A sender that needs the error calls Post.
type Remotes struct {
	runtime *actor.ActorSystem
	Links   Links // to other brokers; nil if there are none
	metrics *Metrics

	mu        sync.Mutex
	processes map[string]*remoteProcess // by address
	watches   map[string]map[watch]struct{}
}

// watch is a pair of actor ids: a local actor watches a remote one.
type watch struct{ watcher, watched string }

func newRemotes(runtime *actor.ActorSystem, links Links, metrics *Metrics) *Remotes {
	r := &Remotes{
		runtime: runtime, Links: links, metrics: metrics,
		processes: make(map[string]*remoteProcess), watches: make(map[string]map[watch]struct{}),
	}
	runtime.ProcessRegistry.RegisterAddressResolver(r.resolve)
	return r
}

// resolve implements actor.AddressResolver.
func (r *Remotes) resolve(pid *actor.PID) (actor.Process, bool) {
	p := r.process(pid.Address)
	return p, p != nil
}

func (r *Remotes) process(address string) *remoteProcess {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.processes[address]
	if p == nil {
		id, incarnation, ok := parseAddress(address)
		if !ok || r.Links == nil {
			return nil
		}
		p = &remoteProcess{remotes: r, address: address, broker: id, incarnation: incarnation}
		r.processes[address] = p
	}
	return p
}

// forget removes the state of one incarnation of a broker. It informs the local actors that watch actors of that
// broker.
func (r *Remotes) forget(address string) {
	r.mu.Lock()
	delete(r.processes, address)
	watches := r.watches[address]
	delete(r.watches, address)
	r.mu.Unlock()
	for w := range watches {
		r.terminated(w.watcher, actor.NewPID(address, w.watched), actor.TerminatedReason_AddressTerminated)
	}
}

func (r *Remotes) terminated(watcher string, who *actor.PID, why actor.TerminatedReason) {
	if local, ok := r.runtime.ProcessRegistry.GetLocal(watcher); ok {
		local.SendSystemMessage(r.runtime.NewLocalPID(watcher), &actor.Terminated{Who: who, Why: why})
	}
}

// Deliver passes a message from another broker to the actor that it is addressed to.
func (r *Remotes) Deliver(from peer.Identity, e wire.Envelope) {
	address := AddressOf(from.Broker, from.Incarnation)
	local, there := r.runtime.ProcessRegistry.GetLocal(e.To)
	sender := actor.NewPID(address, e.From)
	switch m := e.Message.(type) {
	case *wire.Watch:
		if !there {
			_ = r.Post(sender, e.To, &wire.Terminated{NotFound: true})
			return
		}
		local.SendSystemMessage(r.runtime.NewLocalPID(e.To), &actor.Watch{Watcher: sender})
	case *wire.Unwatch:
		if there {
			local.SendSystemMessage(r.runtime.NewLocalPID(e.To), &actor.Unwatch{Watcher: sender})
		}
	case *wire.Terminated:
		if r.unwatch(address, watch{e.To, e.From}) {
			why := actor.TerminatedReason_Stopped
			if m.NotFound {
				why = actor.TerminatedReason_NotFound
			}
			r.terminated(e.To, sender, why)
		}
	default:
		if !there {
			r.metrics.deadLetter()
			releaseBuffer(e.Message)
			return
		}
		var message any = e.Message
		if e.From != "" {
			message = &actor.MessageEnvelope{Message: e.Message, Sender: sender}
		}
		local.SendUserMessage(r.runtime.NewLocalPID(e.To), message)
	}
}

// unwatch removes a watch, and returns whether it existed.
func (r *Remotes) unwatch(address string, w watch) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, watching := r.watches[address][w]
	delete(r.watches[address], w)
	return watching
}

// Post sends a message to an actor of another broker, and returns an error if the link does not accept the message.
// In both cases it takes ownership of the buffers in the message.
func (r *Remotes) Post(to *actor.PID, from string, m wire.PeerMessage) error {
	p := r.process(to.Address)
	if p == nil {
		releaseBuffer(m)
		return peer.ErrDown
	}
	return p.post(to.Id, from, m)
}

// remoteProcess represents all actors of one incarnation of another broker. It implements actor.Process.
type remoteProcess struct {
	remotes     *Remotes
	address     string
	broker      wire.BrokerID
	incarnation wire.Incarnation
}

func (p *remoteProcess) post(to, from string, m wire.PeerMessage) error {
	err := p.remotes.Links.Send(p.broker, p.incarnation, isBulk(m), wire.Envelope{To: to, From: from, Message: m})
	if err != nil {
		p.remotes.metrics.undeliverable()
		releaseBuffer(m)
	}
	return err
}

// isBulk returns whether a message goes over the bulk link, not the control link. The bulk link carries the messages
// that may be large. It also carries the messages of a leader that a follower must get in the order in which they were
// sent.
func isBulk(m wire.PeerMessage) bool {
	switch m := m.(type) {
	case *wire.Probe, *wire.Truncate, *wire.Append, *wire.MetadataFetched:
		return true
	case *wire.Forward:
		// A broker without a lease sends ListOffsets requests to find out whether it still leads. If the answers are late, the broker stops
		// serving clients. So these requests and answers must not wait behind batches.
		return m.Request != wire.KindListOffsets || len(m.Body) > maxControlBytes
	case *wire.Forwarded:
		return m.Answer != wire.KindListOffsets || len(m.Body) > maxControlBytes
	case *wire.RaftStep:
		return len(m.Data) > maxControlBytes
	}
	return false
}

// maxControlBytes is the largest size of a Forward, Forwarded or RaftStep on the control link. A larger message would
// delay the votes and heartbeats behind it.
const maxControlBytes = 256 << 10

func releaseBuffer(m wire.PeerMessage) {
	switch m := m.(type) {
	case *wire.Append:
		m.Buffer.Release()
	case *wire.Forward:
		m.Buffer.Release()
	case *wire.Forwarded:
		m.Buffer.Release()
	}
}

// SendUserMessage implements actor.Process.
func (p *remoteProcess) SendUserMessage(pid *actor.PID, message any) {
	_, content, sender := actor.UnwrapEnvelope(message)
	m, ok := content.(wire.PeerMessage)
	if !ok {
		p.remotes.metrics.undeliverable() // the runtime has created this message itself, as the reply to a message that it could not deliver
		return
	}
	from := ""
	if sender != nil {
		from = sender.Id
	}
	_ = p.post(pid.Id, from, m) // a failure is counted; a sender that needs the error calls Post
}

// SendSystemMessage implements actor.Process. It drops requests to stop an actor, because no broker stops the actors of
// another broker.
func (p *remoteProcess) SendSystemMessage(pid *actor.PID, message any) {
	r := p.remotes
	switch m := message.(type) {
	case *actor.Watch:
		w := watch{m.Watcher.Id, pid.Id}
		r.mu.Lock()
		if r.watches[p.address] == nil {
			r.watches[p.address] = make(map[watch]struct{})
		}
		r.watches[p.address][w] = struct{}{}
		r.mu.Unlock()
		if p.post(pid.Id, m.Watcher.Id, &wire.Watch{}) != nil && r.unwatch(p.address, w) {
			r.terminated(w.watcher, pid, actor.TerminatedReason_AddressTerminated)
		}
	case *actor.Unwatch:
		r.unwatch(p.address, watch{m.Watcher.Id, pid.Id})
		_ = p.post(pid.Id, m.Watcher.Id, &wire.Unwatch{})
	case *actor.Terminated:
		_ = p.post(pid.Id, m.Who.Id, &wire.Terminated{NotFound: m.Why == actor.TerminatedReason_NotFound})
	}
}

// Stop implements actor.Process.
func (p *remoteProcess) Stop(*actor.PID) {}
