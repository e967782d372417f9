package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

const (
	mirrorsPath = "/mirrors"
	// maxMirrorProblems is the number of problems of a whole mirror that its page shows.
	maxMirrorProblems = 20
)

// mirrorFrame has what both pages of a mirror show.
type mirrorFrame struct {
	frame
	Name     string   // "" if the cluster has no mirror
	Names    []string // of all mirrors
	OnGroups bool
	Filter   string
	Mirror   *wire.MirrorStatus // nil if unknown
	Err      error              // why the state is unknown, or nil

	Problems     []string
	MoreProblems int
}

// mirrorFrame describes the mirror in the path, or else the first one. It also returns the HTTP status of the page.
func (c *Console) mirrorFrame(r *http.Request, groups bool) (mirrorFrame, int) {
	f := mirrorFrame{
		frame: c.frame(r, "Mirrors · Troupe"), Name: r.PathValue("name"), Names: c.source.MirrorNames(),
		OnGroups: groups, Filter: r.URL.Query().Get("filter"),
	}
	switch {
	case c.source.View() == nil:
		f.Err = errStarting
		return f, http.StatusServiceUnavailable
	case f.Name == "" && len(f.Names) == 0:
		return f, http.StatusOK
	case f.Name == "":
		f.Name = f.Names[0]
	}
	list, err := c.source.DescribeMirrors(r.Context(), wire.DescribeMirrors{Name: f.Name, Groups: groups})
	if f.Err = err; len(list.Mirrors) > 0 {
		f.Mirror = &list.Mirrors[0]
		f.Problems = f.Mirror.Problems[:min(len(f.Mirror.Problems), maxMirrorProblems)]
		f.MoreProblems = len(f.Mirror.Problems) - len(f.Problems)
	}
	if wire.Code(err) == wire.ResourceNotFound {
		return f, http.StatusNotFound
	}
	return f, statusOf(f.Err)
}

// Path returns the path of the page with the mirror's topics.
func (f *mirrorFrame) Path() string { return mirrorsPath + "/" + f.Name }

// selects reports whether a name contains the filter. Upper and lower case are treated alike.
func (f *mirrorFrame) selects(name string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(f.Filter))
}

// mirrorPage shows the topics and the problems of a mirror.
type mirrorPage struct {
	mirrorFrame
	Summary, Class string // state of the mirror in a sentence, and its CSS class

	Columns    []column[mirroredRow]
	Topics     []*mirroredRow
	Pager      pager
	Causes     []*mirrorCause
	CausePager pager
}

// mirror serves the page of a mirror. The page needs no answer from the source.
func (c *Console) mirror(w http.ResponseWriter, r *http.Request) {
	f, status := c.mirrorFrame(r, false)
	page := mirrorPage{mirrorFrame: f}
	if m := f.Mirror; m != nil {
		rows := mirroredRows(m.Mirrored)
		page.Summary, page.Class = mirrorSummary(m, rows)

		rows = slices.DeleteFunc(rows, func(t *mirroredRow) bool { return !f.selects(t.Name) })
		causes := mirrorCauses(rows)
		page.CausePager = pagerAt(r, "causes", len(causes))
		page.Causes = causes[page.CausePager.from:page.CausePager.To]

		by := cmp.Or(r.URL.Query().Get("sort"), "state")
		sortRows(rows, mirroredColumns, by)
		page.Columns, page.Pager = linkColumns(mirroredColumns, f.Path(), f.Filter, by), newPager(r, len(rows))
		page.Topics = rows[page.Pager.from:page.Pager.To]
	}
	c.render(w, status, "mirror.html", &page)
}

// mirrorGroupsPage compares the offsets of groups at the source with those here.
type mirrorGroupsPage struct {
	mirrorFrame
	Groups []wire.MirroredGroup
	Pager  pager
}

// mirrorGroups serves the groups of a mirror. They have a page of their own, because the comparison waits for the source.
// As in the list of all groups, Describe on the cluster is enough to see their names.
func (c *Console) mirrorGroups(w http.ResponseWriter, r *http.Request) {
	f, status := c.mirrorFrame(r, true)
	page := mirrorGroupsPage{mirrorFrame: f}
	page.Still = true // each update would make the source list the offsets of all groups
	if f.Mirror != nil {
		for _, g := range f.Mirror.Offsets {
			if f.selects(string(g.Group)) {
				page.Groups = append(page.Groups, g)
			}
		}
	}
	page.Pager = newPager(r, len(page.Groups))
	page.Groups = page.Groups[page.Pager.from:page.Pager.To]
	c.render(w, status, "mirror_groups.html", &page)
}
