package objects_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// mockTransport answers in memory, so no request reaches the host in its URL.
type mockTransport http.HandlerFunc

func (m mockTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	m(recorder, r)
	return recorder.Result(), nil
}

func openMock(t *testing.T, access objects.Access, mock mockTransport) objects.Store {
	t.Helper()
	access.AccessKeyID, access.SecretAccessKey = "id", wire.NewSecret("secret")
	store, err := objects.OpenWithTransport("s3://bucket", access, mock)
	must(t, err)
	return store
}

var elsewhere = objects.Access{Endpoint: "store.example"}

func TestAnswerOfGatewayIsNoReceiptListingOrAbsence(t *testing.T) {
	const page = "<html><body>Down for maintenance</body></html>"
	for _, c := range []struct {
		status       int
		body, header string
	}{
		{200, page, "Server"},
		{200, page, "ETag"},
		{200, page, "Last-Modified"},
		{404, page, "Server"},
		{200, `{"status":"ok"}`, "Server"},
		{200, `<?xml version="1.0"?><Error><Code>InternalError</Code></Error>`, "Server"},
	} {
		for op, err := range callAll(t, openMock(t, elsewhere, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(c.header, "Sun, 27 Dec 2026 10:00:00 GMT")
			w.Header().Set("Content-Type", http.DetectContentType([]byte(c.body)))
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})) {
			if err == nil || objects.Permanent(err) || c.body == page && !strings.Contains(err.Error(), "not from S3") {
				t.Errorf("%s with the answer %+v: %v, want a passing error with the cause", op, c, err)
			}
		}
	}
}

func TestEmptyAnswerIsNoListing(t *testing.T) {
	if got, err := openMock(t, elsewhere, func(http.ResponseWriter, *http.Request) {}).List(t.Context(), ""); err == nil {
		t.Errorf("List = %v, want an error", got)
	}
}

func TestRequestIsSignedForGivenEndpointAndAddressing(t *testing.T) {
	for want, access := range map[string]objects.Access{
		"bucket.s3.dualstack.eu-west-1.amazonaws.com": {Region: "eu-west-1"},
		"bucket.s3.eu-west-1.amazonaws.com":           {Endpoint: "s3.eu-west-1.amazonaws.com"},
		"bucket.s3.dualstack.eu-west-2.amazonaws.com": {Endpoint: "s3.dualstack.eu-west-2.amazonaws.com"},
		"bucket.s3-eu-west-1.amazonaws.com":           {Endpoint: "s3-eu-west-1.amazonaws.com"},
		"bucket.s3-fips.us-east-2.amazonaws.com":      {Endpoint: "s3-fips.us-east-2.amazonaws.com"},
		"bucket.s3.xx-new-1.amazonaws.com":            {Endpoint: "s3.xx-new-1.amazonaws.com"},
		"s3.xx-new-1.amazonaws.com/bucket":            {Endpoint: "s3.xx-new-1.amazonaws.com", Addressing: "path"},
		"store.example/bucket":                        elsewhere,
		"bucket.store.example:9000":                   {Endpoint: "store.example:9000", Addressing: "virtual"},
	} {
		synctest.Test(t, func(t *testing.T) { // both signatures have the same time
			must(t, openMock(t, access, func(_ http.ResponseWriter, r *http.Request) {
				signature := r.Header.Get("Authorization")
				right := signer.SignV4(*r, "id", "secret", "", strings.Split(signature, "/")[2]).Header.Get("Authorization")
				if got := r.URL.Host + r.URL.Path; got != want+"/key" || r.Host != r.URL.Host || signature != right {
					t.Errorf("request goes to %s as %s with %q, want %s/key with %q", got, r.Host, signature, want, right)
				}
			}).Put(t.Context(), "key", []byte("content")))
		})
	}
}

func TestOnlyPutsNameKeyOfKMS(t *testing.T) {
	callAll(t, openMock(t, objects.Access{Endpoint: "store.example", KMSKeyID: "alias/troupe"}, func(_ http.ResponseWriter, r *http.Request) {
		got := r.Header.Get("X-Amz-Server-Side-Encryption") + r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
		if want := map[string]string{http.MethodPut: "aws:kms" + "alias/troupe"}[r.Method]; got != want {
			t.Errorf("encryption in %s = %q, want %q", r.Method, got, want)
		}
	}))
}

func TestPatientWaitsForBusyBucketButNotForWrongAddress(t *testing.T) {
	for status, busy := range map[int]bool{503: true, 429: true, 502: false} {
		synctest.Test(t, func(t *testing.T) {
			begun, store := time.Now(), openMock(t, elsewhere, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
			err := objects.Patient(store, time.Minute).Put(t.Context(), "key", nil)
			// An attempt that has begun runs to its end, and the library for S3 pauses for up to 200 ms after a failure.
			waited := time.Since(begun).Truncate(time.Second)
			if errors.Is(err, objects.ErrBusy) != busy || (waited == time.Minute) != busy {
				t.Errorf("Put with status %d: %v after %v; want ErrBusy after a minute: %v", status, err, waited, busy)
			}
		})
	}
}
