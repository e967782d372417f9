package node

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
)

// keyRing holds the keys that encrypt gossip on this broker, and writes them to the key file. It implements controller.GossipKeys.
// It writes a new key to the file first, and only then uses the key and reports it to other brokers. So the broker still has this
// key after a restart.
type keyRing struct {
	file string // "" if gossip is not encrypted
	log  *slog.Logger

	mu    sync.Mutex
	keys  []wire.GossipKey // the first one encrypts, all decrypt
	apply func([][]byte) error
}

// keyFileHead is the first line of a key file that a broker has written.
const keyFileHead = "# Keys that encrypt gossip between brokers. The first key encrypts; every key decrypts.\n"

func newKeyRing(cfg config.Config, log *slog.Logger) (*keyRing, error) {
	keys, err := cfg.GossipKeys()
	if err != nil {
		return nil, err
	}
	r := &keyRing{file: cfg.ClusterKeyFile, log: log}
	for _, key := range keys {
		r.keys = append(r.keys, key)
	}
	return r, nil
}

// plain converts keys to the type of package gossip.
func plain(keys []wire.GossipKey) [][]byte {
	list := make([][]byte, len(keys))
	for i, key := range keys {
		list[i] = key
	}
	return list
}

// applyTo makes the keyRing pass each later change of the keys to g. The caller has started g with the present keys.
func (r *keyRing) applyTo(g *gossip.Gossip) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.apply = g.SetKeys
}

// Fingerprints implements controller.GossipKeys.
func (r *keyRing) Fingerprints() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, key := range r.keys {
		names = append(names, key.Fingerprint())
	}
	return names
}

// Learn implements controller.GossipKeys.
func (r *keyRing) Learn(key wire.GossipKey) error {
	return r.change("learn", func(keys []wire.GossipKey) ([]wire.GossipKey, error) {
		if slices.ContainsFunc(keys, func(one wire.GossipKey) bool { return bytes.Equal(one, key) }) {
			return keys, nil
		}
		return append(keys, key), nil
	})
}

// Use implements controller.GossipKeys.
func (r *keyRing) Use(fingerprint string) error {
	return r.change("use", func(keys []wire.GossipKey) ([]wire.GossipKey, error) {
		at := slices.IndexFunc(keys, func(one wire.GossipKey) bool { return one.Fingerprint() == fingerprint })
		if at < 0 {
			return nil, wire.Errorf(wire.ResourceNotFound, "this broker does not have the key %.64s", fingerprint)
		}
		key := keys[at]
		return slices.Insert(slices.Delete(keys, at, at+1), 0, key), nil
	})
}

// Forget implements controller.GossipKeys.
func (r *keyRing) Forget(except []string) error {
	return r.change("forget", func(keys []wire.GossipKey) ([]wire.GossipKey, error) {
		if !slices.Contains(except, keys[0].Fingerprint()) {
			return nil, wire.Errorf(wire.InvalidRequest, "this broker cannot remove the key %s, because it still encrypts with this key", keys[0])
		}
		return slices.DeleteFunc(keys, func(one wire.GossipKey) bool { return !slices.Contains(except, one.Fingerprint()) }), nil
	})
}

// change writes new keys to the file, and then passes them to gossip.
func (r *keyRing) change(what string, to func([]wire.GossipKey) ([]wire.GossipKey, error)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.keys) == 0 || r.apply == nil {
		return wire.Errorf(wire.SecurityDisabled, "this broker does not encrypt gossip")
	}
	next, err := to(slices.Clone(r.keys))
	if err != nil || slices.EqualFunc(next, r.keys, func(a, b wire.GossipKey) bool { return bytes.Equal(a, b) }) {
		return err
	}
	if err := writeKeyFile(r.file, plain(next)); err != nil {
		return fmt.Errorf("write the key file: %w", err)
	}
	if err := r.apply(plain(next)); err != nil {
		return err
	}
	r.keys = next
	r.log.Info("gossip keys changed", "step", what, "used", next[0].Fingerprint(), "accepted_keys", len(next))
	return nil
}

// writeKeyFile replaces a key file. After a crash, the file has the old or the new content. Only its owner may read it.
func writeKeyFile(name string, keys [][]byte) error {
	name, err := filepath.EvalSymlinks(name)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".troupe-keys-*") // with mode 0600
	if err != nil {
		return err
	}
	_, err = f.WriteString(keyFileHead + gossip.FormatKeys(keys))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
