package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// The container image and the Helm chart give their defaults as variables. A default ranks below every setting of the
// user. It also gives way to a related key of the user: see applyDefaults.

// defaultPrefix is the prefix of the variables with defaults, as in TROUPE_DEFAULT_LOG_DIRS.
const defaultPrefix = EnvironmentPrefix + "DEFAULT_"

// defaultPort is the port of a listener if no setting names one.
const defaultPort = "9092"

// isDefaultVariable reports whether a variable has a default. TROUPE_DEFAULT_REPLICATION_FACTOR has none: it sets the
// key default.replication.factor.
func isDefaultVariable(name string) bool {
	_, isKey := settings.LookupBrokerKey(environmentKey(strings.TrimPrefix(name, EnvironmentPrefix)))
	return strings.HasPrefix(name, defaultPrefix) && !isKey
}

// defaultSettings returns the defaults in the environment, by key. An empty variable has no default.
func defaultSettings(environ []string) map[string]Setting {
	defaults := make(map[string]Setting)
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if !isDefaultVariable(name) {
			continue
		}
		s := Setting{Key: environmentKey(strings.TrimPrefix(name, defaultPrefix)), Value: value, Origin: name}.Canonical()
		if defaults[s.Key] = s; s.Value == "" {
			delete(defaults, s.Key)
		}
	}
	return defaults
}

// applyDefaults adds the defaults to the settings of the user.
func (l *loader) applyDefaults(defaults map[string]Setting) {
	l.nameAsDefault(defaults[KeyListen].Value)
	listen, listens := l.settings[KeyListen]
	advertise, advertises := l.settings[KeyAdvertise]
	protocols := l.settings[keyProtocols]
	var added []Setting
	for key, d := range defaults {
		given, found := l.givenFor(key)
		switch {
		case key == KeyListen && !listens && advertise.Value != "", key == KeyAdvertise && !advertises && listens:
			// The default must be fitted to the other key, which needs the names of the listeners.
		case !found:
			added = append(added, d)
		case key == keyProtocols: // the first entry for a listener counts, so the user's entries win
			given.Value = strings.Join(append(splitList(given.Value), d.Value), ",")
			added = append(added, given)
		default:
			l.noteOverride(d, given)
		}
	}
	for _, s := range added {
		l.settings[s.Key] = s
	}

	names := l.names()
	_, ownListeners := defaults[KeyListen]
	_, ownAddress := defaults[KeyAdvertise]
	inImage := ownListeners || ownAddress || strings.HasPrefix(advertise.Origin, kafkaPrefix)
	_, plain := findEntry(names.entries(listen.Value), wire.DefaultListener)
	switch advertised := l.settings[KeyAdvertise]; {
	case listens && !advertises && ownAddress && l.upgraded && !ownListeners && plain: // its clients use this address
		l.settings[KeyAdvertise] = defaults[KeyAdvertise]
	case listens && !advertises && ownAddress:
		if value := names.advertisedByDefault(listen.Value, defaults); value != "" {
			l.settings[KeyAdvertise] = Setting{Key: KeyAdvertise, Value: value, Origin: defaults[KeyAdvertise].Origin}
		}
		l.noteOverride(defaults[KeyAdvertise], Setting{Value: l.settings[KeyAdvertise].Value, Origin: listen.Origin})
	case !listens && inImage && advertised.Value != "" && (advertise.Value != "" || !ownListeners):
		fitted := Setting{Key: KeyListen, Value: names.listenersFor(advertised.Value, defaults[KeyListen].Value), Origin: advertised.Origin}
		if l.settings[KeyListen] = fitted; ownListeners {
			l.noteOverride(defaults[KeyListen], fitted)
			if names.hasOpen(fitted.Value) && !names.hasOpen(defaults[KeyListen].Value) {
				l.refuse(KeyAdvertise, "it opens a listener without encryption and login, although "+defaults[KeyListen].Origin+" has none",
					"use the names of the listeners in that variable, or set "+KeyListen+" to confirm the open listener")
			}
		}
	}
	if !listens && advertise.Value == "" && (ownListeners || ownAddress) {
		l.objectToOpenDefaults(protocols)
	}
}

// nameAsDefault gives the user's addresses the name of the first default listener, if the user names no listener. Otherwise
// an address such as host:9092 would replace a listener with TLS or logins by an open one.
func (l *loader) nameAsDefault(defaults string) {
	names, keys := l.names(), []string{KeyListen, KeyAdvertise}
	name := names.allEntries(defaults)[0].name
	for _, key := range keys {
		if slices.ContainsFunc(names.entries(l.settings[key].Value), func(e listenerEntry) bool { return e.name != "" }) {
			return
		}
	}
	for _, key := range keys {
		s := l.settings[key]
		if s.Value == "" || name == "" {
			continue
		}
		entries := names.allEntries(s.Value)
		for i := range entries {
			entries[i].name = cmp.Or(entries[i].name, name)
		}
		s.Value = joinEntries(entries)
		l.settings[key] = s
	}
}

// givenFor returns the user's setting of a key, or of a key that sets the same thing in another unit.
func (l *loader) givenFor(key string) (Setting, bool) {
	if s, found := l.settings[key]; found {
		return s, true
	}
	for _, topicKey := range settings.TopicKeys() {
		var same []string
		for _, synonym := range topicKey.Synonyms {
			same = append(same, synonym.Name)
		}
		for _, other := range same {
			if s, found := l.settings[other]; found && slices.Contains(same, key) {
				return s, true
			}
		}
	}
	return Setting{}, false
}

// listenersFor returns one listener for each advertised address, and no others. A listener has the address of the
// default listener with its name. Otherwise it listens on all interfaces at the advertised port, as in Kafka's images.
func (n listenerNames) listenersFor(advertised, defaults string) string {
	var listeners []listenerEntry
	for _, entry := range n.allEntries(advertised) {
		_, port, err := net.SplitHostPort(entry.address)
		if err != nil {
			port = defaultPort
		}
		entry.address = ":" + port
		if d, found := findEntry(n.allEntries(defaults), entry.name); found && defaults != "" {
			entry.address = d.address
		}
		listeners = append(listeners, entry)
	}
	return joinEntries(listeners)
}

// advertisedByDefault fits the default of advertised.listeners to the user's listeners. Only a listener on all
// interfaces needs an address. It gets that of the default listener with its port, or else the first default host.
func (n listenerNames) advertisedByDefault(listeners string, defaults map[string]Setting) string {
	advertised := n.entries(defaults[KeyAdvertise].Value)
	bound := n.entries(n.listenersFor(defaults[KeyAdvertise].Value, defaults[KeyListen].Value))
	var fitted []listenerEntry
	for _, entry := range n.entries(listeners) {
		host, port, err := SplitAddress(entry.address)
		if err != nil || !IsWildcard(host) || len(advertised) == 0 {
			continue
		}
		i := slices.IndexFunc(bound, func(b listenerEntry) bool { return strings.HasSuffix(b.address, ":"+strconv.Itoa(int(port))) })
		entry.address = advertised[max(i, 0)].address
		own, _, err := net.SplitHostPort(entry.address)
		if err != nil {
			own = entry.address
		}
		if i < 0 {
			entry.address = net.JoinHostPort(own, "0")
		}
		// Kafka advertises the machine for a listener without a host, so other containers can connect. It has no
		// address for 0.0.0.0. There, localhost stays right for the port that the image publishes.
		if !wire.IsLoopback(own) || i >= 0 && host != "" {
			fitted = append(fitted, entry)
		}
	}
	return joinEntries(fitted)
}

// objectToOpenDefaults objects to default listeners without security, if the user's listener.security.protocol.map
// secures other listeners and leaves them out. Kafka does not start with a listener that the map leaves out.
func (l *loader) objectToOpenDefaults(protocols Setting) {
	names, given := l.names(), listenerNames{protocols: protocols.Value}
	secures := slices.ContainsFunc(splitList(protocols.Value), func(entry string) bool {
		name, _, _ := strings.Cut(entry, ":")
		protocol, _ := given.mapped(strings.TrimSpace(name))
		return slices.Contains(secured, protocol) && !names.isController(strings.TrimSpace(name))
	})
	for _, entry := range names.entries(l.settings[KeyListen].Value) {
		name := cmp.Or(entry.name, wire.DefaultListener)
		protocol, _ := names.protocol(name) // readListeners reports an error
		if _, mapped := given.mapped(name); secures && !mapped && protocol == plaintext {
			l.refuse(KeyListen, "the default listener "+name+" has no encryption and no login, although "+protocols.Origin+" secures other listeners",
				"set "+KeyListen+", or add "+name+" to "+keyProtocols)
		}
	}
}

// hasOpen reports whether a value of "listeners" has a listener for clients without encryption and login.
func (n listenerNames) hasOpen(listeners string) bool {
	return slices.ContainsFunc(n.entries(listeners), func(e listenerEntry) bool {
		protocol, _ := n.protocol(e.name) // readListeners reports an error
		return protocol == plaintext
	})
}

// findEntry returns the entry of a listener.
func findEntry(entries []listenerEntry, name string) (listenerEntry, bool) {
	for _, entry := range entries {
		if cmp.Or(entry.name, wire.DefaultListener) == cmp.Or(name, wire.DefaultListener) {
			return entry, true
		}
	}
	return listenerEntry{}, false
}

// joinEntries returns entries as a value of the key "listeners" or "advertised.listeners".
func joinEntries(entries []listenerEntry) string {
	texts := make([]string, len(entries))
	for i, entry := range entries {
		if texts[i] = entry.address; entry.name != "" {
			texts[i] = entry.name + "://" + entry.address
		}
	}
	return strings.Join(texts, ",")
}
