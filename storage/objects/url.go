package objects

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const urlForms = "use file:///DIRECTORY or s3://BUCKET/PREFIX"

var bucketName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{1,61}[a-zA-Z0-9]$`)

// ParseURL validates the URL of a store, and returns its normal form: file:///DIRECTORY, s3://BUCKET or s3://BUCKET/PREFIX.
// It also accepts an absolute path, in which a percent sign is no escape. An error never has a part of the text, which may
// contain a password.
func ParseURL(text string) (string, error) {
	place, err := parse(text)
	if err != nil {
		return "", err
	}
	return place.String(), nil
}

// Open returns the store at a URL. It uses neither the network nor the disk. The store needs no closing.
func Open(url string, access Access) (Store, error) {
	place, err := parse(url)
	if err != nil {
		return nil, err
	}
	if place.Scheme == "s3" {
		transport, err := sharedTransport()
		if err != nil {
			return nil, err
		}
		return openBucket(place, access, transport, "")
	}
	return openDirectory(place), nil
}

func parse(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil, errors.New("the URL is empty: " + urlForms)
	}
	place := &url.URL{Scheme: "file", Path: "/" + filepath.ToSlash(text)}
	if !filepath.IsAbs(text) {
		var err error
		if place, err = split(text); err != nil {
			return nil, err
		}
	}
	if !utf8.ValidString(place.Path) || strings.ContainsFunc(place.Path, unicode.IsControl) {
		return nil, errors.New("the URL has a control character, or is not valid UTF-8")
	}
	place.Path = path.Clean("/" + place.Path)
	if place.Scheme == "s3" {
		place.Path = strings.TrimSuffix(place.Path, "/")
	}
	return place, nil
}

// split returns the scheme, the bucket and the path of a URL.
func split(text string) (*url.URL, error) {
	scheme, rest, hasScheme := strings.Cut(text, ":")
	scheme = strings.ToLower(scheme)
	rest, hasHost := strings.CutPrefix(rest, "//")
	host, escaped, _ := strings.Cut(rest, "/")
	unescaped, err := url.PathUnescape(escaped)
	switch {
	case !hasScheme:
		return nil, errors.New("the URL has no scheme, and is not an absolute path: " + urlForms)
	case scheme == "http" || scheme == "https":
		return nil, errors.New("the URL must not begin with http or https: use s3://BUCKET/PREFIX, and set the endpoint of S3 to the server")
	case scheme != "file" && scheme != "s3":
		return nil, errors.New("the URL has an unknown scheme: " + urlForms)
	case strings.Contains(host, "@") || strings.Contains(host, ":") && strings.Contains(rest, "@"):
		return nil, errors.New("the URL must not have a user or a password: the access key of S3 has settings of its own")
	case strings.ContainsAny(rest, "?#"):
		return nil, errors.New("the URL must not have a query or a fragment: in a name, write ? as %3F and # as %23")
	case err != nil:
		return nil, errors.New("the URL has an invalid escape: in a name, write % as %25")
	case scheme == "s3":
		return &url.URL{Scheme: scheme, Host: host, Path: unescaped}, validateBucket(hasHost, host, unescaped)
	case !strings.Contains(rest, "/") || host != "" && (!hasHost || !strings.EqualFold(host, "localhost")):
		return nil, errors.New("the URL of a directory needs an absolute path, and so three slashes, as in file:///mnt/backups")
	}
	return &url.URL{Scheme: scheme, Path: unescaped}, nil
}

func validateBucket(hasHost bool, name, prefix string) error {
	switch {
	case !hasHost || name == "":
		return errors.New("the URL has no bucket: use s3://BUCKET/PREFIX")
	case strings.Contains(name, ":"):
		return errors.New("the URL has a server in place of the bucket: use s3://BUCKET/PREFIX, and set the endpoint of S3 to the server")
	case !bucketName.MatchString(name) || strings.Contains(name, ".."):
		return errors.New("the URL has an invalid name of a bucket: a name has 3 to 63 letters, digits, dots and hyphens")
	case slices.Contains(strings.Split(prefix, "/"), ".."):
		return errors.New("the prefix in the URL must not have the part \"..\"")
	}
	return nil
}

// ValidateKey returns an error that wraps ErrRefused, unless every store accepts the key. The parts of a key are not
// empty, do not begin with a dot, and have neither a backslash, a colon nor a control character. So a key from a damaged
// manifest cannot name a file outside the store.
func ValidateKey(key string) error {
	hasForbidden := strings.ContainsAny(key, `\:`) || strings.ContainsFunc(key, unicode.IsControl)
	if !fs.ValidPath(key) || strings.Contains("/"+key, "/.") || hasForbidden {
		return fmt.Errorf("%w: %q is not a valid key", ErrRefused, key)
	}
	return nil
}

// ValidatePrefix is ValidateKey for a prefix, which is "", or a key and a slash.
func ValidatePrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	if key, found := strings.CutSuffix(prefix, "/"); found {
		return ValidateKey(key)
	}
	return fmt.Errorf("%w: the prefix %q does not end with a slash", ErrRefused, prefix)
}

// ValidateRange is ValidateKey for the arguments of Get.
func ValidateRange(key string, position int64) error {
	if position < 0 {
		return fmt.Errorf("%w: position %d in %q is negative", ErrRefused, position, key)
	}
	return ValidateKey(key)
}
