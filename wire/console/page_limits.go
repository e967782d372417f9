package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

const limitsPath = accessPath + "/limits"

// limitsPage lists the limits of clients. Kafka calls them quotas.
type limitsPage struct {
	accessFrame
	Limits []limitRow
	Pager  pager
	Words  []limitWord
	Form   limitForm
}

// limitRow is a limit, with the clients that it applies to.
type limitRow struct {
	Clients string
	Form    limitForm // fields of the form that removes the limit
	Verb    string
	Value   string // number and unit, such as "10 MiB per second"
}

// limitForm has the fields of the forms that set and remove limits.
type limitForm struct{ User, ClientID, IP, Key, Value string }

// limits serves the page with all limits.
func (c *Console) limits(w http.ResponseWriter, r *http.Request) {
	c.renderLimits(w, r, limitForm{}, nil)
}

func (c *Console) renderLimits(w http.ResponseWriter, r *http.Request, form limitForm, err error) {
	frame, security := c.accessFrame(r, "Limits", limitsPath, rights.DescribeClientQuotas, rights.AlterClientQuotas, err)
	page := limitsPage{accessFrame: frame, Words: limitWords, Form: form}
	if security != nil {
		for _, entry := range security.DescribeQuotas(wire.QuotaFilter{}) {
			for _, v := range entry.Values {
				page.Limits = append(page.Limits, newLimitRow(entry.Entity, v))
			}
		}
	}
	page.Pager = newPager(r, len(page.Limits))
	page.Limits = page.Limits[page.Pager.from:page.Pager.To]
	c.render(w, statusOf(err), "limits.html", page)
}

func newLimitRow(entity wire.QuotaEntity, v wire.QuotaValue) limitRow {
	row := limitRow{Clients: clientsWithLimit(entity), Form: limitForm{Key: string(v.Key)}, Verb: string(v.Key), Value: decimalOf(v.Value)}
	if at := slices.IndexFunc(limitWords, func(w limitWord) bool { return w.Key == v.Key }); at >= 0 {
		row.Verb, row.Value = limitWords[at].Verb, decimalOf(v.Value/limitWords[at].Size)+" "+limitWords[at].Unit
	}
	for _, part := range entity {
		switch part.Type {
		case wire.QuotaUser:
			row.Form.User = part.String()
		case wire.QuotaClientID:
			row.Form.ClientID = part.String()
		case wire.QuotaIP:
			row.Form.IP = part.String()
		}
	}
	return row
}

// decimalOf formats a number with at most four digits after the point.
func decimalOf(v float64) string {
	text := strconv.FormatFloat(v, 'f', 4, 64)
	return strings.TrimRight(strings.TrimRight(text, "0"), ".")
}

// changeLimit sets or removes a limit.
func (c *Console) changeLimit(w http.ResponseWriter, r *http.Request) {
	if !c.readForm(w, r) {
		return
	}
	field := func(name string) string { return strings.TrimSpace(r.PostForm.Get(name)) }
	form := limitForm{User: field("user"), ClientID: field("client"), IP: field("ip"), Key: field("key"), Value: field("value")}
	change, err := form.parse(r.PostForm.Has("remove"))
	security := c.source.Security()
	if err == nil && security == nil {
		err = errStarting
	}
	if err == nil {
		err = security.AlterQuotas(r.Context(), []wire.AlterQuotas{change}, false)[0]
	}
	if err != nil {
		c.renderLimits(w, r, form, err)
		return
	}
	http.Redirect(w, r, limitsPath, http.StatusSeeOther)
}

func (f *limitForm) parse(remove bool) (change wire.AlterQuotas, err error) {
	if change.Entity, err = wire.ParseQuotaEntity(f.ClientID, f.User, f.IP); err != nil {
		return change, err
	}
	if len(change.Entity) == 0 {
		return change, wire.Errorf(wire.InvalidRequest, "name the clients: a user, a client id, or an address")
	}
	if remove {
		change.Remove = []wire.QuotaKey{wire.QuotaKey(f.Key)}
		return change, nil
	}
	at := slices.IndexFunc(limitWords, func(w limitWord) bool { return string(w.Key) == f.Key })
	if at < 0 {
		return change, wire.Errorf(wire.InvalidRequest, "there is no limit %.50q: choose one from the list", f.Key)
	}
	value, err := limitWords[at].parse(f.Value)
	change.Set = []wire.QuotaValue{{Key: limitWords[at].Key, Value: value}}
	return change, err
}
