package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cmd/input"
)

// maxConfigFileBytes limits a configuration file. A larger file is probably the wrong one.
const maxConfigFileBytes = 1 << 20

// Setting is a key with its value and its origin. Error messages show the origin.
type Setting struct {
	Key, Value string
	Origin     string // for example "--listen", "TROUPE_LISTENERS" or "server.properties:12"
}

// Canonical returns the setting without spaces around its key and value, and with the key for which an alias stands.
func (s Setting) Canonical() Setting {
	s.Key, s.Value = strings.TrimSpace(s.Key), strings.TrimSpace(s.Value)
	s.Key = cmp.Or(aliases[s.Key], s.Key)
	return s
}

// Overridden is a setting that has no effect, because a setting from another origin takes precedence. It leaves out the
// values, which may be secrets.
type Overridden struct {
	Key    string
	Origin string // origin of the setting without effect
	By     string // origin of the setting that takes precedence
}

// Sources holds all settings of a broker. Flags take precedence over the environment, the environment over the file, and the
// file over the defaults. In the environment, TROUPE_ variables take precedence over KAFKA_ variables, but TROUPE_DEFAULT_
// variables are defaults. If a source sets a key twice, the last setting counts.
type Sources struct {
	Flags   []Setting
	Environ []string // in the form of os.Environ
	File    string   // a YAML file or a server.properties; "" for none
}

// loader combines the sources into one setting for each key.
type loader struct {
	environ  []string
	root     string                 // value of imageRootVariable
	hostName string                 // name of the machine
	mounted  func(path string) bool // isMountPoint, except in tests
	upgraded bool                   // result of isUpgraded

	settings   map[string]Setting
	formerData []Setting // values of log.dirs with which the broker may have run before: see keepData
	resolved   []resolved
	used       []string // variables that have an effect, although they name no key
	overridden []Overridden
	objections []Objection
}

// Load combines the sources into a Config. The error lists every problem on a line of its own, each with a hint how to
// solve it.
func Load(sources Sources) (Config, error) {
	host, _ := os.Hostname() // after an error, an advertised listener without a host is invalid
	l := loader{hostName: host, mounted: isMountPoint}
	return l.load(sources)
}

func (l *loader) load(sources Sources) (Config, error) {
	l.environ, l.settings = sources.Environ, make(map[string]Setting)
	l.root = l.variable(imageRootVariable)
	file, err := readSource(sources.File, homeOf(l.environ))
	if err != nil {
		return Config{}, err
	}
	kafka, unknown, err := kafkaVariables(l.environ, filepath.Join(l.root, imageSecrets))
	if err != nil {
		return Config{}, err
	}
	own, defaults := slices.Concat(environmentSettings(l.environ), sources.Flags), defaultSettings(l.environ)
	l.upgraded = l.isUpgraded(slices.Concat(file, kafka, own), defaults[KeyData])
	if sources.File == "" {
		if file, err = l.readMountedFile(); err != nil {
			return Config{}, err
		}
	}
	l.add(slices.Concat(l.rankLogDir(slices.Concat(file, kafka)), own)...)
	l.resolveReferences(defaults)
	l.objectToScripts()
	l.applyOldAddresses(defaults[KeyListen])
	l.advertiseAsBitnami(defaults)
	l.applyDefaults(defaults)
	l.advertiseHostName()
	l.chooseData(defaults[KeyData])
	users, topics := l.applyBitnami(), l.readFirstTopics()

	config, err := newConfig(l.settings, reader{home: homeOf(l.environ), names: l.names()})
	if err != nil {
		return Config{}, l.explain(err)
	}
	config.scramUsers, config.FirstTopics, config.InImage = users, topics, l.root != ""
	l.objectToZooKeeper(config)
	l.objectToDirectories(config.Data)
	if err := l.checkServiceDirectories(config); err != nil {
		return Config{}, l.hideInError(err)
	}
	l.hideInConfig(&config)
	config.Unknown = slices.DeleteFunc(unknown, func(name string) bool { return slices.Contains(l.used, name) })
	config.Overridden = l.overridden
	slices.SortStableFunc(config.Overridden, func(a, b Overridden) int { return strings.Compare(a.Key, b.Key) })
	config.Objections = append(l.objections, config.Objections...)
	return config, nil
}

// explain adds the refusals to an error of newConfig. They are often its cause, as with a reference that has no value.
func (l *loader) explain(err error) error {
	refusals := slices.DeleteFunc(l.objections, func(o Objection) bool { return !o.Refusal })
	if len(refusals) == 0 {
		return l.hideInError(err)
	}
	return errors.Join(errors.New((&RefusedError{refusals}).Error()), l.hideInError(err))
}

// readSource returns the settings in Sources.File.
func readSource(file, home string) ([]Setting, error) {
	if file == "" {
		return nil, nil
	}
	path, err := input.Path(file, home)
	if err != nil {
		return nil, fmt.Errorf("configuration file: %w", err)
	}
	return ReadFile(path)
}

// add adds settings that take precedence over the earlier ones.
func (l *loader) add(settings ...Setting) {
	for _, s := range settings {
		s = s.Canonical()
		if earlier, found := l.settings[s.Key]; found {
			l.noteOverride(earlier, s)
		}
		l.settings[s.Key] = s
	}
}

// noteOverride records that a setting has no effect because of another one, unless both say the same.
func (l *loader) noteOverride(loses, wins Setting) {
	if loses.Value != wins.Value && loses.Origin != wins.Origin {
		l.overridden = append(l.overridden, Overridden{Key: loses.Key, Origin: loses.Origin, By: wins.Origin})
	}
}

func (l *loader) names() listenerNames {
	return listenerNames{controllers: l.settings[keyControllerNames].Value, protocols: l.settings[keyProtocols].Value}
}

func (l *loader) warn(key, problem, remedy string) {
	l.objections = append(l.objections, Objection{Key: key, Problem: problem, Remedy: remedy})
}

func (l *loader) refuse(key, problem, remedy string) {
	l.objections = append(l.objections, Objection{Key: key, Problem: problem, Remedy: remedy, Refusal: true})
}

// ReadFile reads the settings in a file: YAML from .yaml and .yml files, and properties from all others.
func ReadFile(path string) ([]Setting, error) {
	text, err := input.ReadFile(path, maxConfigFileBytes)
	if err != nil {
		return nil, fmt.Errorf("configuration file: %w", err)
	}
	var settings []Setting
	switch strings.ToLower(filepath.Ext(path)) {
	case ".yaml", ".yml":
		settings, err = yamlSettings(text, path)
	default:
		settings, err = propertiesSettings(text, path)
	}
	if err != nil {
		// Errors of the YAML parser have several lines. Join them, because the error must fit on one line.
		return nil, fmt.Errorf("configuration file %s: %s", path, strings.Join(strings.Fields(err.Error()), " "))
	}
	return settings, nil
}

func propertiesSettings(text, path string) ([]Setting, error) {
	properties, err := parseProperties(text)
	if err != nil {
		return nil, err
	}
	settings := make([]Setting, 0, len(properties))
	for _, p := range properties {
		settings = append(settings, Setting{Key: p.key, Value: p.value, Origin: fmt.Sprintf("%s:%d", path, p.line)})
	}
	return settings, nil
}
