package objects_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

// These tests use mocks. Package bench/seaweed runs the tests of conformance with a real server.

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func openBucket(t *testing.T, endpoint string) objects.Store {
	t.Helper()
	store, err := objects.Open("s3://bucket/prefix", objects.Access{
		Endpoint: endpoint, AccessKeyID: "AKIAKEY", SecretAccessKey: wire.NewSecret("hunter2"), SessionToken: wire.NewSecret("ticket"),
	})
	must(t, err)
	return store
}

func s3Error(code string) string {
	return "<Error><Code>" + code + "</Code><Message>not for AKIAKEY\nwith hunter2 and ticket.</Message></Error>"
}

func TestBucketMapsErrorsAndNamesPlaceButNoCredential(t *testing.T) {
	for _, c := range []struct {
		status      int
		body, cause string
		want        error
	}{
		{403, s3Error("InvalidAccessKeyId"), "InvalidAccessKeyId: not for hidden with hidden and hidden", objects.ErrRefused},
		{403, s3Error("SignatureDoesNotMatch"), "SignatureDoesNotMatch", objects.ErrRefused},
		{404, s3Error("NoSuchBucket"), "NoSuchBucket", objects.ErrRefused},
		{400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>", "bucket is eu-west-1", objects.ErrRefused},
		{301, s3Error("PermanentRedirect"), "PermanentRedirect", objects.ErrRefused},
		{403, s3Error("QuotaExceeded"), "QuotaExceeded", objects.ErrFull},
		{507, "", "507", objects.ErrFull},
		{400, s3Error("RequestTimeout"), "RequestTimeout", nil},
		{503, s3Error("SlowDown"), "SlowDown", nil},
		{429, "", "429", nil},
		{502, "<html>Authorization: AKIAKEY</html>", "502 Bad Gateway", nil},
	} {
		var requests atomic.Int32
		endpoint := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})
		for op, err := range callAll(t, openBucket(t, endpoint)) {
			if err == nil || objects.Permanent(err) != (c.want != nil) || c.want != nil && !errors.Is(err, c.want) {
				t.Errorf("%s with status %d: %v, want %v", op, c.status, err, c.want)
			}
			for text, want := range map[string]bool{c.cause: true, endpoint: true, "s3://bucket/prefix/": true, "AKIAKEY": false, "hunter2": false} {
				if strings.Contains(fmt.Sprint(err), text) != want {
					t.Errorf("%s with status %d: %v; want it to have %q: %v", op, c.status, err, text, want)
				}
			}
		}
		if requests.Load() != 5 {
			t.Errorf("requests for 5 calls with status %d = %d, want 5", c.status, requests.Load())
		}
	}
}

func TestOnlyGetReportsMissingObject(t *testing.T) {
	for op, err := range callAll(t, openBucket(t, serve(t, http.NotFound))) {
		if errors.Is(err, objects.ErrNotFound) != (op == "get") || !objects.Permanent(err) {
			t.Errorf("%s with status 404: %v; want ErrNotFound for get, and else ErrRefused", op, err)
		}
	}
}

func TestBucketRefusesServerWithoutTrustedTLS(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	for endpoint, want := range map[string]string{
		untrusted.URL: "certificate", strings.TrimPrefix(serve(t, http.NotFound), "http://"): "HTTP response to HTTPS client",
	} {
		if err := openBucket(t, endpoint).Put(t.Context(), "key", nil); !errors.Is(err, objects.ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("Put at %s: %v, want ErrRefused with %q", endpoint, err, want)
		}
	}
}

func TestLargePutIsOneRequestWithMD5(t *testing.T) {
	content := make([]byte, 17<<20)
	sum := md5.Sum(content)
	must(t, openBucket(t, serve(t, func(_ http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
		got := fmt.Sprint(r.Method, r.URL.String(), size, r.Header.Get("Content-MD5"), r.Header.Get("X-Amz-Security-Token"))
		if want := fmt.Sprint("PUT/bucket/prefix/a/key", len(content), base64.StdEncoding.EncodeToString(sum[:]), "ticket"); got != want {
			t.Errorf("request = %s, want %s", got, want)
		}
	})).Put(t.Context(), "a/key", content))
}

func TestListFollowsTokensSortsAndIsNeverPartial(t *testing.T) {
	const more = "<IsTruncated>true</IsTruncated><NextContinuationToken>%d</NextContinuationToken>"
	pages := map[string]string{
		"":  "<Contents><Key>prefix/a/b</Key></Contents><Contents><Key>prefix/a/</Key></Contents>" + fmt.Sprintf(more, 1),
		"1": fmt.Sprintf(more, 2),
		"2": "<Contents><Key>prefix/a-b</Key></Contents>",
	}
	ctx, cancel := context.WithCancel(t.Context())
	var requests atomic.Int32
	store := openBucket(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 5 {
			cancel()
		}
		fmt.Fprint(w, "<ListBucketResult>", pages[r.FormValue("continuation-token")], "</ListBucketResult>")
	}))
	if got, err := store.List(ctx, ""); err != nil || !slices.Equal(got, []objects.Object{{Key: "a-b"}, {Key: "a/b"}}) {
		t.Errorf("List = %v, %v; want a-b and a/b", got, err)
	}
	if got, err := store.List(ctx, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("List that is cancelled at the second page = %v, %v; want context.Canceled", got, err)
	}
}

func TestDeleteReportsFailureOfOneKey(t *testing.T) {
	err := openBucket(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<DeleteResult><Deleted><Key>prefix/a</Key></Deleted><Error><Key>prefix/b</Key><Code>NoSuchKey</Code></Error>",
			"<Error><Key>prefix/c</Key><Code>AccessDenied</Code></Error></DeleteResult>")
	})).Delete(t.Context(), "a", "b", "c")
	if !errors.Is(err, objects.ErrRefused) || !strings.Contains(err.Error(), "s3://bucket/prefix/c") {
		t.Errorf("Delete: %v, want ErrRefused for the key c", err)
	}
}

func TestGetFailsIfAnswerBreaksOffOrIgnoresRange(t *testing.T) {
	store := openBucket(t, serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", "Sun, 27 Dec 2026 10:00:00 GMT")
		w.Header().Set("Content-Length", "10")
		fmt.Fprint(w, "01234")
	}))
	for position, want := range []string{"connection has ended", "ignores the range"} {
		_, err := objectstest.Read(t.Context(), store, "key", int64(position), -1)
		if !strings.Contains(fmt.Sprint(err), want) || objects.Permanent(err) || errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("Get at %d: %v, want a passing error with %q", position, err, want)
		}
	}
}

func TestOnlyInstanceCredentialsAskMetadataService(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "") // the library would prefer these to the mock
	}
	var asked atomic.Bool
	service := serve(t, func(w http.ResponseWriter, r *http.Request) {
		asked.Store(true)
		if strings.HasSuffix(r.URL.Path, "/role") {
			fmt.Fprint(w, `{"Code":"Success","AccessKeyId":"ROLEKEY","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}`)
		} else {
			fmt.Fprint(w, "role")
		}
	})
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "ROLEKEY") {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	for _, source := range []string{"", "static", "instance"} {
		access := objects.Access{Endpoint: endpoint, Credentials: source, AccessKeyID: "AKIAKEY", SecretAccessKey: wire.NewSecret("hunter2")}
		store, err := objects.OpenWithMetadataService("s3://bucket", access, service)
		must(t, err)
		if asked.Load() {
			t.Errorf("Open with the credentials %q has asked the service", source)
		}
		err = store.Put(t.Context(), "key", nil)
		if want := source == "instance"; asked.Load() != want || (err == nil) != want {
			t.Errorf("Put with the credentials %q: %v, service asked: %v; want success and a question: %v", source, err, asked.Load(), want)
		}
	}
}
