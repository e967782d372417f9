// Package bucket is a mock of S3 on the loopback interface, which can be slow, fail and hang. It serves a directory, as
// far as backups and tiered storage need it, and checks no signature.
package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

const (
	name       = "bucket"
	url        = "s3://" + name
	credential = "mock"
)

// Server serves one bucket.
type Server struct {
	Dir     string
	Objects objects.Store // content of the bucket, without faults and counts

	Requests  atomic.Int64
	Uploads   atomic.Int64 // puts of objects with records
	Downloads atomic.Int64 // gets of such objects
	Disturbed atomic.Int64 // requests that a fault has hit

	// Forgets keeps only the size of new objects with records, which then read as zeros. A real store does not use the processors of
	// the clients to keep them.
	Forgets atomic.Bool

	endpoint string
	server   http.Server
	faults   faults
}

// Start serves a directory, which it creates if necessary.
func Start(dir string) (_ *Server, err error) {
	s := new(Server)
	if s.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return nil, err
	}
	if s.Objects, err = objects.Open(s.Dir, objects.Access{}); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s.endpoint, s.server.Handler = "http://"+listener.Addr().String(), http.HandlerFunc(s.serve)
	go s.server.Serve(listener) //nolint:errcheck // ends with Close
	return s, nil
}

// Close ends the server. The directory stays.
func (s *Server) Close() { _ = s.server.Close() }

// Flags returns the flags with which a broker uses the bucket. The purpose is "backup" or "remote.storage".
func (s *Server) Flags(purpose string) (flags []string) {
	for _, setting := range []string{
		"url=" + url, "s3.endpoint=" + s.endpoint, "s3.access.key.id=" + credential, "s3.secret.access.key=" + credential,
	} {
		flags = append(flags, "--set", purpose+"."+setting)
	}
	return flags
}

// Dial returns a client like that of a broker.
func (s *Server) Dial() (objects.Store, error) {
	access := objects.Access{Endpoint: s.endpoint, AccessKeyID: credential, SecretAccessKey: wire.NewSecret(credential)}
	return objects.Open(url, access)
}

// HasRecords reports whether a key belongs to a data object of tiered storage.
func HasRecords(key string) bool { return strings.HasSuffix(key, ".data") }

// bodies keeps large uploads from causing garbage collections, which would delay measured clients in this process.
var bodies = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.Requests.Add(1)
	body := bodies.Get().(*bytes.Buffer)
	defer bodies.Put(body)
	body.Reset()
	into := io.Writer(body)
	if s.Forgets.Load() && HasRecords(r.URL.Path) {
		into = io.Discard
	}
	size, err := io.Copy(into, r.Body)
	if err == nil {
		err = s.carryOut(w, r, body.Bytes(), size)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// carryOut answers a request that had size bytes. The body is empty if the server has forgotten it.
func (s *Server) carryOut(w http.ResponseWriter, r *http.Request, body []byte, size int64) error {
	ctx := context.WithoutCancel(r.Context()) // as in S3, a request also takes effect if its client has gone
	key := strings.TrimPrefix(r.URL.Path, "/"+name+"/")
	count := func(transfers *atomic.Int64) {
		if HasRecords(key) {
			transfers.Add(1)
		}
	}
	switch r.Method {
	case http.MethodPut:
		return s.change(func() error {
			count(&s.Uploads)
			if err := s.Objects.Put(ctx, key, body); err != nil || int64(len(body)) == size {
				return err
			}
			return os.Truncate(filepath.Join(s.Dir, key), size) // brokers check the size of an upload
		})
	case http.MethodPost:
		var doomed struct {
			Keys []string `xml:"Object>Key"`
		}
		if err := xml.Unmarshal(body, &doomed); err != nil {
			return err
		}
		if err := s.change(func() error { return s.Objects.Delete(ctx, doomed.Keys...) }); err != nil {
			return err
		}
		fmt.Fprint(w, "<DeleteResult/>")
		return nil
	}
	if err := s.disturb(); err != nil {
		return err
	}
	if key == "" {
		return s.list(w, r)
	}
	count(&s.Downloads)
	http.ServeFile(w, r, filepath.Join(s.Dir, key)) // refuses paths with ".."
	return nil
}

// list answers with one page, but counts a request for each page that S3 would need. With a delimiter, it lists only
// folders.
func (s *Server) list(w http.ResponseWriter, r *http.Request) error {
	type content struct {
		Key          string
		Size         int64
		LastModified time.Time
	}
	type folder struct{ Prefix string }
	var page struct {
		XMLName        xml.Name `xml:"ListBucketResult"`
		Contents       []content
		CommonPrefixes []folder
	}
	prefix := r.URL.Query().Get("prefix")
	var found []objects.Object
	var folders []string
	var err error
	if r.URL.Query().Get("delimiter") == "" {
		found, err = s.Objects.List(r.Context(), prefix)
	} else {
		folders, err = s.Objects.Folders(r.Context(), prefix)
	}
	if err != nil {
		return err
	}
	for _, o := range found {
		page.Contents = append(page.Contents, content{o.Key, o.Bytes, o.Modified})
	}
	for _, name := range folders {
		page.CommonPrefixes = append(page.CommonPrefixes, folder{prefix + name + "/"})
	}
	s.Requests.Add(int64(len(found)+len(folders)) / 1000)
	return xml.NewEncoder(w).Encode(page)
}
