package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// This file reads the settings for encryption and authentication of clients. Most of them can be set for all listeners,
// or for a single one. The key for a single listener begins with listener.name.NAME., with the name in lower case. Some
// settings can also be set for one SASL mechanism of a listener. Then the name of the mechanism follows, as in
// listener.name.outside.oauthbearer.sasl.oauthbearer.expected.issuer.

// OverridePrefix begins the key of each setting for one listener.
const OverridePrefix = "listener.name."

// ListenerOverride is the key of a setting for one listener, or for one SASL mechanism of a listener.
type ListenerOverride struct {
	Listener  string
	Mechanism string // in upper case, or ""
	Key       string // the rest of the key, such as ssl.client.auth
}

// The list mechanisms has the SASL mechanisms that can have settings of their own.
var mechanisms = []string{sasl.Plain, wire.ScramSHA256.String(), wire.ScramSHA512.String(), sasl.OAuthBearer}

// SplitOverride splits the key of a setting for one listener. It returns false for other settings.
func SplitOverride(key string) (o ListenerOverride, ok bool) {
	rest, found := strings.CutPrefix(key, OverridePrefix)
	if !found {
		return ListenerOverride{}, false
	}
	o.Listener, o.Key, _ = strings.Cut(rest, ".")
	for _, mechanism := range mechanisms {
		if key, found := strings.CutPrefix(o.Key, strings.ToLower(mechanism)+"."); found {
			o.Mechanism, o.Key = mechanism, key
			break
		}
	}
	return o, true
}

// KeyJAAS is the key with the login module of a listener.
const KeyJAAS = "sasl.jaas.config"

const (
	keyReauthenticate = "connections.max.reauth.ms"
	keyJAASFile       = "java.security.auth.login.config"
	keyMaxToken       = "sasl.server.max.receive.size"
)

// hasEffect reports whether the setting has an effect. A setting for one mechanism has none if this mechanism does not
// use the key.
func (o ListenerOverride) hasEffect() bool {
	ofEveryMechanism := o.Key == keyReauthenticate || o.Key == KeyJAAS
	ofOAuth := o.Mechanism == sasl.OAuthBearer && strings.HasPrefix(o.Key, "sasl.oauthbearer.")
	return o.Mechanism == "" || ofEveryMechanism || ofOAuth
}

// SASL says how the clients of a listener authenticate.
type SASL struct {
	Mechanisms   []string
	Tokens       *sasl.TokensConfig       // nil without OAUTHBEARER
	MaxLifetimes map[string]time.Duration // by mechanism: time after which a client must authenticate again; 0: never
	RefusalDelay time.Duration

	MaxTokenBytes int                    // 0: the largest possible size
	Passwords     map[string]wire.Secret // the only users of PLAIN, from JAAS; nil: PLAIN has the users of the cluster
	KeysTLS       *certs.Config          // for the address of the keys of tokens; nil: the authorities of the system

	objections []Objection
}

// object adds an objection, unless another mechanism of the listener has caused the same one.
func (s *SASL) object(o Objection) {
	if !slices.Contains(s.objections, o) {
		s.objections = append(s.objections, o)
	}
}

// limit reads the limits that are set for one listener.
func (l *Listener) limit(given map[string]Setting) {
	for key, s := range given {
		o, ofListener := SplitOverride(key)
		if !ofListener || !strings.EqualFold(o.Listener, l.Name) || !o.hasEffect() {
			continue
		}
		switch n := (ownSettings{o.Key: s.Value}).number(o.Key); o.Key {
		case settings.KeyMaxConnections:
			l.MaxConnections = int(n)
		case settings.KeyCreationRate:
			l.CreationRate = n
		}
	}
}

// secure reads the settings for the encryption and authentication of a listener.
func (r reader) secure(l *Listener, given map[string]Setting) error {
	own := settingsOf(l.Name, "", given)
	if l.Protocol == wire.ProtocolSSL || l.Protocol == wire.ProtocolSASLSSL {
		for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
			paths, err := r.paths(own[key])
			if err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			own[key] = strings.Join(paths, ",")
		}
		cfg, err := certs.ParseListener(own)
		if err != nil {
			return err
		}
		l.TLS = &cfg
	}
	if l.Protocol == wire.ProtocolSASLPlaintext || l.Protocol == wire.ProtocolSASLSSL {
		var err error
		l.SASL, err = parseSASL(l, func(mechanism string) ownSettings { return settingsOf(l.Name, mechanism, given) })
		if err != nil {
			return err
		}
		return r.readJAAS(l, given)
	}
	return nil
}

// parseSASL reads the settings for authentication. of("PLAIN"), for example, returns the settings for this mechanism. of("")
// returns the settings that apply to all mechanisms.
func parseSASL(l *Listener, of func(mechanism string) ownSettings) (*SASL, error) {
	all := of("")
	s := &SASL{
		Mechanisms:   splitList(strings.ToUpper(all["sasl.enabled.mechanisms"])),
		MaxLifetimes: make(map[string]time.Duration),
		RefusalDelay: time.Duration(all.number("connection.failed.authentication.delay.ms")) * time.Millisecond,
	}
	for _, mechanism := range s.Mechanisms {
		s.MaxLifetimes[mechanism] = time.Duration(of(mechanism).number(keyReauthenticate)) * time.Millisecond
	}
	if host, _, err := SplitAddress(l.Address); err == nil && l.TLS == nil && !wire.IsLoopback(host) && slices.Contains(s.Mechanisms, sasl.Plain) {
		s.object(Objection{
			Key:     "sasl.enabled.mechanisms",
			Problem: "listener " + l.Name + " offers PLAIN without TLS, so passwords travel unencrypted, and any program in the network can read them",
			Remedy:  "use SASL_SSL, or SCRAM-SHA-512 instead of PLAIN",
		})
	}
	if size := all.number(keyMaxToken); size > 0 && size <= sasl.MaxTokenBytes {
		s.MaxTokenBytes = int(size)
	} else if slices.Contains(s.Mechanisms, sasl.OAuthBearer) {
		s.object(Objection{
			Key:     keyMaxToken,
			Problem: fmt.Sprintf("listener %s accepts tokens of at most %d bytes", l.Name, sasl.MaxTokenBytes),
			Remedy:  "remove the key, and let the issuer put fewer claims into larger tokens",
		})
	}
	if slices.Contains(s.Mechanisms, sasl.OAuthBearer) {
		own := of(sasl.OAuthBearer)
		tokens := sasl.DefaultTokensConfig()
		tokens.KeysURL, tokens.Issuer = own["sasl.oauthbearer.jwks.endpoint.url"], own["sasl.oauthbearer.expected.issuer"]
		tokens.Audiences = splitList(own["sasl.oauthbearer.expected.audience"])
		if claim, set := own["sasl.oauthbearer.sub.claim.name"]; set {
			tokens.UserClaim = claim
		}
		tokens.ClockSkew = time.Duration(own.number("sasl.oauthbearer.clock.skew.seconds")) * time.Second
		tokens.Refresh = time.Duration(own.number("sasl.oauthbearer.jwks.endpoint.refresh.ms")) * time.Millisecond
		if err := tokens.Validate(); err != nil {
			return nil, err
		}
		s.Tokens = &tokens
	}
	_, err := sasl.NewServer(sasl.Config{Mechanisms: s.Mechanisms, Tokens: new(sasl.Tokens)}) // checks the mechanisms
	return s, err
}

// ownSettings has the values that are in force for one listener or one of its mechanisms, by key without prefix.
type ownSettings map[string]string

// settingsOf returns the settings for a SASL mechanism of a listener, or for all its mechanisms if mechanism is "". Settings for one mechanism
// take precedence over those for the listener, and these over the general settings.
func settingsOf(listener, mechanism string, given map[string]Setting) ownSettings {
	own, ofMechanism := make(ownSettings, len(given)), make(ownSettings)
	for key, s := range given {
		own[key] = s.Value
	}
	for key, s := range given {
		o, ok := SplitOverride(key)
		switch {
		case !ok || !strings.EqualFold(o.Listener, listener) || !o.hasEffect():
		case o.Mechanism == "":
			own[o.Key] = s.Value
		case o.Mechanism == mechanism:
			ofMechanism[o.Key] = s.Value
		}
	}
	maps.Copy(own, ofMechanism)
	return own
}

// number returns the value of a key as a whole number, or the default of the key.
func (o ownSettings) number(key string) int64 {
	text, set := o[key]
	if _, value, err := checkKey(key, text); set && err == nil {
		text = value
	} else if known, ok := settings.LookupBrokerKey(key); ok {
		text = known.Default
	}
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// checkSecurity checks the security settings against the listeners, and adds those without effect to c.Ignored.
func (c *Config) checkSecurity(given map[string]Setting, r reader) error {
	secured := c.Listeners
	if admin := c.AdminSecurity.TLS; admin != nil {
		secured = append(slices.Clone(secured), Listener{Name: console.Listener, TLS: admin})
	}
	if c.RegistryTLS != nil {
		secured = append(slices.Clone(secured), Listener{Name: RegistryListener, TLS: c.RegistryTLS})
	}
	for _, l := range c.Listeners {
		if l.SASL != nil {
			c.Objections = slices.Concat(c.Objections, l.SASL.objections, inheritedClientAuth(&l, given))
		}
	}
	c.Ignored = append(c.Ignored, unusedByListeners(given, secured)...)
	return r.checkClientAuth(given, secured)
}

const keyClientAuth = "ssl.client.auth"

// inheritedClientAuth returns an objection if a listener with SASL asks for certificates only because of the general key.
//
// Kafka: ssl.client.auth applies to a listener with SASL_SSL only with the prefix of this listener.
func inheritedClientAuth(l *Listener, given map[string]Setting) []Objection {
	if _, own := findOverride(given, ListenerOverride{Listener: l.Name, Key: keyClientAuth}); own || l.TLS == nil || l.TLS.ClientAuth == tls.NoClientCert {
		return nil
	}
	effect, value := "refuses clients that have only a password or a token", "required"
	if !NeedsCertificate(l.TLS) {
		effect, value = "refuses clients that send a certificate of another authority", "requested"
	}
	key := OverridePrefix + strings.ToLower(l.Name) + "." + keyClientAuth
	return []Objection{{
		Key:     keyClientAuth,
		Problem: "unlike in Kafka, the key also applies to listener " + l.Name + " with the protocol SASL_SSL, which therefore " + effect,
		Remedy:  "set " + key + "=none to let these clients in, or " + key + "=" + value + " to keep the present behaviour",
	}}
}

// findOverride returns the setting for exactly this listener and mechanism.
func findOverride(given map[string]Setting, want ListenerOverride) (Setting, bool) {
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if o, ok := SplitOverride(key); ok && strings.EqualFold(o.Listener, want.Listener) && o.Mechanism == want.Mechanism && o.Key == want.Key {
			return Setting{Key: key, Value: given[key].Value, Origin: given[key].Origin}, true
		}
	}
	return Setting{}, false
}

// checkClientAuth returns an error for each key that should demand certificates of clients, but does not because of a
// spelling mistake. Without this error, the listener would accept everybody.
//
// Several brokers can share one configuration, so a key may name a listener of another broker. The name of such a listener must be in
// listener.security.protocol.map or controller.listener.names.
func (r reader) checkClientAuth(given map[string]Setting, listeners []Listener) error {
	var right []string // the keys of the listeners with TLS
	exists := map[string]bool{}
	for _, l := range listeners {
		exists[l.Name] = true
		if l.TLS != nil {
			right = append(right, OverridePrefix+strings.ToLower(l.Name)+"."+keyClientAuth)
		}
	}
	if len(right) == 0 {
		return nil
	}
	var problems []error
	for _, key := range slices.Sorted(maps.Keys(given)) {
		o, ofListener := SplitOverride(key)
		if !ofListener {
			o.Key = key
		}
		name := strings.ToUpper(o.Listener)
		_, mapped := r.names.mapped(name)
		known := !ofListener || exists[name] || mapped || r.names.isController(name)
		inForce := known && o.Key == keyClientAuth && o.hasEffect()
		demandsNothing := slices.Contains([]string{"", "none"}, strings.ToLower(given[key].Value))
		if !meansClientAuth(o.Key) || inForce || demandsNothing {
			continue
		}
		write := strings.Join(right, " or ")
		switch {
		case !ofListener:
			write = keyClientAuth
		case known:
			write = OverridePrefix + o.Listener + "." + keyClientAuth
		}
		problems = append(problems, fmt.Errorf("%s: no listener uses %s, so clients would need no certificate: write %s",
			cmp.Or(given[key].Origin, key), key, write))
	}
	return errors.Join(problems...)
}

// meansClientAuth reports whether a key is ssl.client.auth, or probably a misspelt form of it.
func meansClientAuth(key string) bool {
	_, known := settings.LookupBrokerKey(key)
	return key == keyClientAuth || !known && strings.HasPrefix(key, "ssl.") && settings.NearestBrokerKey(key) == keyClientAuth
}

// unusedByListeners returns the security keys in the settings that have no effect on any listener of this broker.
func unusedByListeners(given map[string]Setting, listeners []Listener) []string {
	var unused []string
	for key := range given {
		o, ofListener := SplitOverride(key)
		if !ofListener {
			o.Key = key
		}
		uses := func(l Listener) bool {
			switch {
			case ofListener && !strings.EqualFold(o.Listener, l.Name) || !o.hasEffect():
				return false
			case o.Mechanism != "":
				return l.SASL != nil && slices.Contains(l.SASL.Mechanisms, o.Mechanism)
			case strings.HasPrefix(o.Key, "ssl."):
				return l.TLS != nil
			}
			return l.SASL != nil || o.Key == settings.KeyMaxConnections || o.Key == settings.KeyCreationRate
		}
		if settings.IsListenerKey(o.Key) && !slices.ContainsFunc(listeners, uses) {
			unused = append(unused, key)
		}
	}
	return unused
}
