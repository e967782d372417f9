package main

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/storage/objects"
)

// measureRequests counts the requests for two backups of partitions with one record each. The broker is killed in between, so
// it must get all that it needs of the first backup from the store.
func (z *backupSizes) measureRequests(ctx context.Context, b *bench) (found []figure, err error) {
	mock := &mockS3{}
	if mock.dir, err = os.MkdirTemp(b.work, "bucket-"); err != nil {
		return nil, err
	}
	if mock.store, err = objects.Open(mock.dir, objects.Access{}); err != nil {
		return nil, err
	}
	server := httptest.NewServer(mock)
	defer server.Close()
	s, err := startBackedUp(ctx, b, "s3://"+mockBucket,
		"backup.s3.endpoint="+server.URL, "backup.s3.access.key.id=mock", "backup.s3.secret.access.key=mock")
	if err != nil {
		return nil, err
	}
	defer s.close()
	w := defaultWorkload()
	w.partitions = z.partitions
	if err := createTopic(ctx, s.system, w); err != nil {
		return nil, s.explain(err)
	}
	if err := writeToEach(ctx, s.system, w); err != nil {
		return nil, s.explain(err)
	}
	for _, which := range []string{"first", "second"} {
		s.processes[0].Kill()
		if err := s.restartKilled(ctx); err != nil {
			return nil, err
		}
		if err := awaitLogEnds(ctx, s.system, w); err != nil {
			return nil, s.explain(err)
		}
		backup, err := s.backUp(ctx, false)
		if err = errors.Join(err, testbed.Sleep(ctx, time.Second)); err != nil { // the broker tidies the store after a backup
			return nil, s.explain(err)
		}
		found = append(found, figure{
			Name: fmt.Sprintf("%s backup of %d partitions", which, backup.Partitions), Value: float64(mock.requests.Swap(0)), Unit: "requests",
			Note: fmt.Sprintf("%d of %d bytes copied", backup.CopiedBytes, backup.Bytes),
		})
	}
	return found, nil
}

const mockBucket = "bucket"

// mockS3 serves a directory as a bucket, as far as backups need it, and counts the requests. It checks no signature.
type mockS3 struct {
	dir      string
	store    objects.Store
	requests atomic.Int64
}

// ServeHTTP implements http.Handler.
func (m *mockS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.requests.Add(1)
	key := strings.TrimPrefix(r.URL.Path, "/"+mockBucket+"/")
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil:
	case r.Method == http.MethodPut:
		err = m.store.Put(r.Context(), key, body)
	case r.Method == http.MethodPost:
		var doomed struct {
			Keys []string `xml:"Object>Key"`
		}
		if err = xml.Unmarshal(body, &doomed); err == nil {
			err = m.store.Delete(r.Context(), doomed.Keys...)
		}
		if err == nil {
			fmt.Fprint(w, "<DeleteResult/>")
		}
	case key == "":
		err = m.list(w, r)
	default:
		http.ServeFile(w, r, filepath.Join(m.dir, key)) // refuses paths with ".."
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// list answers with one page, but counts a request for each page that S3 would need.
func (m *mockS3) list(w http.ResponseWriter, r *http.Request) error {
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
	found, err := m.store.List(r.Context(), prefix)
	if err != nil {
		return err
	}
	for _, o := range found {
		if name, _, below := strings.Cut(o.Key[len(prefix):], "/"); below && r.URL.Query().Get("delimiter") != "" {
			page.CommonPrefixes = append(page.CommonPrefixes, folder{prefix + name + "/"})
		} else {
			page.Contents = append(page.Contents, content{o.Key, o.Bytes, o.Modified})
		}
	}
	m.requests.Add(int64(len(page.Contents) / 1000))
	return xml.NewEncoder(w).Encode(page)
}
