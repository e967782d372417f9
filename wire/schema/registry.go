package schema

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	defaultTimeout = 5 * time.Second
	maxAnswerBytes = 4 * MaxBytes // leaves room for the escapes of JSON
)

// registeredName is the file name of a schema from a registry, which names only references.
const registeredName = "(schema)"

const (
	builtInURL  = "http://built-in.invalid" // in the requests to the built-in registry, which has no address
	builtInName = "the built-in schema registry"
)

// RegistryConfig says how to reach a registry.
type RegistryConfig struct {
	URL            string        // one URL, or several of the same registry with commas between them; may contain a login
	User, Password string        // login; takes precedence over a login in the URL
	TLS            *tls.Config   // nil for the authorities of the system
	Timeout        time.Duration // for one request; 5 s if zero

	// Transport replaces the network, and with it TLS. With a Transport, an empty URL means the built-in registry.
	Transport http.RoundTripper
}

// Registry is a client of a registry with Confluent's API. It is safe for concurrent use.
type Registry struct {
	client  *sr.Client
	name    string // for errors; has no login
	timeout time.Duration
	*cache
}

// nextURL matches a comma that separates URLs, but not a comma in a password.
var nextURL = regexp.MustCompile(`(?i)\s*,\s*(https?://)`)

// NewRegistry validates the configuration. It sends no request.
func NewRegistry(config RegistryConfig) (*Registry, error) {
	if config.URL == "" && config.Transport != nil {
		config.URL = builtInURL
	}
	urls := strings.Split(nextURL.ReplaceAllString(strings.TrimSpace(config.URL), "\n$1"), "\n")
	for i, text := range urls {
		u, err := parseURL(text, config.TLS != nil)
		if err != nil {
			return nil, err
		}
		password, _ := u.User.Password()
		config.User, config.Password = cmp.Or(config.User, u.User.Username()), cmp.Or(config.Password, password)
		u.User = nil
		urls[i] = strings.TrimRight(u.String(), "/")
	}
	r := &Registry{name: "the schema registry at " + strings.Join(urls, ","), timeout: cmp.Or(config.Timeout, defaultTimeout)}
	if config.URL == builtInURL {
		r.name = builtInName
	}
	r.cache = newCache(r.load)
	if config.Transport == nil {
		config.Transport = &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config.TLS, IdleConnTimeout: time.Minute}
	}
	options := []sr.ClientOpt{sr.URLs(urls...), sr.UserAgent("troupe"), sr.HTTPClient(&http.Client{
		Transport:     boundedTransport{config.Transport},
		Timeout:       r.timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	})}
	if config.User != "" || config.Password != "" {
		options = append(options, sr.BasicAuth(config.User, config.Password))
	}
	var err error
	if r.client, err = sr.NewClient(options...); err != nil {
		return nil, err
	}
	return r, nil
}

// BuiltIn returns the built-in registry behind a transport.
func BuiltIn(transport http.RoundTripper) *Registry {
	r, _ := NewRegistry(RegistryConfig{Transport: transport}) // only a URL can be invalid
	return r
}

// parseURL never quotes the text in its error, because the text may contain a password.
func parseURL(text string, secure bool) (*url.URL, error) {
	switch {
	case strings.Contains(text, "://"):
	case secure:
		text = "https://" + text
	default:
		text = "http://" + text
	}
	u, err := url.Parse(text)
	valid := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
	if !valid || strings.ContainsAny(text, "?#") || strings.ContainsAny(u.Host+u.Path, "@,") {
		return nil, errors.New("the URL of the schema registry must look like https://HOST:PORT; " +
			"in a login before the host, write / ? # % as %2F %3F %23 %25")
	}
	return u, nil
}

// boundedTransport limits the size of answers.
type boundedTransport struct{ http.RoundTripper }

func (t boundedTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxAnswerBytes)
	}
	return response, err
}

// ByID returns the schema with the given id. For Protobuf, id.Message chooses the message.
func (r *Registry) ByID(ctx context.Context, id ID) (*Schema, error) {
	if id.GUID != "" {
		if _, err := parseUUID(id.GUID); err != nil {
			return nil, err
		}
	}
	s, _, err := r.lookup(ctx, Value, id)
	if err != nil {
		return nil, err
	}
	return s.WithIndexes(id.Message)
}

// BySubject returns the latest version of a subject, and asks the registry each time. For Protobuf, message is the name
// of a message, or empty for the first message.
func (r *Registry) BySubject(ctx context.Context, subject, message string) (s *Schema, _ ID, err error) {
	defer guard(&err)
	latest, err := r.client.SchemaByVersion(ctx, subject, -1)
	if err != nil {
		return nil, ID{}, fmt.Errorf("subject %q: %w", subject, r.explain(err))
	}
	id := ID{Number: int32(latest.ID), GUID: latest.GUID}
	if id.Number <= 0 || int(id.Number) != latest.ID {
		return nil, ID{}, fmt.Errorf("subject %q: the answer of %s has no valid schema id", subject, r.name)
	}
	kind, files, err := r.resolve(ctx, latest)
	if err == nil {
		s, err = compile(kind, files)
	}
	if err == nil {
		s, err = s.WithMessage(message)
	}
	if err != nil {
		return nil, ID{}, fmt.Errorf("subject %q: %w", subject, err)
	}
	id.Message = s.Indexes()
	return s, id, nil
}

// load fetches and compiles a schema for the cache.
func (r *Registry) load(id ID) (result loaded) {
	defer guard(&result.err)
	kind, files, err := r.fetch(id)
	if err == nil {
		result.bytes, result.outdated = sizeOf(files), func() bool { return r.hasChanged(id, kind, files) }
		result.schema, err = compile(kind, files)
	}
	if outage, down := errors.AsType[outageError](err); down {
		return loaded{err: outage, down: true}
	} else if err != nil {
		result.err = fmt.Errorf("schema %s: %w", id, err)
		result.unusable = kind != ""
	}
	return result
}

type unusableError struct{ error }

// IsUnusable reports whether an error is about a schema that exists, but lacks a reference or does not compile. Such an
// error can quote the schema.
func IsUnusable(err error) bool { return errors.As(err, new(unusableError)) }

// hasChanged reports whether the registry now has other texts for an id, or none. A failed request proves neither.
func (r *Registry) hasChanged(id ID, oldKind string, oldFiles []File) bool {
	kind, files, err := r.fetch(id)
	if err != nil {
		return errors.Is(err, errNotFound)
	}
	return kind != oldKind || !slices.Equal(files, oldFiles)
}

// fetch returns the type and the texts for an id. Several callers may wait for it, so it has a context of its own.
func (r *Registry) fetch(id ID) (kind string, files []File, err error) {
	ctx := context.Background() // each request has its timeout, and maxReferences limits their number
	var found sr.SubjectSchema
	if id.Number == 0 && id.GUID != "" {
		found, err = r.client.SchemaByGUID(ctx, id.GUID)
	} else {
		found.Schema, err = r.client.SchemaByID(ctx, int(id.Number))
	}
	if err != nil {
		return "", nil, r.explain(err)
	}
	return r.resolve(ctx, found)
}

// resolve fetches the references of a schema, and returns its type and all texts.
func (r *Registry) resolve(ctx context.Context, root sr.SubjectSchema) (kind string, files []File, err error) {
	if root.Schema.Schema == "" {
		return "", nil, fmt.Errorf("the answer of %s has no schema", r.name)
	}
	// Old records can need a version that was soft-deleted.
	files, err = r.appendReferences(sr.WithParams(ctx, sr.ShowDeleted), []File{{registeredName, root.Schema.Schema}}, root, nil)
	return strings.ToLower(root.Type.String()), files, err
}

// subjectContext matches the context of a subject such as ":.staging:orders-value".
var subjectContext = regexp.MustCompile(`^:\.[^:]*:`)

// appendReferences appends each reference once. The names in outer are the references that led here.
func (r *Registry) appendReferences(ctx context.Context, files []File, parent sr.SubjectSchema, outer []string) ([]File, error) {
	for _, reference := range parent.References {
		if slices.Contains(outer, reference.Name) {
			return nil, fmt.Errorf("reference %q is part of a cycle", reference.Name)
		}
		if slices.ContainsFunc(files, func(file File) bool { return file.Name == reference.Name }) {
			continue
		}
		if !subjectContext.MatchString(reference.Subject) {
			reference.Subject = subjectContext.FindString(parent.Subject) + reference.Subject
		}
		found, err := r.client.SchemaByVersion(ctx, reference.Subject, reference.Version)
		if err != nil {
			return nil, fmt.Errorf("reference to version %d of subject %q: %w", reference.Version, reference.Subject, r.explain(err))
		}
		files = append(files, File{reference.Name, found.Schema.Schema})
		if err := checkSize(files); err != nil {
			return nil, err
		}
		if len(found.References) > maxReferences {
			return nil, fmt.Errorf("%q has more than %d references", reference.Name, maxReferences)
		}
		if files, err = r.appendReferences(ctx, files, found, append(outer, reference.Name)); err != nil {
			return nil, err
		}
	}
	return files, nil
}

var errNotFound = errors.New("not found")

// outageError is a failure that requests for all other schemas would have, too.
type outageError struct{ error }

// explain words the error of a request. It quotes only the built-in registry, since an address may be that of another server.
func (r *Registry) explain(err error) error {
	describe := func(format string, args ...any) error {
		return fmt.Errorf("%s %s", r.name, fmt.Sprintf(format, args...))
	}
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		status := fmt.Sprintf("HTTP %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
		if r.name == builtInName {
			status = answer.Message
		}
		switch code := answer.StatusCode; {
		case code == http.StatusNotFound:
			return fmt.Errorf("%w in %s", errNotFound, r.name)
		case code == http.StatusUnauthorized:
			return outageError{describe("needs a valid user and password (%s)", status)}
		case code == http.StatusForbidden: // the user may have access to other schemas
			return describe("needs a valid user and password with access to this schema (%s)", status)
		case code == http.StatusBadRequest && strings.Contains(string(answer.Raw), "HTTPS"): // as the servers of Go and nginx answer
			return outageError{describe("needs TLS: begin its URL with https://")}
		case code < http.StatusBadRequest:
			return outageError{describe("redirects to another address (%s); use that address as its URL", status)}
		case code == http.StatusTooManyRequests || code > http.StatusInternalServerError || answer.ErrorCode == codeNoLeader:
			return outageError{describe("is not available (%s)", status)}
		}
		return describe("answers with %s", status)
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return describe("answers with more than %d bytes", maxAnswerBytes)
	}
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return outageError{describe("does not answer within %v", r.timeout)}
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return outageError{describe("does not use TLS: begin its URL with http://")}
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok && r.name != builtInName {
		return outageError{describe("has a certificate of an unknown authority: name the authority's file in schema.registry.ssl.truststore.location")}
	}
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return outageError{describe("cannot be reached: %v", failure.Err)}
	}
	return describe("gives an answer that is not valid: %v", err)
}
