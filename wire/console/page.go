package console

import (
	"bytes"
	"html/template"
	"net/http"
	"strings"
	"sync"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// pages parses the templates when the first page is requested. If the program parsed them at its start, all commands would start later.
var pages = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(formats).ParseFS(assets, "assets/*.html"))
})

// navigation has the entries of the menu that all pages show.
var navigation = []navigationEntry{
	{"/", "Overview"},
	{"/topics", "Topics"},
	{"/groups", "Groups"},
	{schemasPath, "Schemas"}, // only with the built-in registry
	{"/brokers", "Brokers"},
	{mirrorsPath, "Mirrors"}, // only if the cluster has one
	{"/actors", "Actors"},
	{accessPath, "Access"},
}

type navigationEntry struct{ Path, Name string }

// frame has the values that all pages show.
type frame struct {
	Title      string
	Version    string
	ClusterID  string
	Broker     wire.BrokerID
	NotReady   string // why the broker is not ready, or ""
	Warnings   []string
	Navigation []navigationEntry
	Here       string // path of the navigation entry that the page belongs to
	Still      bool   // the page is not updated, because it is expensive or shows nothing that changes

	Locked   bool   // the page is for visitors who have no permission to see the state of the broker
	User     string // name of the user who has logged in, or ""
	LogIn    bool   // whether the visitor can log in to see more
	Profiles bool   // whether the visitor may see the profiles of the Go runtime
}

func (c *Console) frame(r *http.Request, title string) frame {
	f := frame{Title: title, Version: c.config.Version, Broker: c.source.BrokerID(), Warnings: c.config.Warnings(), Profiles: true}
	hidden := map[string]bool{mirrorsPath: len(c.source.MirrorNames()) == 0, schemasPath: !c.hasSchemas()}
	for _, p := range navigation {
		if !hidden[p.Path] {
			f.Navigation = append(f.Navigation, p)
		}
		if r.URL.Path == p.Path || p.Path != "/" && strings.HasPrefix(r.URL.Path, p.Path+"/") {
			f.Here = p.Path
		}
	}
	if client, ok := r.Context().Value(clientKey{}).(*rights.Client); ok {
		f.User = userOf(client.Caller.Principal)
		f.LogIn = f.User == ""
		f.Profiles = client.As(rights.Profile).Sees(wire.ClusterResource)
	}
	if err := c.source.Ready(); err != nil {
		f.NotReady = err.Error()
	}
	if view := c.source.View(); view != nil {
		f.ClusterID = view.ClusterID()
	}
	return f
}

// render builds the whole page before it sends the first byte, so that a failure can still be answered with an error.
func (c *Console) render(w http.ResponseWriter, status int, name string, page any) {
	var body bytes.Buffer
	if err := pages().ExecuteTemplate(&body, name, page); err != nil {
		c.log.Error("cannot render console page", "page", name, "err", err)
		http.Error(w, "this page cannot be shown: the log of the broker has the cause", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(body.Bytes()) // an error means that the client has disconnected
}
