package objects

import "net/http"

const (
	MaxAbandonedCalls = maxAbandonedCalls
	TemporaryPrefix   = temporaryPrefix
)

var NoteProgress = noteProgress

// Classify maps an error as the directory at root does.
func Classify(root string, err error) error { return directory{root}.classify(err) }

// OpenWithMetadataService opens a bucket that gets the credentials of the instance from a mock.
func OpenWithMetadataService(url string, access Access, service string) (Store, error) {
	place, err := parse(url)
	if err != nil {
		return nil, err
	}
	return openBucket(place, access, new(http.Transport), service)
}

// OpenWithTransport opens a bucket whose requests reach only a mock.
func OpenWithTransport(url string, access Access, mock http.RoundTripper) (Store, error) {
	place, err := parse(url)
	if err != nil {
		return nil, err
	}
	return openBucket(place, access, mock, "")
}
