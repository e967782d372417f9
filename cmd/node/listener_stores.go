package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/console"
)

// The key store and the trust store of a listener can change at run time, by keys such as
// listener.name.outside.ssl.keystore.location. This file keeps these changes across restarts; listener_stores_alter.go
// handles the requests.
//
// Kafka: keeps the changes in the metadata log. Troupe keeps them in storesFile of the broker that they are for. So passwords
// and private keys never reach other brokers, and a broker knows its certificates before it opens a port.
//
// At the start, a change takes precedence over the configuration, with two exceptions:
//   - The configuration names another store than at the time of the change. Then the configuration is the newer decision.
//   - The changed store cannot be used, but the configured one can. This does not apply to a trust store in another place,
//     because the configured one may have an authority that the operator has removed. Then the broker does not start.

// changedStore has the settings of one store that were changed at run time.
type changedStore struct {
	Listener string            `json:"listener"` // in upper case
	Kind     certs.StoreKind   `json:"kind"`
	Replaces string            `json:"replaces"` // certs.Config.Origin of the configured store at the time of the change
	Settings map[string]string `json:"settings"` // by key without prefix; never empty
}

// keys returns the full keys of the settings, sorted.
func (c changedStore) keys() (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(c.Settings)) {
		keys = append(keys, listenerKey(c.Listener, key))
	}
	return keys
}

func listenerKey(listener, key string) string {
	return config.OverridePrefix + strings.ToLower(listener) + "." + key
}

// savedStores is the content of storesFile.
type savedStores struct {
	Stores   []changedStore `json:"stores"`
	Checksum uint32         `json:"checksum"` // CRC-32 of Stores in compact JSON
}

func newSavedStores(stores []changedStore) (saved savedStores, bytes int) {
	text, _ := json.Marshal(stores) // never fails with these types
	return savedStores{stores, crc32.ChecksumIEEE(text)}, len(text)
}

// listenerStores has the certificates of the listeners with TLS, and the changes of their stores.
type listenerStores struct {
	listeners map[string]*openedStores // by name; nil until storesFile was read; complete before the broker serves clients
	altering  sync.Mutex               // held during a request, so that changes do not overlap

	mu       sync.Mutex     // guards the fields below
	changed  []changedStore // also for listeners that the present configuration lacks
	saved    bool           // storesFile exists
	outdated bool           // storesFile has a change that the configuration has replaced
}

// openedStores are the stores of one listener.
type openedStores struct {
	configured certs.Config
	source     *certs.Source
}

func (n *Node) storesPath() string { return filepath.Join(n.cfg.Data[0], storesFile) }

// openStores reads the certificates of a port. For a listener or an HTTP port, it applies the changes in storesFile.
func (n *Node) openStores(listener string, configured certs.Config) (*certs.Source, error) {
	log := n.log.With("listener", listener)
	isHTTP := listener == console.Listener || listener == config.RegistryListener
	if !isHTTP && !slices.ContainsFunc(n.cfg.Listeners, func(l config.Listener) bool { return l.Name == listener }) {
		return certs.Open(configured, n.opts.Now, log)
	}
	s := &n.stores
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := n.readStores(); err != nil {
		return nil, err
	}
	cfg := configured
	var kept []changedStore
	for _, c := range s.changed {
		keep := true
		if c.Listener == listener {
			var err error
			if cfg, keep, err = n.restore(cfg, c); err != nil {
				return nil, err
			}
		}
		if keep {
			kept = append(kept, c)
		}
	}
	source, err := certs.Open(cfg, n.opts.Now, log)
	s.changed, s.listeners[listener] = kept, &openedStores{configured, source}
	return source, err
}

// readStores reads storesFile, unless the broker has read it already.
func (n *Node) readStores() error {
	s := &n.stores
	if s.listeners != nil {
		return nil
	}
	var saved savedStores
	err := readJSON(n.opts.FS, n.storesPath(), &saved)
	s.saved = saved.Stores != nil || saved.Checksum != 0
	if want, _ := newSavedStores(saved.Stores); errors.As(err, new(*json.SyntaxError)) || err == nil && s.saved && want.Checksum != saved.Checksum {
		err = fmt.Errorf("%s is damaged", n.storesPath()) // without the error of package json, which can show a part of a password
	}
	if err != nil {
		return fmt.Errorf("the stores that were set at run time are unknown: %w; "+
			"check that the configuration names the present key stores and trust stores, and remove that file", err)
	}
	s.listeners, s.changed = make(map[string]*openedStores), saved.Stores
	return nil
}

// restore applies a change to the configured store, unless one of the two exceptions at the top of this file holds. It
// also reports whether the broker keeps the change. It keeps one that it cannot use, so that the operator can see and remove it.
func (n *Node) restore(configured certs.Config, c changedStore) (cfg certs.Config, keep bool, err error) {
	if configured.Origin(c.Kind) != c.Replaces {
		n.log.Warn("settings from run time are removed, because the configuration names another store since then", "keys", c.keys())
		n.stores.outdated = true
		return configured, false, nil
	}
	cfg, err = configured.With(c.Kind, c.Settings)
	built := err == nil
	if built {
		err = cfg.Check(c.Kind, n.opts.Now)
	}
	moved := !built || cfg.Origin(c.Kind) != c.Replaces
	switch {
	case err == nil:
	case (c.Kind == certs.KeyStore || !moved) && configured.Check(c.Kind, n.opts.Now) == nil:
		n.log.Error("a store that was set at run time cannot be used, so the listener uses the configured one", "keys", c.keys(), "err", err,
			"remedy", "set the keys again, or delete them")
		return configured, true, nil
	case !built || !errors.Is(err, certs.ErrNotValid): // an expired certificate does not stop a broker
		return cfg, false, fmt.Errorf("the %s that was set at run time (%s) cannot be used: %w; "+
			"restore it, or name another %[1]s in the configuration, or remove %[4]s to return to the configured stores",
			c.Kind, strings.Join(c.keys(), ", "), err, n.storesPath())
	}
	if moved {
		n.log.Warn("a store that was set at run time takes precedence over the configured one", "keys", c.keys(),
			"remedy", "put these settings into the configuration too, because they are lost with the first log directory")
	}
	return cfg, true, nil
}

// removeOutdatedStores removes the changes from storesFile that the configuration has replaced. Otherwise they would apply again
// if the configuration returned to its earlier store. The log directories must be locked.
func (n *Node) removeOutdatedStores() {
	n.stores.mu.Lock()
	defer n.stores.mu.Unlock()
	if !n.stores.outdated {
		return
	}
	if err := n.saveStores(n.stores.changed); err != nil { // a full disk must not stop the broker; the next start tries again
		n.log.Error("cannot remove outdated settings of stores", "err", err)
	}
}

// saveStores replaces storesFile. The caller holds n.stores.mu.
func (n *Node) saveStores(changed []changedStore) (err error) {
	switch saved, bytes := newSavedStores(changed); {
	case bytes > maxStateFileBytes/2: // the file is longer, because of its indentation
		return fmt.Errorf("the settings of all stores have %d bytes, which is too much; put the certificates into files", bytes)
	case len(changed) > 0:
		n.stores.saved = true // also after an error, because the file may have been renamed before it
		err = writeJSONWithMode(n.dirs[0].FS(), n.storesPath(), saved, 0o600)
	case n.stores.saved:
		err = removeFile(n.dirs[0].FS(), n.storesPath())
	}
	if err == nil {
		n.stores.changed, n.stores.outdated = changed, false
	}
	return err
}
