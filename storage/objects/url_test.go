package objects_test

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

var normalURLs = map[string]string{
	"file:///mnt/backups":          "file:///mnt/backups",
	" FILE:///mnt//backups/ \n":    "file:///mnt/backups",
	"file:/mnt/backups":            "file:///mnt/backups",
	"file://localhost/mnt/backups": "file:///mnt/backups",
	"file:///":                     "file:///",
	"/mnt/backups/":                "file:///mnt/backups",
	"/mnt/my backups":              "file:///mnt/my%20backups",
	"file:///mnt/my backups":       "file:///mnt/my%20backups",
	"file:///mnt/my%20backups":     "file:///mnt/my%20backups",
	"/mnt/100%20?#":                "file:///mnt/100%2520%3F%23",
	"file:///mnt/a@b:c":            "file:///mnt/a@b:c",
	"s3://bucket":                  "s3://bucket",
	"S3://bucket/":                 "s3://bucket",
	"s3://my.bucket//a b/Prod/":    "s3://my.bucket/a%20b/Prod",
}

func TestParseURLReturnsNormalForm(t *testing.T) {
	for text, want := range normalURLs {
		if got, err := objects.ParseURL(text); got != want || err != nil {
			t.Errorf("ParseURL(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestParseURLExplainsMistakesWithoutEchoingPasswords(t *testing.T) {
	for text, want := range map[string]string{
		" ":                            "empty",
		"backups":                      "not an absolute path",
		"~/backups":                    "not an absolute path",
		"file://mnt/backups":           "three slashes",
		"file://./backups":             "three slashes",
		"file:backups":                 "three slashes",
		"file://":                      "three slashes",
		"file://localhost":             "three slashes",
		"https://me:hunter2@host/b":    "endpoint",
		"gs://bucket":                  "unknown scheme",
		"me:hunter2@bucket":            "unknown scheme",
		"s3://me:hunter2@bucket/p":     "password",
		"s3://me:hunter2/x+y@bucket/p": "password",
		"s3://bucket?secret=hunter2":   "query",
		"file:///mnt/a#b":              "fragment",
		"file:///mnt/100%":             "%25",
		"file:///mnt/a%00":             "control character",
		"s3://":                        "no bucket",
		"s3:/bucket":                   "no bucket",
		"s3:///prefix":                 "no bucket",
		"s3://minio:9000/bucket":       "endpoint",
		"s3://a":                       "name of a bucket",
		"s3://bucket/a/../b":           `".."`,
	} {
		got, err := objects.ParseURL(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("ParseURL(%q) = %q, %v; want an error with %q, and without the password", text, got, err, want)
		}
	}
}

func FuzzNormalURLStaysTheSame(f *testing.F) {
	for text := range normalURLs {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if normal, err := objects.ParseURL(text); err == nil {
			if again, err := objects.ParseURL(normal); again != normal {
				t.Errorf("ParseURL(%q) = %q, %v; want the same", normal, again, err)
			}
		}
	})
}

func TestOpenExplainsWrongAccessWithoutEchoingSecrets(t *testing.T) {
	secret := wire.NewSecret("hunter2")
	for want, access := range map[string]objects.Access{
		"no credentials":         {},
		"set the access key id":  {Credentials: "static", SecretAccessKey: secret},
		"the secret access key":  {AccessKeyID: "me"},
		`"static" or "instance"`: {Credentials: "hunter2"},
		"password":               {Endpoint: "https://me:hunter2@minio.example"},
		"is not a URL":           {Endpoint: "s3://minio.example"},
		"the bucket belongs":     {Endpoint: "minio.example:9000/bucket"},
	} {
		_, err := objects.Open("s3://bucket", access)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Open with %+v: %v; want an error with %q, and without the secret", access, err, want)
		}
	}
}
