package config

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cmd/input"
)

// A value may refer to a variable or a file, with the syntax of Kafka's config.providers:
//
//	${env:NAME}             a variable of the environment
//	${file:PATH:KEY}        a key in a properties file
//	${directory:PATH:NAME}  the content of a file in a directory
//
// The operator chooses the names of the providers. Only Load resolves references, so a client cannot read a
// variable or a file of the broker through a setting that it changes.

const (
	keyProviders    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// reference matches ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY}.
var reference = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)

// provider returns the value for the path and the key of a reference. Its errors contain no value.
type provider func(path, key string) (string, error)

// resolved is a setting whose value has come from a provider.
type resolved struct {
	written Setting  // with the references, and with the origin of the resolved setting
	values  []string // results of the providers
}

// resolveReferences replaces the references in the user's settings and in the defaults.
func (l *loader) resolveReferences(defaults map[string]Setting) {
	own := make(map[string]string) // settings of the providers
	for _, settings := range []map[string]Setting{defaults, l.settings} {
		for key, s := range settings {
			if key == keyProviders {
				own[key] = s.Value
			} else if strings.HasPrefix(key, keyProviders+".") {
				own[key] = s.Value
				delete(settings, key)
			}
		}
	}
	providers := make(map[string]provider)
	for _, name := range splitList(own[keyProviders]) {
		providers[name] = l.newProvider(keyProviders+"."+name+".", own)
	}
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		if _, overridden := l.settings[key]; !overridden {
			l.resolve(defaults, key, providers)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		l.resolve(l.settings, key, providers)
	}
}

// resolve replaces the references in one setting. As in Kafka, a reference without a value stays as it is, and the
// result of a provider is not searched for further references.
func (l *loader) resolve(settings map[string]Setting, key string, providers map[string]provider) {
	s := settings[key]
	var values []string
	unresolved := func(text string) string {
		if strings.HasSuffix(key, KeyJAAS) { // the text of the reference must not become a valid password
			return "unresolved" + rand.Text()
		}
		return text
	}
	value := reference.ReplaceAllStringFunc(s.Value, func(text string) string {
		parts := reference.FindStringSubmatch(text)
		get, named := providers[parts[1]]
		if !named { // the text may be a part of a password, so the objection leaves it out
			l.refuse(key, "the value has a reference ${...} to a provider that "+keyProviders+" does not name",
				"add the provider to "+keyProviders+", and set "+keyProviders+".NAME.class")
			return unresolved(text)
		}
		value, err := get(parts[2], parts[3])
		if err != nil {
			l.refuse(key, fmt.Sprintf("%s cannot be resolved: %v", text, err), "correct the reference, or provide its value")
			return unresolved(text)
		}
		values = append(values, strings.TrimSpace(value))
		return value
	})
	if len(values) > 0 || value != s.Value {
		if key == KeyData {
			l.formerData = append(l.formerData, s)
		}
		s.Origin = cmp.Or(s.Origin, key) + " (" + key + ")"
		l.resolved = append(l.resolved, resolved{written: s, values: values})
		settings[key] = Setting{Key: key, Value: strings.TrimSpace(value), Origin: s.Origin}
	}
}

// newProvider returns the provider whose settings begin with a prefix. If these settings are not valid, the provider
// resolves nothing, so that each reference to it is refused.
func (l *loader) newProvider(prefix string, own map[string]string) provider {
	invalid := func(key, problem, remedy string) provider {
		ofLimit := key != prefix+"class"
		l.objections = append(l.objections, Objection{Key: key, Problem: problem, Remedy: remedy, Refusal: ofLimit})
		return func(string, string) (string, error) { return "", errors.New(key + " is not valid") }
	}
	limitKey, build := prefix+"param.allowed.paths", fileProvider
	switch class := own[prefix+"class"]; class {
	case providerPackage + "FileConfigProvider":
	case providerPackage + "DirectoryConfigProvider":
		build = directoryProvider
	case providerPackage + "EnvVarConfigProvider":
		limitKey, build = prefix+"param.allowlist.pattern", l.variableProvider
	default:
		return invalid(prefix+"class", fmt.Sprintf("Troupe cannot run Java classes, and has no provider %q", class),
			"write "+providerPackage+"EnvVarConfigProvider, or FileConfigProvider or DirectoryConfigProvider of that package")
	}
	for _, key := range slices.Sorted(maps.Keys(own)) {
		if strings.HasPrefix(key, prefix) && key != prefix+"class" && key != limitKey {
			return invalid(key, "the provider has no such parameter", "remove it, or write "+limitKey)
		}
	}
	p, err := build(own[limitKey])
	if err != nil {
		return invalid(limitKey, err.Error(), "correct the value")
	}
	return p
}

// variableProvider returns a provider of the variables whose whole names match a pattern, or of all variables.
func (l *loader) variableProvider(pattern string) (provider, error) {
	allowed, err := regexp.Compile("^(?:" + cmp.Or(pattern, ".*") + ")$")
	return func(path, name string) (string, error) {
		value, set := lookupVariable(l.environ, name)
		switch {
		case path != "":
			return "", errors.New("a reference to a variable has no path and no default")
		case !allowed.MatchString(name):
			return "", errors.New("allowlist.pattern does not match the variable")
		case !set:
			return "", errors.New("the variable is not set")
		}
		return value, nil
	}, err
}

// fileProvider returns a provider of the keys in properties files.
func fileProvider(allowedPaths string) (provider, error) {
	read, err := readerWithin(allowedPaths)
	return func(path, key string) (string, error) {
		text, err := read(path)
		if err != nil {
			return "", err
		}
		properties, err := parseProperties(text)
		if err != nil { // the parser's error may quote the file
			return "", errors.New("the file is not a properties file")
		}
		for _, p := range slices.Backward(properties) {
			if p.key == key {
				return p.value, nil
			}
		}
		return "", errors.New("the file has no such key")
	}, err
}

// directoryProvider returns a provider of the files in directories.
func directoryProvider(allowedPaths string) (provider, error) {
	read, err := readerWithin(allowedPaths)
	return func(path, name string) (string, error) {
		if path == "" || name != filepath.Base(name) {
			return "", errors.New("the reference needs a directory and the name of a file in it")
		}
		return read(filepath.Join(path, name))
	}, err
}

// readerWithin returns a function that reads only files at or below a list of paths. An empty list allows all files. A
// symbolic link counts as its target.
func readerWithin(allowedPaths string) (func(path string) (string, error), error) {
	var allowed []string
	for _, path := range splitList(allowedPaths) {
		target, err := filepath.EvalSymlinks(path)
		if err != nil || !filepath.IsAbs(path) {
			return nil, fmt.Errorf("%q is not an absolute path that exists", path)
		}
		allowed = append(allowed, target)
	}
	return func(path string) (string, error) {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return "", err
		}
		target, err := filepath.EvalSymlinks(absolute)
		if err != nil {
			return "", err
		}
		contains := func(dir string) bool {
			rest, err := filepath.Rel(dir, target)
			return err == nil && filepath.IsLocal(rest)
		}
		if len(allowed) > 0 && !slices.ContainsFunc(allowed, contains) {
			return "", errors.New("the file is outside of allowed.paths")
		}
		return input.ReadFile(target, maxConfigFileBytes)
	}, nil
}

// minHiddenBytes is the length from which hideValues finds a value in any text. Shorter values also occur in a text by
// chance.
const minHiddenBytes = 6

// hideValues removes the values of providers from a text.
func (l *loader) hideValues(text string) string {
	for _, r := range l.resolved {
		for _, value := range r.values {
			if len(value) >= minHiddenBytes {
				text = strings.ReplaceAll(text, value, "[value of "+r.written.Key+"]")
			}
		}
	}
	return text
}

// hideInError returns an error of newConfig without the values of providers. A reference may lead to a secret by
// mistake, and an error about a value quotes it.
func (l *loader) hideInError(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok { // only the list itself, not a wrapped one
		var hidden []error
		for _, part := range joined.Unwrap() {
			hidden = append(hidden, l.hideInError(part))
		}
		return errors.Join(hidden...)
	}
	for _, r := range l.resolved {
		if strings.HasPrefix(err.Error(), r.written.Origin+": ") {
			return fmt.Errorf("%s: the key or its value is not valid; the value comes from %s, and is not shown", r.written.Origin, keyProviders)
		}
	}
	if text := l.hideValues(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}

// hideInConfig removes the values of providers from the objections, and from the keys without effect. The broker cannot
// know whether such a key has a secret. Config.Static never has the value of a key that is known as a password.
func (l *loader) hideInConfig(c *Config) {
	for _, r := range l.resolved {
		key := r.written.Key
		if _, shown := c.Static[key]; shown && slices.Contains(c.Ignored, key) && key != keyInsideListener {
			c.Static[key] = "hidden"
		}
	}
	for i, o := range c.Objections {
		c.Objections[i].Problem, c.Objections[i].Remedy = l.hideValues(o.Problem), l.hideValues(o.Remedy)
	}
}
