package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// GossipKeys has the keys of this broker for encrypted gossip. The broker encrypts with one key, and can decrypt with
// all of them. A method that changes the keys must not return before the change is on disk.
type GossipKeys interface {
	// Fingerprints returns the fingerprints of all keys. Gossip is encrypted with the first key. Without keys, gossip
	// is not encrypted.
	Fingerprints() []string
	// Learn adds a key for decryption.
	Learn(key wire.GossipKey) error
	// Use makes a known key the encryption key.
	Use(fingerprint string) error
	// Forget removes all keys except those in keep, which must include the encryption key.
	Forget(keep []string) error
}

const (
	// gossipKeyBytes is the length of a new key, for AES-256.
	gossipKeyBytes = 32
	// keyStepTime is how long a broker may take for one step.
	keyStepTime = 2 * time.Second
	// keySettleTime is the pause before the old key is removed, for late messages that are encrypted with it.
	keySettleTime = 500 * time.Millisecond
)

// KeyRotation replaces the key that encrypts gossip while the cluster runs. The broker that is the controller
// coordinates the rotation. Each step must succeed on all brokers before the next one begins:
//
//  1. remove the keys that no broker encrypts with; an interrupted rotation can leave such keys
//  2. add the new key, so that all brokers can decrypt with it
//  3. encrypt with the new key
//  4. remove the old key
//
// At all times, each broker can decrypt the gossip of all others. So gossip continues if a rotation is interrupted after
// any step. The next rotation replaces all keys with another new one.
type KeyRotation struct {
	sys      *system.System
	Keys     GossipKeys // keys of this broker; nil if gossip is not encrypted
	rotating sync.Mutex // held while this broker coordinates a rotation
}

// NewKeyRotation returns the key rotation of this broker, and registers its handlers for requests of other brokers.
func NewKeyRotation(sys *system.System, keys GossipKeys) *KeyRotation {
	r := &KeyRotation{sys: sys, Keys: keys}
	sys.Forwards.Handle(wire.KindGossipKeyStep, system.Answering(func(_ context.Context, step *wire.GossipKeyStep) (wire.Message, error) {
		ring := r.take(step)
		return &ring, nil
	}))
	sys.Forwards.Handle(wire.KindRotateGossipKey, system.Answering(func(ctx context.Context, req *wire.RotateGossipKey) (wire.Message, error) {
		rings, err := r.coordinate(ctx, *req)
		return &wire.GossipKeyList{Brokers: rings}, err
	}))
	return r
}

// Describe returns the fingerprints of the gossip keys of each registered broker.
func (r *KeyRotation) Describe(ctx context.Context) []wire.GossipKeys {
	var ids []wire.BrokerID
	for _, broker := range r.sys.Image.Load().Brokers() {
		ids = append(ids, broker.ID)
	}
	return r.ask(ctx, ids, &wire.GossipKeyStep{Action: wire.LookAtGossipKeys})
}

// Rotate replaces the gossip key of all brokers with one new key, and returns the fingerprints of the keys that each
// broker has afterwards. It forwards the request to the broker that is the controller, which runs one rotation at a time.
func (r *KeyRotation) Rotate(ctx context.Context, req wire.RotateGossipKey) ([]wire.GossipKeys, error) {
	to, ok := r.sys.Peer(r.sys.Image.Load().Controller())
	switch {
	case !ok:
		return nil, wire.Errorf(wire.NotController, "the cluster has no controller at the moment: retry")
	case to.Broker == r.sys.Self:
		return r.coordinate(ctx, req)
	}
	var list wire.GossipKeyList
	err := r.sys.Forwards.Call(ctx, to, wire.KindRotateGossipKey, &req, &list)
	return list.Brokers, err
}

// coordinate runs a rotation of the gossip key on all brokers. This broker has to be the controller.
func (r *KeyRotation) coordinate(ctx context.Context, req wire.RotateGossipKey) ([]wire.GossipKeys, error) {
	if !r.rotating.TryLock() {
		return nil, wire.Errorf(wire.InvalidRequest, "another rotation of the gossip key is under way")
	}
	defer r.rotating.Unlock()
	used, err := r.used(ctx, req)
	if err != nil {
		return nil, err
	}
	key := make(wire.GossipKey, gossipKeyBytes)
	_, _ = rand.Read(key) // never fails
	name := []string{key.Fingerprint()}
	var rings []wire.GossipKeys
	for _, step := range []*wire.GossipKeyStep{
		{Action: wire.ForgetGossipKeys, Fingerprints: used},
		{Action: wire.LearnGossipKey, Key: key},
		{Action: wire.UseGossipKey, Fingerprints: name},
		{Action: wire.ForgetGossipKeys, Fingerprints: name},
	} {
		if r.sys.Image.Load().Controller() != r.sys.Self { // the next controller may run a rotation, too
			return nil, wire.Errorf(wire.NotController, "another broker has become the controller: repeat the rotation")
		}
		if rings, err = r.step(ctx, req, step); err != nil {
			r.sys.Logger.Warn("rotation of the gossip key failed", "step", step.Action.String(), "err", err)
			return nil, err
		}
		if step.Action == wire.UseGossipKey && !r.sys.Pause(ctx, keySettleTime) {
			return nil, wire.RequestTimedOut
		}
	}
	r.sys.Logger.Info("gossip key rotated", "fingerprint", name[0], "brokers", len(rings))
	return rings, nil
}

// used returns, for each broker, the fingerprint of the key with which the broker encrypts. After an interrupted
// rotation, the brokers can encrypt with different keys.
func (r *KeyRotation) used(ctx context.Context, req wire.RotateGossipKey) ([]string, error) {
	rings, err := r.step(ctx, req, &wire.GossipKeyStep{Action: wire.LookAtGossipKeys})
	if err != nil {
		return nil, err
	}
	var used []string
	for _, ring := range rings {
		if len(ring.Fingerprints) == 0 {
			return nil, wire.Errorf(wire.SecurityDisabled,
				"broker %d does not encrypt gossip: give it a key file with --cluster-key-file and start it again", ring.Broker)
		}
		used = append(used, ring.Fingerprints[0])
	}
	return used, nil
}

// step makes all registered brokers carry out one step of the rotation. It fails if a broker is fenced, unless the
// request allows that. It also fails if a broker has registered since the new key was added: that broker does not have
// the key.
func (r *KeyRotation) step(ctx context.Context, req wire.RotateGossipKey, step *wire.GossipKeyStep) ([]wire.GossipKeys, error) {
	var brokers []wire.BrokerID
	for _, broker := range r.sys.Image.Load().Brokers() {
		switch {
		case !broker.Fenced:
			brokers = append(brokers, broker.ID)
		case !req.Without:
			return nil, wire.Errorf(wire.BrokerNotAvailable, "broker %d is not online and cannot change its keys", broker.ID)
		}
	}
	rings := r.ask(ctx, brokers, step)
	for _, ring := range rings {
		if ring.Err != nil {
			return nil, wire.Errorf(wire.Code(ring.Err), "broker %d could not carry out the step %q: %s",
				ring.Broker, step.Action, cmp.Or(wire.Sentence(ring.Err), ring.Err.Error()))
		}
	}
	return rings, nil
}

// ask makes several brokers carry out one step at the same time. It returns the fingerprints of the keys that each broker
// has afterwards.
func (r *KeyRotation) ask(ctx context.Context, brokers []wire.BrokerID, step *wire.GossipKeyStep) []wire.GossipKeys {
	ctx, cancel := context.WithTimeout(ctx, keyStepTime)
	defer cancel()
	rings := make([]wire.GossipKeys, len(brokers))
	var all sync.WaitGroup
	for i, id := range brokers {
		all.Go(func() {
			rings[i] = r.askOne(ctx, id, step)
			rings[i].Broker = id
		})
	}
	all.Wait()
	return rings
}

// askOne makes one broker carry out a step.
func (r *KeyRotation) askOne(ctx context.Context, id wire.BrokerID, step *wire.GossipKeyStep) (ring wire.GossipKeys) {
	if id == r.sys.Self {
		return r.take(step)
	}
	to, ok := r.sys.Peer(id)
	if !ok {
		return wire.GossipKeys{Err: wire.BrokerIDNotRegistered}
	}
	err := r.sys.Forwards.Call(ctx, to, wire.KindGossipKeyStep, step, &ring)
	switch {
	case errors.Is(err, wire.RequestTimedOut), errors.Is(err, wire.LeaderNotAvailable):
		ring.Err = wire.Errorf(wire.BrokerNotAvailable, "the broker cannot be reached")
	case err != nil:
		ring.Err = err
	}
	return ring
}

// take carries out a step on this broker.
func (r *KeyRotation) take(step *wire.GossipKeyStep) wire.GossipKeys {
	ring := wire.GossipKeys{Broker: r.sys.Self}
	if r.Keys == nil {
		if step.Action != wire.LookAtGossipKeys {
			ring.Err = wire.SecurityDisabled
		}
		return ring
	}
	var err error
	switch step.Action {
	case wire.LookAtGossipKeys:
	case wire.LearnGossipKey:
		err = r.Keys.Learn(step.Key)
	case wire.UseGossipKey:
		err = wire.InvalidRequest
		if len(step.Fingerprints) == 1 {
			err = r.Keys.Use(step.Fingerprints[0])
		}
	case wire.ForgetGossipKeys:
		err = r.Keys.Forget(step.Fingerprints)
	default:
		err = wire.Errorf(wire.UnsupportedVersion, "this version does not know step %d of a gossip key rotation", step.Action)
	}
	if err != nil {
		r.sys.Logger.Warn("cannot change the gossip keys", "step", step.Action.String(), "err", err)
		code := wire.Code(err)
		if code == wire.UnknownServerError {
			code = wire.KafkaStorageError // the key file could not be written
		}
		ring.Err = wire.Errorf(code, "%v", err)
	}
	ring.Fingerprints = r.Keys.Fingerprints()
	return ring
}
