// Package objects stores objects that never change: in a directory, in a bucket of S3, or in memory for tests.
package objects

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Store has objects by key. A key is a path with slashes, relative to the URL of the store; see ValidateKey. All methods
// may be called concurrently. They return once their context ends, also if the store hangs. They do not retry;
// see Retrying.
type Store interface {
	// Put stores an object atomically and durably, and replaces one with the same key. The object may exist after an error,
	// or appear later. The caller may change content once Put has returned: the changed bytes reach no object.
	Put(ctx context.Context, key string, content []byte) error
	// Get reads a part of an object. A negative length means the rest. If the object is shorter, the reader ends early.
	Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error)
	// List returns the objects below a prefix, which is "" or ends with a slash. They are sorted by key.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Folders returns the names of the folders directly below a prefix, sorted, and without slashes. A folder may be
	// empty: some servers remove folders late, and a directory keeps them after a crash.
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Delete removes objects durably. A missing object is no error.
	Delete(ctx context.Context, keys ...string) error
}

// Object describes an object in a Store.
type Object struct {
	Key      string
	Bytes    int64
	Modified time.Time // by the clock of the store
}

// The errors of a Store wrap one of these if a repetition of the call would fail too. The text of each error names the
// place and the cause, and never has a credential.
var (
	ErrNotFound = errors.New("the object is missing")
	ErrRefused  = errors.New("the store refuses access") // also if the bucket or the directory does not exist
	ErrFull     = errors.New("the store is full")
)

// ErrBusy is wrapped by the error of a store that asks its clients to come back later, as with status 503.
var ErrBusy = errors.New("the store is busy")

// Access says how to reach the stores with the scheme s3.
type Access struct {
	Endpoint string // URL such as https://minio.example:9000; "" for AWS
	Region   string
	// Credentials is the source of the credentials: "static" for the next three fields, or "instance" for the role of the
	// machine, container or pod. Only "instance" contacts the instance metadata service.
	Credentials     string
	AccessKeyID     string
	SecretAccessKey wire.Secret
	SessionToken    wire.Secret // only for temporary keys

	Addressing string // place of the bucket in a URL: "path", "virtual" for the host, or "auto" or "" to go by the endpoint
	KMSKeyID   string // key for SSE-KMS; "" for the default encryption of the bucket
}
