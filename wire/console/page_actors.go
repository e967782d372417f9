package console

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// actorsPage shows the actors of the brokers as trees. Without a broker in the URL, it shows only a few actors of each
// broker: failed actors first, then the actors with the fullest mailboxes.
type actorsPage struct {
	frame
	Filter  string
	Only    string // id of the only broker that the page shows, or ""
	Brokers []actorTree
	Missing []wire.MissingReport
	Pager   pager  // only if Only is set
	Problem string // why an actor was not killed, or ""
	MayKill bool   // whether the visitor may kill actors of brokers that allow it
	NoKill  string // why the page has no buttons that kill actors, or ""
}

// actorTree has actors of a broker.
type actorTree struct {
	wire.BrokerActors
	URL  string // address of a page with all matching actors of the broker, or "" if this page has them
	Rows []actorRow
}

type actorRow struct {
	*wire.ListedActor
	Ago  time.Duration // since the last failure
	More string        // address of a page with all actors below this actor, or "" if this page has them
}

// The page with all brokers shows at least minActorRows and at most maxActorRows actors of each broker.
const (
	minActorRows = 5
	maxActorRows = 25
)

// actors serves the page with the actors of all brokers, or of one.
func (c *Console) actors(w http.ResponseWriter, r *http.Request) {
	c.renderActors(w, r, http.StatusOK, "")
}

func (c *Console) renderActors(w http.ResponseWriter, r *http.Request, status int, problem string) {
	query := r.URL.Query()
	page := actorsPage{frame: c.frame(r, "Actors · Troupe"), Filter: query.Get("filter"), Problem: problem}
	ask := wire.ListActors{Broker: wire.NoBroker, Filter: page.Filter, Limit: maxActorRows}
	if view := c.source.View(); view != nil {
		page.MayKill = c.checkShared() == nil && c.client(r, rights.KillActor).Sees(wire.ClusterResource)
		ask.Limit = max(minActorRows, min(maxActorRows, 2*pageRows/max(len(view.Brokers()), 1)))
	}
	if id, err := strconv.ParseInt(query.Get("broker"), 10, 32); err == nil && id >= 0 {
		page.Only = strconv.Itoa(int(id))
		number, _ := strconv.Atoi(query.Get("page"))
		ask.Broker, ask.Skip, ask.Limit = wire.BrokerID(id), pageRows*min(max(number-1, 0), 1<<20), pageRows
	}
	list := c.source.ListActors(r.Context(), &ask)
	if page.Only != "" && len(list.Brokers) == 1 {
		if page.Pager = newPager(r, list.Brokers[0].Matching); page.Pager.from != ask.Skip { // the list has no such page
			ask.Skip = page.Pager.from
			list = c.source.ListActors(r.Context(), &ask)
		}
	}
	page.fill(list, ask.Limit, c.config.Now())
	c.render(w, status, "actors.html", page)
}

// fill adds the actors to the page.
func (page *actorsPage) fill(list *wire.ActorList, limit int, now time.Time) {
	page.Missing = list.Missing
	chaos := false
	for _, b := range list.Brokers {
		chaos = chaos || b.Chaos
		tree := actorTree{BrokerActors: b}
		if b.Matching > limit && page.Only == "" {
			tree.URL = actorsURL(b.Broker, page.Filter)
		}
		for i := range b.Actors {
			row := actorRow{ListedActor: &b.Actors[i], Ago: max(now.Sub(b.Actors[i].FailedAt), 0)}
			if row.LeftOut > 0 {
				row.More = actorsURL(b.Broker, below(row.Name))
			}
			tree.Rows = append(tree.Rows, row)
		}
		page.Brokers = append(page.Brokers, tree)
	}
	switch {
	case !chaos:
		page.NoKill = "To kill actors here and watch how the cluster heals, start the brokers with --chaos-token-file."
	case !page.MayKill:
		page.NoKill = "To kill actors here, you need the permission Alter on the cluster."
	}
}

func actorsURL(broker wire.BrokerID, filter string) string {
	query := url.Values{"broker": {strconv.Itoa(int(broker))}}
	if filter != "" {
		query.Set("filter", filter)
	}
	return "/actors?" + query.Encode()
}

// below returns a filter that finds the actors that the named actor supervises. For a shard such as "groups/3", it also
// finds the groups of the broker's other shards.
func below(name string) string {
	kind, rest, _ := strings.Cut(name, "/")
	switch {
	case kind == "topic":
		return "replica/" + rest + "/"
	case kind == "broker":
		return "topic/"
	case rest == "":
		return kind + "/" // for example, the actor "groups/3" is below "groups"
	}
	return "group/"
}

// killActor kills an actor, and then shows the actors with the same name on all brokers.
func (c *Console) killActor(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	broker, name, _ := strings.Cut(r.PostForm.Get("actor"), " ")
	id, err := strconv.ParseInt(broker, 10, 32)
	if err != nil {
		err = wire.Errorf(wire.InvalidRequest, "the form needs the id of a broker and the name of an actor, such as \"1 replica/orders/0\"")
	} else {
		err = c.source.KillActor(r.Context(), wire.BrokerID(id), &wire.KillActor{Name: name})
	}
	if err != nil {
		c.renderActors(w, r, statusOf(err), problem(err))
		return
	}
	http.Redirect(w, r, "/actors?"+url.Values{"filter": {name}}.Encode(), http.StatusSeeOther)
}
