package console

import (
	"cmp"
	"net/http"
	"runtime/pprof"
	"slices"
)

// profilesPage lists the profiles of the Go runtime.
type profilesPage struct {
	frame
	Host     string // for the command that reads a profile
	Profiles []profileRow
}

type profileRow struct {
	Name  string
	Count int // entries in the profile now
	Note  string
}

// profileNotes says what the profiles of the runtime contain.
var profileNotes = map[string]string{
	"allocs":       "all memory allocations since the start, with their callers",
	"block":        "where goroutines wait for each other",
	"goroutine":    "what each goroutine does now",
	"heap":         "the memory in use, with the functions that allocated it",
	"mutex":        "the holders of locks for which others wait",
	"threadcreate": "what created the threads of the operating system",
}

// profiles serves the list of profiles.
func (c *Console) profiles(w http.ResponseWriter, r *http.Request) {
	page := profilesPage{frame: c.frame(r, "Profiles · Troupe"), Host: r.Host}
	page.Still = true
	for _, p := range pprof.Profiles() {
		page.Profiles = append(page.Profiles, profileRow{p.Name(), p.Count(), profileNotes[p.Name()]})
	}
	slices.SortFunc(page.Profiles, func(a, b profileRow) int { return cmp.Compare(a.Name, b.Name) })
	c.render(w, http.StatusOK, "profiles.html", page)
}
