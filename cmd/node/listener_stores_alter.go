package node

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// clientBackend is the broker as its clients see it. It adds the settings that the broker keeps itself (listener_stores.go) to
// those in the metadata log.
type clientBackend struct {
	*actors.Broker
	n *Node
}

func (b clientBackend) isSelf(r wire.ConfigResource) bool {
	return r.Type == wire.ConfigBroker && r.Name == strconv.Itoa(int(b.Self()))
}

// isOfListener reports whether the broker itself decides about a change of a broker's setting. The controller removes the
// general keys, because older versions have stored some of them. It also decides about the general keys without effect.
func isOfListener(c wire.ConfigChange) bool {
	general := strings.HasPrefix(c.Name, "ssl.") || strings.HasPrefix(c.Name, "sasl.")
	_, ignored := settings.IgnoredBrokerKey(c.Name)
	return strings.HasPrefix(c.Name, config.OverridePrefix) || general && !ignored && c.Op != wire.OpDelete
}

// AlterConfigs changes configurations, and returns an error or nil for each resource.
func (b clientBackend) AlterConfigs(ctx context.Context, changes []wire.AlterConfigs, validateOnly bool) []error {
	errs := make([]error, len(changes))
	var asked []wire.AlterConfigs
	var places []int // places[i] is the index in errs for the result of asked[i]
	for i, change := range changes {
		ofListener := change.Resource.Type == wire.ConfigBroker && slices.ContainsFunc(change.Changes, isOfListener)
		switch {
		case b.isSelf(change.Resource) && (ofListener || change.Replace):
			errs[i] = b.alterOwn(ctx, change, validateOnly)
			continue
		case ofListener:
			if errs[i] = refuseForOthers(change); errs[i] != nil {
				continue
			}
		}
		asked, places = append(asked, change), append(places, i)
	}
	if len(asked) > 0 {
		for i, err := range b.Broker.AlterConfigs(ctx, asked, validateOnly) {
			errs[places[i]] = err
		}
	}
	return errs
}

// refuseForOthers returns the error for keys of listeners in a change of another broker, or of all brokers. All brokers never have
// such a key, so its removal there is no error.
func refuseForOthers(change wire.AlterConfigs) error {
	for _, c := range change.Changes {
		if !isOfListener(c) || c.Op == wire.OpDelete && change.Resource.Name == "" {
			continue
		}
		if _, _, err := storeOf(c.Name); err != nil && c.Op != wire.OpDelete {
			return err
		}
		if change.Resource.Name == "" {
			return wire.Errorf(wire.InvalidRequest, "%.300s can be changed only for one broker, because that broker must check the store", c.Name)
		}
		return wire.Errorf(wire.InvalidRequest, "send the change of %.300s to broker %.300s itself", c.Name, change.Resource.Name)
	}
	return nil
}

// alterOwn changes the configuration of this broker. The stores change last, after everything else has succeeded.
func (b clientBackend) alterOwn(ctx context.Context, change wire.AlterConfigs, validateOnly bool) error {
	n := b.n
	n.stores.altering.Lock()
	defer n.stores.altering.Unlock()
	next, listeners, err := changeStores(n.changedStores(), change)
	if err != nil {
		return err
	}
	image, _ := b.View().(*metadata.Local) // the view of a broker always has this type
	next, adopt, err := n.prepareStores(next, listeners, image.StoresMayChange())
	if err != nil {
		return err
	}
	if change.Changes = slices.DeleteFunc(slices.Clone(change.Changes), isOfListener); len(change.Changes) > 0 || change.Replace {
		if err := b.Broker.AlterConfigs(ctx, []wire.AlterConfigs{change}, validateOnly)[0]; err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	n.stores.mu.Lock()
	defer n.stores.mu.Unlock()
	if err := n.saveStores(next); err != nil {
		n.log.Error("cannot save the stores of listeners, so the previous ones stay in use", "err", err)
		return wire.Errorf(wire.KafkaStorageError, "the stores of the listeners are unchanged: %v", err)
	}
	for _, f := range adopt {
		f()
	}
	return nil
}

func (n *Node) changedStores() []changedStore {
	n.stores.mu.Lock()
	defer n.stores.mu.Unlock()
	return n.stores.changed
}

// storeOf returns the store that a key is for. The error says why no other key of a listener can change.
func storeOf(key string) (config.ListenerOverride, certs.StoreKind, error) {
	o, ofListener := config.SplitOverride(key)
	if _, general := certs.KindOf(key); general {
		return o, "", wire.Errorf(wire.InvalidRequest, "%s can be changed only for one listener: write %sNAME.%[1]s", key, config.OverridePrefix)
	}
	kind, ofStore := certs.KindOf(o.Key)
	if !ofListener || !ofStore || o.Mechanism != "" {
		return o, "", wire.Errorf(wire.InvalidRequest, "%.300s cannot be changed while the broker runs; of the keys of a listener, only "+
			"those of its key store and trust store can: change the configuration of the broker and restart the broker", key)
	}
	o.Listener = strings.ToUpper(o.Listener)
	return o, kind, nil
}

// changeStores returns the changed stores after a request, and the listeners whose stores must be read again. A request that sets the
// present value also has this effect. changeStores does not modify its arguments.
func changeStores(present []changedStore, change wire.AlterConfigs) (next []changedStore, listeners []string, err error) {
	for _, s := range present {
		if change.Replace {
			listeners = append(listeners, s.Listener)
			continue
		}
		s.Settings = maps.Clone(s.Settings)
		next = append(next, s)
	}
	for _, c := range change.Changes {
		if !isOfListener(c) {
			continue
		}
		o, kind, err := storeOf(c.Name)
		at := slices.IndexFunc(next, func(s changedStore) bool { return s.Listener == o.Listener && s.Kind == kind })
		switch {
		case c.Op == wire.OpDelete && at < 0: // no error, because Kafka's tools remove every key that they may have set
			continue
		case c.Op == wire.OpDelete:
			delete(next[at].Settings, o.Key)
		case err != nil:
			return nil, nil, err
		case c.Op != wire.OpSet || c.Value == nil || !utf8.ValidString(*c.Value):
			return nil, nil, wire.Errorf(wire.InvalidRequest, "set %.300s to a text in UTF-8, or delete it", c.Name)
		case at < 0:
			next = append(next, changedStore{Listener: o.Listener, Kind: kind, Settings: map[string]string{o.Key: strings.TrimSpace(*c.Value)}})
		default:
			next[at].Settings[o.Key] = strings.TrimSpace(*c.Value)
		}
		listeners = append(listeners, o.Listener)
	}
	slices.Sort(listeners)
	return slices.DeleteFunc(next, func(s changedStore) bool { return len(s.Settings) == 0 }), slices.Compact(listeners), nil
}

// prepareStores reads the stores that some listeners have after a change. It returns the changes to save, and the functions that
// make the listeners use the stores. If mayChange is false, the listeners may only read their configured stores again.
func (n *Node) prepareStores(next []changedStore, listeners []string, mayChange bool) (save []changedStore, adopt []func(), err error) {
	present := n.changedStores()
	for _, name := range listeners {
		opened, cfg := n.stores.listeners[name], certs.Config{}
		if opened != nil {
			cfg = opened.configured
		}
		for i, s := range next {
			switch {
			case s.Listener != name:
			case opened != nil:
				next[i].Replaces = opened.configured.Origin(s.Kind)
				if cfg, err = cfg.With(s.Kind, s.Settings); err != nil {
					return nil, nil, wire.Errorf(wire.InvalidRequest, "%s: %v", strings.Join(s.keys(), ", "), err)
				}
			case !slices.ContainsFunc(present, s.isPartOf): // only the removal of keys needs no listener
				return nil, nil, wire.Errorf(wire.InvalidRequest, "%.300s has no effect, because this broker has no such listener with TLS; "+
					"to renew the certificate for other brokers, replace the files in %s and %s",
					s.keys()[0], config.KeyClusterTLSCert, config.KeyClusterTLSKey)
			}
		}
		if opened == nil {
			continue
		}
		if !mayChange && !cfg.SameStores(opened.configured) {
			return nil, nil, wire.Errorf(wire.UnsupportedVersion, "%s cannot have other values yet: replace the configured files instead, "+
				"or upgrade every broker and run \"troupe cluster finish-upgrade\"", listenerKey(name, "ssl.*"))
		}
		f, err := opened.source.Prepare(cfg)
		if err != nil {
			return nil, nil, wire.Errorf(wire.InvalidRequest, "listener %s keeps its present stores: %v", name, err)
		}
		adopt = append(adopt, f)
	}
	if !mayChange {
		return nil, adopt, nil
	}
	return next, adopt, nil
}

// isPartOf reports whether another change has all settings of this one.
func (c changedStore) isPartOf(other changedStore) bool {
	all := maps.Clone(other.Settings)
	maps.Copy(all, c.Settings)
	return c.Listener == other.Listener && maps.Equal(all, other.Settings)
}

// DescribeConfigs lists the configurations of a resource, with the values that this broker uses.
func (b clientBackend) DescribeConfigs(resource wire.ConfigResource) ([]wire.ConfigEntry, error) {
	entries, err := b.Broker.DescribeConfigs(resource)
	if err != nil || !b.isSelf(resource) {
		return entries, err
	}
	return describeStores(entries, b.n.changedStores()), nil
}

// describeStores adds the changed settings of stores to the sorted configuration of a broker. It shows no secret.
func describeStores(entries []wire.ConfigEntry, changed []changedStore) []wire.ConfigEntry {
	for i, e := range entries {
		if o, ofListener := config.SplitOverride(e.Name); ofListener && o.Mechanism == "" {
			_, ofStore := certs.KindOf(o.Key)
			entries[i].ReadOnly = !ofStore
		}
	}
	for _, s := range changed {
		for key, value := range s.Settings {
			general, known := settings.LookupBrokerKey(key)
			if !known {
				continue
			}
			e := wire.ConfigEntry{
				Name: listenerKey(s.Listener, key), Source: wire.SourceDynamicBroker, Type: general.Type, Sensitive: general.Sensitive, Doc: general.Doc,
			}
			if !e.Sensitive {
				e.Value = &value
			}
			e.Synonyms = []wire.ConfigSynonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
			at, configured := slices.BinarySearchFunc(entries, e.Name, func(e wire.ConfigEntry, name string) int { return strings.Compare(e.Name, name) })
			if configured {
				e.Synonyms = append(e.Synonyms, entries[at].Synonyms...)
				entries[at] = e
			} else {
				entries = slices.Insert(entries, at, e)
			}
		}
	}
	return entries
}
