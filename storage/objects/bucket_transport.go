package objects

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// This file corrects the library below its interface.

// checkedAnswers fails a request whose answer is plainly not from S3. The library would take the page of a gateway for a
// receipt, for an empty listing, or for the news that an object is missing.
type checkedAnswers struct{ next http.RoundTripper }

// sniffBytes is the length of the beginning of a body by which an answer is judged.
const sniffBytes = 512

// listingRoot matches the root element of a listing, whose name differs between servers.
var listingRoot = regexp.MustCompile(`<(\w+:)?List(Bucket|Objects)`)

func (c checkedAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := c.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body := bufio.NewReaderSize(answer.Body, sniffBytes)
	answer.Body = struct {
		io.Reader
		io.Closer
	}{body, answer.Body}
	foreign, err := isForeign(r, answer, body)
	if foreign {
		err = fmt.Errorf("the answer is not from S3 (status %d, content type %.50q): check the endpoint, and any gateway before it",
			answer.StatusCode, answer.Header.Get("Content-Type"))
	}
	if err != nil {
		_ = answer.Body.Close() // it has only been read
		return nil, err
	}
	return answer, nil
}

func isForeign(r *http.Request, answer *http.Response, body *bufio.Reader) (bool, error) {
	succeeded, lists := answer.StatusCode/100 == 2, r.URL.Query().Has("list-type")
	switch {
	case !succeeded && answer.StatusCode != http.StatusNotFound:
		return false, nil
	case succeeded && r.Method == http.MethodGet && !lists: // records can look like anything, so only the head counts
		return strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html"), nil
	}
	start, err := body.Peek(sniffBytes)
	switch start = bytes.TrimSpace(start); {
	case err != nil && !errors.Is(err, io.EOF):
		return false, err
	case strings.HasPrefix(http.DetectContentType(start), "text/html"): // some stores declare this type for any answer
		return true, nil
	case succeeded && lists:
		return len(start) > 0 && !listingRoot.Match(start), nil // the library refuses an empty body
	}
	return succeeded && r.Method == http.MethodPut && len(start) > 0 && answer.Header.Get("ETag") == "", nil
}

// givenHost sends requests to the regional endpoint of AWS that the operator has named. The library takes the host from a
// table instead, and takes that of us-east-1 for a region that is newer than the table.
type givenHost struct {
	next                 http.RoundTripper
	host, bucket, region string
	keys                 *credentials.Credentials
}

func (g givenHost) RoundTrip(r *http.Request) (*http.Response, error) {
	host := strings.TrimSuffix(g.host, ":443")
	if strings.HasPrefix(r.URL.Host, g.bucket+".s3") {
		host = g.bucket + "." + host
	}
	if r.URL.Host == host {
		return g.next.RoundTrip(r)
	}
	keys, err := g.keys.GetWithContext(nil)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = host, host
	return g.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, g.region))
}
