package objects

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const (
	awsEndpoint   = "https://s3.amazonaws.com" // the library derives the endpoint of the region from it
	defaultRegion = "us-east-1"

	// credentialsLimit limits each request for the credentials of the machine. The library does not end it with the context.
	credentialsLimit = 3 * time.Second
)

// sharedTransport has the connections of all buckets, so that a store needs no closing.
var sharedTransport = sync.OnceValues(func() (*http.Transport, error) { return minio.DefaultTransport(true) })

var lookups = map[string]minio.BucketLookupType{
	"auto": minio.BucketLookupAuto, "path": minio.BucketLookupPath, "virtual": minio.BucketLookupDNS,
}

// bucket is a Store in S3.
type bucket struct {
	client   *minio.Client
	name     string
	prefix   string // "", or ends with a slash
	endpoint string // for errors
	access   Access
	putting  minio.PutObjectOptions
}

// openBucket returns a bucket. metadataService is "" except in tests.
func openBucket(place *url.URL, access Access, transport http.RoundTripper, metadataService string) (Store, error) {
	endpoint, err := parseEndpoint(access.Endpoint)
	if err != nil {
		return nil, err
	}
	lookup, known := lookups[cmp.Or(access.Addressing, "auto")]
	if !known {
		return nil, errors.New("the addressing of S3 must be \"auto\", \"path\" or \"virtual\"")
	}
	options := &minio.Options{
		Secure: endpoint.Scheme == "https", Transport: checkedAnswers{transport}, MaxRetries: 1, BucketLookup: lookup,
		Region: cmp.Or(access.Region, s3utils.GetRegionFromURL(*endpoint), defaultRegion),
	}
	// Neither source falls back on another one, so static keys never lead to the instance metadata service.
	switch access.Credentials {
	case "", "static":
		if access.AccessKeyID == "" || access.SecretAccessKey.Reveal() == "" {
			return nil, fmt.Errorf("%s has no credentials: set the access key id and the secret access key of S3, "+
				"or choose the credentials \"instance\"", place)
		}
		options.Creds = credentials.NewStaticV4(access.AccessKeyID, access.SecretAccessKey.Reveal(), access.SessionToken.Reveal())
	case "instance":
		options.Creds = credentials.New(&instanceRole{credentials.IAM{
			Endpoint: metadataService, Region: access.Region, Client: &http.Client{Transport: transport, Timeout: credentialsLimit},
		}})
	default:
		return nil, errors.New("the source of the credentials of S3 must be \"static\" or \"instance\"")
	}
	regional := s3utils.GetRegionFromURL(*endpoint) != ""
	if regional && strings.HasPrefix(endpoint.Host, "s3") && !strings.HasPrefix(endpoint.Host, "s3express") {
		options.Transport = givenHost{options.Transport, endpoint.Host, place.Host, options.Region, options.Creds}
	}
	client, err := minio.New(endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("use the endpoint %s: %w", endpoint, err)
	}
	client.SetS3EnableDualstack(!regional || strings.Contains(endpoint.Host, "dualstack"))
	putting := minio.PutObjectOptions{DisableContentSha256: true}
	if access.KMSKeyID != "" {
		putting.ServerSideEncryption, _ = encrypt.NewSSEKMS(access.KMSKeyID, nil) // fails only with a context
	}
	prefix := strings.TrimPrefix(place.Path+"/", "/")
	return &bucket{client: client, name: place.Host, prefix: prefix, endpoint: endpoint.String(), access: access, putting: putting}, nil
}

// parseEndpoint returns the scheme and the host of an endpoint. An error has no part of the text.
func parseEndpoint(text string) (*url.URL, error) {
	text = cmp.Or(strings.TrimSpace(text), awsEndpoint)
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	endpoint, err := url.Parse(text)
	switch {
	case strings.Contains(text, "@"):
		return nil, errors.New("the endpoint of S3 must not have a user or a password: the access key has settings of its own")
	case err != nil || endpoint.Hostname() == "" || endpoint.Scheme != "http" && endpoint.Scheme != "https":
		return nil, errors.New("the endpoint of S3 is not a URL such as https://minio.example:9000")
	case strings.Trim(endpoint.Path, "/") != "" || strings.ContainsAny(text, "?#"):
		return nil, errors.New("the endpoint of S3 must have neither a path nor a query: the bucket belongs in s3://BUCKET/PREFIX")
	}
	return &url.URL{Scheme: endpoint.Scheme, Host: strings.ToLower(endpoint.Host)}, nil
}

// instanceRole gets the credentials of the machine, container or pod. Its errors differ from those of the bucket.
type instanceRole struct{ credentials.IAM }

func (r *instanceRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := r.IAM.RetrieveWithCredContext(cc)
	if err != nil {
		return value, errors.New("cannot get the credentials of the instance: " + err.Error())
	}
	return value, nil
}

// Put sends one request, since the parts of an abandoned multipart upload are billed but not listed. The request has
// Content-MD5 as its only checksum, which all stores understand.
func (b *bucket) Put(ctx context.Context, key string, content []byte) error {
	if err := ValidateKey(key); err != nil {
		return err
	}
	sum := md5.Sum(content)
	body := &upload{ctx: ctx, rest: bytes.NewReader(content)}
	defer body.end()
	_, err := minio.Core{Client: b.client}.PutObject(ctx, b.name, b.prefix+key, body, int64(len(content)),
		base64.StdEncoding.EncodeToString(sum[:]), "", b.putting)
	return b.explain(ctx, "write", key, err)
}

// upload is the body of a put. Package http may read a body after the request has returned.
type upload struct {
	ctx  context.Context
	mu   sync.Mutex
	rest *bytes.Reader
}

func (u *upload) Read(p []byte) (int, error) {
	noteProgress(u.ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.rest.Read(p)
}

func (u *upload) end() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rest.Reset(nil)
}

func (b *bucket) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := ValidateRange(key, position); err != nil {
		return nil, err
	}
	var options minio.GetObjectOptions
	if length >= 0 && length < math.MaxInt64-position {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", position, position+max(length, 1)-1)) // a range cannot be empty
	} else if length = math.MaxInt64; position > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", position))
	}
	body, _, header, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+key, options)
	if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
		return http.NoBody, nil
	} else if err != nil {
		return nil, b.explain(ctx, "read", key, err)
	}
	if position > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", position)) {
		_ = body.Close() // it has the wrong bytes
		return nil, b.explain(ctx, "read", key, errors.New("the store ignores the range of a request"))
	}
	return &download{io.LimitReader(body, length), body, func(err error) error { return b.explain(ctx, "read", key, err) }}, nil
}

// download is the body of a get, with errors that name the object.
type download struct {
	part io.Reader
	io.Closer
	explain func(error) error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.part.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) { // a caller of io.ReadFull would take it for a short object
		err = errors.New("the connection has ended before the object")
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = d.explain(err)
	}
	return n, err
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	found, err := b.list(ctx, prefix, true)
	// Some tools make an empty object with a slash at its end for each folder.
	found = slices.DeleteFunc(found, func(o Object) bool { return ValidateKey(o.Key) != nil })
	sortByKey(found)
	return found, err
}

func (b *bucket) Folders(ctx context.Context, prefix string) ([]string, error) {
	found, err := b.list(ctx, prefix, false)
	var names []string
	for _, o := range found {
		if name, isFolder := strings.CutSuffix(o.Key[len(prefix):], "/"); isFolder && ValidateKey(name) == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

func (b *bucket) list(ctx context.Context, prefix string, recursive bool) ([]Object, error) {
	if err := ValidatePrefix(prefix); err != nil {
		return nil, err
	}
	var found []Object
	options := minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: recursive, FetchOwner: new(false)}
	for info := range b.client.ListObjectsIter(ctx, b.name, options) {
		if info.Err != nil {
			return nil, b.explain(ctx, "list", prefix, info.Err)
		}
		noteProgress(ctx)
		if strings.HasPrefix(info.Key, options.Prefix) {
			found = append(found, Object{Key: info.Key[len(b.prefix):], Bytes: info.Size, Modified: info.LastModified})
		}
	}
	if ctx.Err() != nil { // the library then ends the listing early, without an error
		return nil, b.explain(ctx, "list", prefix, ctx.Err())
	}
	return found, nil
}

func (b *bucket) Delete(ctx context.Context, keys ...string) error {
	var doomed []minio.ObjectInfo
	for _, key := range keys {
		if err := ValidateKey(key); err != nil {
			return err
		}
		doomed = append(doomed, minio.ObjectInfo{Key: b.prefix + key})
	}
	results, err := b.client.RemoveObjectsWithIter(ctx, b.name, slices.Values(doomed), minio.RemoveObjectsOptions{})
	if err != nil {
		return b.explain(ctx, "delete in", "", err)
	}
	for result := range results {
		if result.Err != nil && minio.ToErrorResponse(result.Err).Code != minio.NoSuchKey {
			return b.explain(ctx, "delete", strings.TrimPrefix(result.ObjectName, b.prefix), result.Err)
		}
		noteProgress(ctx)
	}
	return b.explain(ctx, "delete in", "", ctx.Err()) // the library ends early without an error
}

// explain adds the place to an error, and wraps the error of this package that fits. It returns nil for nil.
func (b *bucket) explain(ctx context.Context, verb, key string, err error) error {
	if err == nil {
		return nil
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // without the URL, which repeats the place
	}
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	answer, isAnswer := errors.AsType[minio.ErrorResponse](err)
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case isUntrusted || errors.Is(err, http.ErrSchemeMismatch):
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	case isAnswer && answer.Code == minio.NoSuchKey && verb == "read":
		err = ErrNotFound
	case isAnswer:
		if kind := kindOf(answer); kind != nil {
			err = fmt.Errorf("%w: %s", kind, b.describe(answer))
		} else {
			err = errors.New(b.describe(answer))
		}
	}
	return fmt.Errorf("%s s3://%s/%s%s at %s: %w", verb, b.name, b.prefix, key, b.endpoint, err)
}

// kindOf returns ErrFull, ErrRefused, ErrBusy, or nil for other passing errors. The error of one key in a bulk delete
// has a code, but no status.
func kindOf(answer minio.ErrorResponse) error {
	switch answer.Code {
	case "QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded", "InsufficientCapacity":
		return ErrFull
	case minio.AccessDenied:
		return ErrRefused
	case "RequestTimeout", "BadDigest", "IncompleteBody", "OperationAborted", "ConditionalRequestConflict", "ExpiredToken":
		return nil
	}
	switch status := answer.StatusCode; {
	case status == http.StatusInsufficientStorage:
		return ErrFull
	case status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests:
		return ErrBusy
	case status == http.StatusRequestTimeout || status == http.StatusTemporaryRedirect:
		return nil
	case status >= 300 && status < 500 || status == http.StatusNotImplemented:
		return ErrRefused
	}
	return nil
}

// describe returns the cause that the store has answered, in one line and without credentials.
func (b *bucket) describe(answer minio.ErrorResponse) string {
	if strings.HasPrefix(answer.Code, fmt.Sprint(answer.StatusCode)) {
		return "HTTP status " + answer.Code // the message is the page of a proxy, which may show the request
	}
	message := answer.Error()
	for _, credential := range []string{b.access.SessionToken.Reveal(), b.access.SecretAccessKey.Reveal(), b.access.AccessKeyID} {
		if credential != "" {
			message = strings.ReplaceAll(message, credential, "hidden")
		}
	}
	text := fmt.Sprintf("%s: %.300s", answer.Code, strings.TrimSuffix(strings.Join(strings.Fields(message), " "), "."))
	if answer.Region != "" && answer.Region != cmp.Or(b.access.Region, defaultRegion) {
		text += " (the region of the bucket is " + answer.Region + ")"
	}
	return text
}
