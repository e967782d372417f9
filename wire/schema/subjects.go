package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"
)

// Numbers that choose among the versions of a subject.
const (
	Latest      = -1
	AllVersions = 0
)

// Codes of Confluent's API.
const (
	codeNoSubject = 40401
	codeNoVersion = 40402
	codeInvalid   = 42201
	codeTooLarge  = 42209
	codeNoLeader  = 50004
)

// listRequests is the number of requests that Describe sends at the same time.
const listRequests = 8

// Version is a version of a subject.
type Version struct {
	Subject    string               `json:"subject"`
	Number     int                  `json:"version"`
	ID         int                  `json:"id"`
	Type       string               `json:"type"`    // "avro", "protobuf" or "json"
	Deleted    bool                 `json:"deleted"` // soft-deleted: the id still resolves
	References []sr.SchemaReference `json:"references"`
	Text       string               `json:"schema,omitempty"`
}

func newVersion(s sr.SubjectSchema) Version {
	return Version{
		Subject: s.Subject, Number: s.Version, ID: s.ID, Type: strings.ToLower(s.Type.String()),
		References: append([]sr.SchemaReference{}, s.References...), Text: s.Schema.Schema,
	}
}

// refusal is like explain, but keeps an error in the format of the API, whose message has the details.
func (r *Registry) refusal(err error) error {
	if err == nil || codeOf(err) != 0 {
		return err
	}
	return r.explain(err)
}

func codeOf(err error) int {
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		return answer.ErrorCode
	}
	return 0
}

// IsMissing reports whether an error means that a subject or a version does not exist.
func IsMissing(err error) bool { return codeOf(err) == codeNoSubject || codeOf(err) == codeNoVersion }

func withDeleted(ctx context.Context, deleted bool) context.Context {
	if deleted {
		return sr.WithParams(ctx, sr.ShowDeleted)
	}
	return ctx
}

// Subjects names the latest version of each subject, sorted. Here and below, "deleted" says whether soft-deleted versions count.
func (r *Registry) Subjects(ctx context.Context, deleted bool) (names []sr.SubjectVersion, _ error) {
	subjects, err := r.client.Subjects(withDeleted(ctx, deleted))
	slices.Sort(subjects)
	for _, subject := range subjects {
		names = append(names, sr.SubjectVersion{Subject: subject, Version: Latest})
	}
	return names, r.refusal(err)
}

// Versions names the versions of a subject, oldest first.
func (r *Registry) Versions(ctx context.Context, subject string, deleted bool) (names []sr.SubjectVersion, _ error) {
	var numbers []int
	err := r.Call(withDeleted(ctx, deleted), http.MethodGet, versionsPath(subject, AllVersions), nil, &numbers)
	slices.Sort(numbers)
	for _, number := range numbers {
		names = append(names, sr.SubjectVersion{Subject: subject, Version: number})
	}
	return names, err
}

// Version returns one version. Latest is a soft-deleted version only if the subject has no other.
func (r *Registry) Version(ctx context.Context, subject string, number int, deleted bool) (Version, error) {
	var found sr.SubjectSchema
	path := versionsPath(subject, number)
	err := r.Call(ctx, http.MethodGet, path, nil, &found)
	if deleted = deleted && IsMissing(err); deleted { // not all registries mark such versions in their answers
		err = r.Call(withDeleted(ctx, true), http.MethodGet, path, nil, &found)
	}
	v := newVersion(found)
	v.Deleted = deleted
	return v, err
}

// versionsPath escapes dots, too. Package sr refuses the subject "..", and one such subject would make a whole list fail.
func versionsPath(subject string, number int) string {
	path := "/subjects/" + strings.ReplaceAll(url.PathEscape(subject), ".", "%2E") + "/versions"
	switch number {
	case AllVersions:
		return path
	case Latest:
		return path + "/latest"
	}
	return fmt.Sprint(path, "/", number)
}

// Describe returns the named versions without their texts. It leaves out those that no longer exist.
func (r *Registry) Describe(ctx context.Context, names []sr.SubjectVersion, deleted bool) ([]Version, error) {
	versions := make([]Version, len(names))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(listRequests)
	for i, name := range names {
		requests.Go(func() error {
			v, err := r.Version(ctx, name.Subject, name.Version, deleted)
			if IsMissing(err) {
				return nil
			}
			v.Text = ""
			versions[i] = v
			return err
		})
	}
	if err := requests.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(versions, func(v Version) bool { return v.Subject == "" }), nil
}

// Level returns the level of compatibility that applies to a subject, or "" if the registry does not answer with one.
func (r *Registry) Level(ctx context.Context, subject string) string {
	return r.client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0].Level.String()
}

// Register returns the version of a subject that has a schema, and adds it if necessary.
func (r *Registry) Register(ctx context.Context, subject string, s sr.Schema) (Version, error) {
	found, err := r.client.CreateSchema(ctx, subject, s)
	return newVersion(found), r.refusal(err)
}

// Verdict is the result of Check.
type Verdict struct {
	Valid      bool     `json:"valid"`
	Compatible bool     `json:"compatible"`
	Reasons    []string `json:"reasons"`
	Level      string   `json:"level"`       // "" if unknown
	NewSubject bool     `json:"new_subject"` // whether there was no version to compare with
}

// Check compares a schema with one version. For AllVersions, the level of the subject chooses the versions, as for
// Register. An error means that there is no verdict.
func (r *Registry) Check(ctx context.Context, subject string, number int, s sr.Schema) (Verdict, error) {
	versions, err := r.Versions(ctx, subject, false)
	if err != nil && !IsMissing(err) {
		return Verdict{}, err
	}
	verdict := Verdict{Level: r.Level(ctx, subject), NewSubject: len(versions) == 0}
	if number != AllVersions { // some registries find all schemas compatible with a missing version
		if _, err := r.Version(ctx, subject, number, false); err != nil {
			return Verdict{}, err
		}
	}
	var answer struct {
		Compatible *bool    `json:"is_compatible"`
		Messages   []string `json:"messages"`
	}
	switch err := r.Call(sr.WithParams(ctx, sr.Verbose), http.MethodPost, "/compatibility"+versionsPath(subject, number), s, &answer); {
	case codeOf(err) == codeInvalid, codeOf(err) == codeTooLarge:
		verdict.Reasons = []string{err.Error()}
	case err != nil:
		return Verdict{}, err
	case answer.Compatible == nil:
		return Verdict{}, fmt.Errorf("the answer of %s has no verdict", r.name)
	default:
		verdict.Valid, verdict.Compatible, verdict.Reasons = true, *answer.Compatible, append([]string{}, answer.Messages...)
	}
	return verdict, nil
}

// Delete deletes a numbered version or AllVersions, and returns their numbers. A permanent deletion needs a soft one first.
func (r *Registry) Delete(ctx context.Context, subject string, number int, permanent bool) ([]int, error) {
	if number != AllVersions {
		return []int{number}, r.refusal(r.client.DeleteSchema(ctx, subject, number, sr.DeleteHow(permanent)))
	}
	numbers, err := r.client.DeleteSubject(ctx, subject, sr.DeleteHow(permanent))
	return numbers, r.refusal(err)
}

// Call sends any other request. The body and the answer are JSON, and may be nil.
func (r *Registry) Call(ctx context.Context, method, path string, body, answer any) error {
	return r.refusal(r.client.Do(ctx, method, path, body, answer))
}
