package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/schema"
)

const (
	schemasPath = "/schemas"
	// maxSchemaLines limits the text of a schema on a page, and also its changes.
	maxSchemaLines = 5000
)

var errNoSchemas = wire.Errorf(wire.ResourceNotFound, "the cluster has no built-in schema registry: start a broker with schema.registry.listen=HOST:PORT")

// schemasPage lists the latest version of each subject.
type schemasPage struct {
	frame
	Err      error // why the page has no content, or nil
	Filter   string
	Versions []schema.Version
	Pager    pager
}

// subjectPage lists the versions of a subject, shows one, and compares it with another.
type subjectPage struct {
	schemasPage
	Subject, Level string

	Shown, Base schema.Version // Base is zero without a comparison
	Lines       []string       // of Shown
	Changes     []diffLine
	Shortened   bool
}

func (c *Console) subjects(w http.ResponseWriter, r *http.Request) {
	page := schemasPage{frame: c.frame(r, "Schemas · Troupe"), Filter: r.URL.Query().Get("filter")}
	c.render(w, c.loadSchemas(r, &page, page.loadSubjects), "schemas.html", &page)
}

func (c *Console) subject(w http.ResponseWriter, r *http.Request) {
	page := subjectPage{Subject: r.URL.Query().Get("subject")}
	if page.Subject == "" {
		http.Redirect(w, r, schemasPath, http.StatusSeeOther)
		return
	}
	page.frame = c.frame(r, page.Subject+" · Troupe")
	c.render(w, c.loadSchemas(r, &page.schemasPage, page.loadVersions), "subject.html", &page)
}

// loadSchemas lets load fill a page with what the visitor may see, and returns the HTTP status.
func (c *Console) loadSchemas(r *http.Request, page *schemasPage, load func(*http.Request, *schema.Registry) error) int {
	page.Still = true
	switch page.Err = c.checkShared(); {
	case page.Err != nil:
	case c.source.Topics() == nil:
		page.Err = errStarting
	case !c.hasSchemas():
		page.Err = errNoSchemas
		return http.StatusNotFound
	default:
		page.Err = load(r, c.schemasFor(r))
	}
	if refusal, ok := errors.AsType[*sr.ResponseError](page.Err); ok {
		return refusal.StatusCode
	} else if wire.Code(page.Err) == wire.UnknownServerError {
		return http.StatusServiceUnavailable
	}
	return statusOf(page.Err)
}

func (p *schemasPage) loadSubjects(r *http.Request, registry *schema.Registry) error {
	names, err := registry.Subjects(r.Context(), false)
	if err != nil {
		return err
	}
	filter := strings.ToLower(p.Filter)
	return p.list(r, registry, slices.DeleteFunc(names, func(n sr.SubjectVersion) bool { return !strings.Contains(strings.ToLower(n.Subject), filter) }))
}

func (p *schemasPage) list(r *http.Request, registry *schema.Registry, names []sr.SubjectVersion) (err error) {
	p.Pager = newPager(r, len(names))
	p.Versions, err = registry.Describe(r.Context(), names[p.Pager.from:p.Pager.To], true)
	return err
}

// loadVersions compares the versions in the parameters "version" and "from". By default, these are the latest and the one before it.
func (p *subjectPage) loadVersions(r *http.Request, registry *schema.Registry) error {
	ctx := r.Context()
	shown, badShown := versionParameter(r, "version")
	base, badBase := versionParameter(r, "from")
	names, err := registry.Versions(ctx, p.Subject, true)
	if err = cmp.Or(err, badShown, badBase); err != nil {
		return err
	}
	slices.Reverse(names)
	if p.Shown, err = registry.Version(ctx, p.Subject, cmp.Or(shown, schema.Latest), true); err != nil {
		return err
	}
	if before := slices.IndexFunc(names, func(n sr.SubjectVersion) bool { return n.Version < p.Shown.Number }); before >= 0 {
		base = cmp.Or(base, names[before].Version)
	}
	if base != 0 {
		if p.Base, err = registry.Version(ctx, p.Subject, base, true); err != nil {
			return err
		}
		p.Changes = withContext(diff(comparedLines(&p.Base), comparedLines(&p.Shown)))
	}
	p.Level, p.Lines = registry.Level(ctx, p.Subject), p.Shown.Lines()
	p.Shortened = max(len(p.Lines), len(p.Changes)) > maxSchemaLines
	p.Lines, p.Changes = p.Lines[:min(len(p.Lines), maxSchemaLines)], p.Changes[:min(len(p.Changes), maxSchemaLines)]
	return p.list(r, registry, names)
}

// versionParameter returns the number in a parameter of the URL, or 0 without one.
func versionParameter(r *http.Request, name string) (int, error) {
	number, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get(name), "0"), 10, 31)
	if err != nil {
		return 0, wire.Errorf(wire.InvalidRequest, "a version must be a positive number")
	}
	return int(number), nil
}

// comparedLines includes the type and the references, since two versions may differ only in these.
func comparedLines(v *schema.Version) []string {
	lines := []string{"// " + schemaTypes[v.Type]}
	for _, r := range v.References {
		lines = append(lines, fmt.Sprintf("// %s is version %d of %s", r.Name, r.Version, r.Subject))
	}
	return append(lines, v.Lines()...)
}

// TypeName returns the usual spelling of a type of schemas.
func (*schemasPage) TypeName(kind string) string { return schemaTypes[kind] }
