package config

import (
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/input"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// This file reads the JAAS configuration of a listener. It has the users of PLAIN, and the TLS settings for the address of the
// keys of OAuth tokens. Each mechanism takes its login modules from the first of these places that exists:
//
//	listener.name.NAME.MECHANISM.sasl.jaas.config
//	the section NAME.KafkaServer of the JAAS file
//	the section KafkaServer of the JAAS file
//	listener.name.NAME.sasl.jaas.config, or else sasl.jaas.config
//
// Kafka: ignores the last place, and does not start without one of the others.

// The login modules that Troupe knows.
const (
	plainModule    = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule    = "org.apache.kafka.common.security.scram.ScramLoginModule"
	oauthModule    = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule" // has no effect, because no listener can offer GSSAPI
)

const (
	jaasSection = "KafkaServer"
	userOption  = "user_" // prefix of an option of plainModule that defines a user
)

// jaasUser matches the definition of a user for PLAIN, such as user_alice="secret". It does not match username="...", with which
// a Kafka broker logs in to other brokers.
var jaasUser = regexp.MustCompile(`\suser_[^\s=]+\s*=`)

// harmlessOption matches the options with which a Kafka broker logs in to other brokers. They have no effect on clients.
var harmlessOption = regexp.MustCompile(
	`^(username|password|serviceName|tokenauth|debug|clientId|clientSecret|scope|extension_.*|unsecuredLogin.*|oauth\.client\.(id|secret))$`)

// jaasPlace is a JAAS configuration, or the reason why it cannot be read.
type jaasPlace struct {
	key     string // the setting that has the text, or that names the file
	text    string
	modules []sasl.LoginModule
	err     error
}

// readJAAS adds the JAAS configuration of each mechanism to l.SASL. A mistake is an error only in a text with users: a
// broker that started without these users would refuse its clients. Other mistakes are objections.
func (r reader) readJAAS(l *Listener, given map[string]Setting) error {
	own := settingsOf(l.Name, "", given)
	file, general := r.jaasFile(l.Name, own[keyJAASFile]), jaasValue(KeyJAAS, own[KeyJAAS])
	for _, mechanism := range l.SASL.Mechanisms {
		place := general
		if s, _ := findOverride(given, ListenerOverride{l.Name, mechanism, KeyJAAS}); s.Value != "" {
			place = jaasValue(s.Key, s.Value)
		} else if own[keyJAASFile] != "" && (len(file.modules) > 0 || file.err != nil || general.text == "") {
			place = file
		}
		if mechanism == sasl.Plain && place.key != general.key && jaasUser.MatchString(general.text) {
			l.SASL.object(Objection{
				Key: KeyJAAS, Problem: "its users cannot log in at listener " + l.Name + ", because " + place.key + " takes precedence",
				Remedy: "move the users there, or remove them",
			})
		}
		if place.err != nil && jaasUser.MatchString(place.text) {
			return fmt.Errorf("%s: %w", place.key, place.err)
		}
		loginReader{l, mechanism, place}.read()
	}
	return nil
}

func jaasValue(key, text string) jaasPlace {
	modules, err := sasl.ParseJAAS(text)
	return jaasPlace{key: key, text: text, modules: modules, err: err}
}

// jaasFile returns the section for a listener in the JAAS file. As in Java, the location may begin with = or file:.
func (r reader) jaasFile(listener, location string) jaasPlace {
	place := jaasPlace{key: keyJAASFile}
	if location == "" {
		return place
	}
	path, err := input.Path(strings.TrimPrefix(strings.TrimPrefix(location, "="), "file:"), r.home)
	if err == nil {
		place.text, err = input.ReadFile(path, maxConfigFileBytes)
	}
	if place.err = err; err != nil {
		return place
	}
	sections, err := sasl.ParseJAASFile(place.text)
	if err != nil {
		place.err = fmt.Errorf("%s: %w", path, err)
	} else if place.modules = sections[strings.ToLower(listener)+"."+jaasSection]; len(place.modules) == 0 {
		place.modules = sections[jaasSection]
	}
	return place
}

// loginReader reads the login modules for one mechanism of a listener.
type loginReader struct {
	listener  *Listener
	mechanism string
	place     jaasPlace
}

func (r loginReader) refuse(problem, remedy string) {
	r.listener.SASL.object(Objection{Key: r.place.key, Problem: "listener " + r.listener.Name + ": " + problem, Remedy: remedy, Refusal: true})
}

func (r loginReader) read() {
	class := scramModule
	switch r.mechanism {
	case sasl.Plain:
		class = plainModule
	case sasl.OAuthBearer:
		class = oauthModule
	}
	switch {
	case r.place.err != nil && class == scramModule: // SCRAM needs nothing from JAAS
		return
	case r.place.err != nil:
		r.refuse("the JAAS configuration cannot be read: "+r.place.err.Error(), "correct it, or remove the setting")
		return
	case r.place.key == keyJAASFile && len(r.place.modules) == 0 && class == plainModule:
		r.refuse("the JAAS file has no section "+jaasSection+" or "+strings.ToLower(r.listener.Name)+"."+jaasSection,
			"add the section with the users of PLAIN, or remove the setting")
	}
	if class == plainModule && r.hasUsers() {
		r.listener.SASL.Passwords = make(map[string]wire.Secret) // also if no user can be read: the cluster's users are not meant
	}
	for _, m := range r.place.modules {
		switch m.Class {
		case class:
			r.readOptions(m)
		case plainModule, scramModule, oauthModule, kerberosModule: // for another mechanism
		default:
			r.refuse(fmt.Sprintf("Troupe cannot run the login module %.200q", m.Class), "use "+class)
		}
	}
}

// hasUsers reports whether a module defines users that are meant for PLAIN.
func (r loginReader) hasUsers() bool {
	for _, m := range r.place.modules {
		for name := range m.Options {
			if strings.HasPrefix(name, userOption) && m.Class != scramModule {
				return true
			}
		}
	}
	return false
}

func (r loginReader) readOptions(m sasl.LoginModule) {
	s, tls := r.listener.SASL, make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(m.Options)) {
		value := m.Options[name]
		user, isUser := strings.CutPrefix(name, userOption)
		_, isKey := settings.LookupBrokerKey(name)
		switch {
		case harmlessOption.MatchString(name):
		case isUser && m.Class == scramModule:
			s.object(Objection{
				Key: r.place.key, Problem: "listener " + r.listener.Name + ": as in Kafka, the options user_NAME of ScramLoginModule define no users",
				Remedy: "add each user to the cluster with troupe user add",
			})
		case r.place.key == keyJAASFile && strings.Contains(value.Reveal(), "${"):
			r.refuse(fmt.Sprintf("the option %.100q refers to a property of Java, which Troupe does not have", name), "write the value itself")
		case isUser && m.Class == plainModule:
			if _, earlier := s.Passwords[user]; !earlier { // as in Kafka, the first module with the user counts
				s.Passwords[user] = value
			}
		case m.Class == oauthModule && isKey && strings.HasPrefix(name, "ssl."):
			tls[name] = value.Reveal()
		default:
			r.refuse(fmt.Sprintf("Troupe does not support the JAAS option %.100q, which may decide who can log in", name), "remove the option")
		}
	}
	if len(tls) > 0 && strings.HasPrefix(strings.ToLower(s.Tokens.KeysURL), httpsScheme) {
		r.readKeysTLS(tls)
	}
}

// readKeysTLS reads the stores for the address of the keys of OAuth tokens.
func (r loginReader) readKeysTLS(options map[string]string) {
	delete(options, "ssl.endpoint.identification.algorithm") // the host name of the issuer is always checked
	cfg, err := certs.ParseClient(options)
	if err == nil {
		_, err = certs.Open(cfg, func() time.Time { return time.Time{} }, slog.New(slog.DiscardHandler)) // the time matters only for the log
	}
	if err != nil {
		r.refuse("the options for TLS cannot be used, so the keys of OAuth tokens must come from a server with a public authority: "+err.Error(),
			"correct the options of OAuthBearerLoginModule")
		return
	}
	r.listener.SASL.KeysTLS = &cfg
}
