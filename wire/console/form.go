package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/web"
)

// This file has the code that several pages with forms or long lists use.

// maxFormBytes is the maximum size of a form. Users also send records with a form, so this constant limits the size of these records, too.
const maxFormBytes = 4 << 20

// readForm reads the fields of a form. If it returns false, it has answered the request with an error.
func (c *Console) readForm(w http.ResponseWriter, r *http.Request) bool {
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	if err := r.ParseForm(); err != nil {
		writeText(w, http.StatusBadRequest, "the form cannot be read: "+err.Error())
		return false
	}
	return true
}

// formHandler returns the handler for a form. change carries out what the form asks, and returns the address of the page that the
// browser loads next. If change returns an error, fail shows the page of the form with this error.
func (c *Console) formHandler(change func(*http.Request) (next string, err error), fail func(http.ResponseWriter, *http.Request, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !c.readForm(w, r) {
			return
		}
		next, err := change(r)
		if err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, next, http.StatusSeeOther)
	})
}

// client returns the visitor as a rights.Client, which checks the visitor's permissions for an action. Without an authorizer, the
// visitor may do everything.
func (c *Console) client(r *http.Request, action *rights.Action) rights.Client {
	if client, ok := r.Context().Value(clientKey{}).(*rights.Client); ok {
		return client.As(action)
	}
	return rights.Client{
		View: c.source.View(), Caller: &wire.Caller{Principal: wire.Anonymous, Host: web.ClientHost(r), Listener: Listener},
		Action: action, Now: c.config.Now(),
		Log: c.config.Audit,
	}
}

// setting converts a value that the user has entered to the unit of its configuration key. For example, the user can enter 7d for
// retention.ms.
func setting(key, typed string) (string, error) {
	value, err := amount.Setting(key, typed)
	if err != nil {
		return "", wire.Errorf(wire.InvalidConfig, "%s: %v", key, err)
	}
	return value, nil
}

// errStarting is the answer to requests for topics or groups before this broker serves clients.
var errStarting = wire.Errorf(wire.CoordinatorNotAvailable, "the broker is starting: try again in a moment")

// problem returns an error as a sentence for a page.
func problem(err error) string { return sentence(cmp.Or(wire.Sentence(err), err.Error())) }

// statusOf returns the HTTP status for the error of a request, or 200 if err is nil.
func statusOf(err error) int {
	switch wire.Code(err) {
	case wire.None:
		return http.StatusOK
	case wire.TopicAuthorizationFailed, wire.ClusterAuthorizationFailed, wire.GroupAuthorizationFailed, wire.TransactionalIDAuthorizationFailed:
		return http.StatusForbidden
	case wire.UnknownTopicOrPartition, wire.UnknownTopicID, wire.GroupIDNotFound, wire.TransactionalIDNotFound:
		return http.StatusNotFound
	case wire.RequestTimedOut, wire.NotLeaderOrFollower, wire.LeaderNotAvailable, wire.NotController, wire.ThrottlingQuotaExceeded,
		wire.CoordinatorNotAvailable, wire.CoordinatorLoadInProgress, wire.NotCoordinator, wire.NotEnoughReplicas:
		return http.StatusServiceUnavailable
	default:
		return http.StatusBadRequest
	}
}

// column is a column of a list whose rows have the type T.
type column[T any] struct {
	Key, Name string // Key is "" if users cannot sort the list by this column
	Note      string
	URL       string // page with the list in the order of this column
	Sorted    bool
	value     func(*T) int64 // value that determines the order; nil for names, by which the rows are sorted already
}

// sortRows sorts the rows of a list by the column with the given key, largest value first. Rows with equal values
// keep their order.
func sortRows[T any](rows []*T, columns []column[T], key string) {
	for _, c := range columns {
		if c.Key == key && c.value != nil {
			slices.SortStableFunc(rows, func(a, b *T) int { return cmp.Compare(c.value(b), c.value(a)) })
		}
	}
}

// linkColumns returns the columns with links that sort the list. The parameter "path" is the URL path of the list, and "sorted" is the
// key of the column by which the list is sorted now.
func linkColumns[T any](columns []column[T], path, filter, sorted string) []column[T] {
	linked := slices.Clone(columns)
	for i := range linked {
		if c := &linked[i]; c.Key != "" {
			c.URL = path + "?" + url.Values{"filter": {filter}, "sort": {c.Key}}.Encode()
			c.Sorted = c.Key == sorted
		}
	}
	return linked
}

// pageRows is the number of rows of a long list on one page.
const pageRows = 100

// pager shows one page of a long list. The parameter "page" in the URL has the number of the page, from 1 on.
type pager struct {
	All        int // rows of the whole list
	from, To   int // half-open range of the rows on this page
	Prev, Next string
}

func newPager(r *http.Request, all int) pager { return pagerAt(r, "page", all) }

// pagerAt returns a pager whose page number is in the given parameter of the URL. If a page has several long lists, each
// needs a parameter of its own.
func pagerAt(r *http.Request, parameter string, all int) pager {
	query := r.URL.Query()
	number, _ := strconv.Atoi(query.Get(parameter))
	number = min(max(number, 1), max((all+pageRows-1)/pageRows, 1))
	p := pager{All: all, from: (number - 1) * pageRows, To: min(number*pageRows, all)}
	link := func(number int) string {
		query.Set(parameter, strconv.Itoa(number))
		return "?" + query.Encode()
	}
	if p.from > 0 {
		p.Prev = link(number - 1)
	}
	if p.To < all {
		p.Next = link(number + 1)
	}
	return p
}

// First returns the number of the first row, from 1 on.
func (p pager) First() int { return p.from + 1 }
