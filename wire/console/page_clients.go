package console

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

const clientsPath = accessPath + "/clients"

// clientsPage lists the clients that are connected now, as "troupe client list" does.
type clientsPage struct {
	accessFrame
	Filter  string
	Clients []clientRow
	All     int
	Pager   pager
	Missing []wire.MissingReport
	LeftOut bool
}

// clientRow is a client with all its connections.
type clientRow struct {
	*wire.ConnectedClient
	Key  string        // identifies the row when the page is updated
	Does string        // permissions that the requests of the client have needed
	Ago  time.Duration // since the oldest connection of the client began
}

// clients serves the page with the connected clients.
func (c *Console) clients(w http.ResponseWriter, r *http.Request) {
	frame, security := c.accessFrame(r, "Clients", clientsPath, rights.ListClients, rights.ListClients, nil)
	page := clientsPage{accessFrame: frame, Filter: r.URL.Query().Get("filter")}
	if security != nil {
		found := security.ConnectedClients(r.Context())
		page.All, page.Missing, page.LeftOut = len(found.Clients), found.Missing, found.LeftOut
		filter := strings.ToLower(page.Filter)
		for i := range found.Clients {
			one := &found.Clients[i]
			who := strings.Join([]string{one.ClientID, one.Caller.Host, one.Caller.Principal.User(), one.Caller.Listener, one.Software, one.Version}, " ")
			if filter == "" || strings.Contains(strings.ToLower(who), filter) {
				page.Clients = append(page.Clients, clientRow{ConnectedClient: one, Key: who, Ago: max(c.config.Now().Sub(one.Since), 0)})
			}
		}
	}
	page.Pager = newPager(r, len(page.Clients))
	page.Clients = page.Clients[page.Pager.from:page.Pager.To]
	seen := make(map[string]int)
	for i := range page.Clients {
		row := &page.Clients[i]
		row.Does = wire.PermissionText(row.Needs, row.MoreNeeds)
		if seen[row.Key]++; seen[row.Key] > 1 { // clients choose their names, so two rows can have the same text
			row.Key = fmt.Sprint(row.Key, " ", seen[row.Key])
		}
	}
	c.render(w, http.StatusOK, "clients.html", page)
}
