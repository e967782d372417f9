package console

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

const accessPath = "/access"

// Security reads and changes users, ACLs and limits. Callers must check permissions themselves.
type Security interface {
	wire.SecurityBackend

	CheckAccess(q *wire.CheckAccess) (wire.CheckedAccess, error)
	// LocksOut reports whether a change would lock out all administrators: no user with a password could change users and
	// ACLs any more. It does not carry out the change.
	LocksOut(change wire.AccessChange) bool
	// ConnectedClients returns the clients of all brokers. The caller must not change the answer.
	ConnectedClients(ctx context.Context) *wire.ConnectedClients
}

// accessFrame has what all pages below /access show.
type accessFrame struct {
	frame
	Tab     string   // path of the page
	Problem string   // why a change has failed, or ""
	Again   *again   // the change, if the user must confirm it
	Closed  string   // why the page shows no users, limits or clients, or ""
	Open    []string // addresses at which every program can do everything; nil if the broker has an authorizer
	Anyone  bool     // whether each user who logs in may do everything, because the broker has no authorizer
	May     bool     // whether the visitor may make changes
	Private bool     // whether no program in the network can read the passwords in forms
}

// again is the form with which a user confirms a dangerous change.
type again struct {
	Path   string
	Fields url.Values
}

// accessFrame returns the frame of a page, and the Security that has the users, ACLs and limits. The visitor needs the permission
// "show" to see the data, and the permission "change" to use the forms. The returned Security is nil if the page must show no data. The field
// Closed then says why.
//
// guard has already checked one permission. But after a failed form, this was the permission for the change, not that for reading.
func (c *Console) accessFrame(r *http.Request, title, tab string, show, change *rights.Action, err error) (accessFrame, Security) {
	page := accessFrame{frame: c.frame(r, title+" · Troupe"), Tab: tab, Private: c.isPrivate(r)}
	page.Still = tab != clientsPath
	view, security := c.source.View(), c.source.Security()
	if err != nil {
		page.Problem = problem(err)
	}
	if errors.Is(err, errLastWayIn) {
		page.Again = &again{r.URL.Path, r.PostForm}
	}
	if c.isOpen(view) {
		page.Open = openAddresses(view)
		page.Anyone = len(page.Open) == 0
	}
	switch shared := c.checkShared(); {
	case shared != nil:
		page.Closed, security = problem(shared), nil
	case view == nil || security == nil:
		page.Closed, security = problem(errStarting), nil
	case !c.client(r, show).Sees(wire.ClusterResource):
		page.Closed, security = "You have no permission to see this page.", nil
	default:
		page.May = c.client(r, change).Sees(wire.ClusterResource)
	}
	return page, security
}

// openAddresses returns the addresses of the listeners that need no login.
func openAddresses(view wire.View) (open []string) {
	if view == nil {
		return nil
	}
	for _, b := range view.Brokers() {
		if e, ok := b.Endpoint(wire.DefaultListener); ok && len(b.Endpoints) == 0 { // an old broker has registered no endpoints
			b.Endpoints = []wire.Endpoint{e}
		}
		for _, e := range b.Endpoints {
			if e.Protocol != wire.ProtocolSASLSSL && e.Protocol != wire.ProtocolSASLPlaintext {
				open = append(open, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			}
		}
	}
	return open
}

// accessPage lists the users with their permissions. It also answers whether a user has a certain permission.
type accessPage struct {
	accessFrame
	Filter string
	Users  []userRow
	All    int
	Pager  pager
	New    string // name in the form for a new user
	Asked  question
}

// userRow is a user with a password or with ACLs.
type userRow struct {
	wire.UserDescription
	Super       bool // whether the setting super.users lists the user
	Permissions []permission
	More        int // permissions that are not shown
}

// maxListedPermissions is the maximum number of permissions that the list of users shows for each user.
const maxListedPermissions = 3

// question is the form "May alice read orders?", with its answer.
type question struct {
	User, Right, Name, Host string
	Problem                 string
	Answer                  *wire.CheckedAccess // nil without a question
	Does                    permission          // the permission that the question is about
}

// access serves the page with all users.
func (c *Console) access(w http.ResponseWriter, r *http.Request) { c.renderAccess(w, r, nil) }

func (c *Console) renderAccess(w http.ResponseWriter, r *http.Request, err error) {
	frame, security := c.accessFrame(r, "Access", accessPath, rights.DescribeACLs, rights.CreateACLs, err)
	query := r.URL.Query()
	page := accessPage{accessFrame: frame, Filter: query.Get("filter"), New: r.PostForm.Get("name")}
	page.Asked = question{
		User: query.Get("user"), Right: query.Get("right"),
		Name: strings.TrimSpace(query.Get("resource")), Host: strings.TrimSpace(query.Get("host")),
	}
	if security != nil {
		page.Asked.ask(security)
		acls := make(map[string][]wire.ACL)
		all, _ := security.DescribeACLs(wire.EveryACL) // the filter is valid
		for _, acl := range all {
			acls[acl.Principal.User()] = append(acls[acl.Principal.User()], acl)
		}
		names := slices.AppendSeq(security.Users(), maps.Keys(acls))
		slices.Sort(names)
		names = slices.Compact(names)
		page.All = len(names)
		filter := strings.ToLower(page.Filter)
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(strings.ToLower(name), filter) })
		page.Pager = newPager(r, len(names))
		for _, name := range names[page.Pager.from:page.Pager.To] {
			row := userRow{UserDescription: c.describeUser(name), Super: isSuperUser(security, name), Permissions: permissionsOf(acls[name], true)}
			if row.More = len(row.Permissions) - maxListedPermissions; row.More > 0 {
				row.Permissions = row.Permissions[:maxListedPermissions]
			}
			page.Users = append(page.Users, row)
		}
	}
	c.render(w, statusOf(err), "access.html", page)
}

// describeUser returns the SASL mechanisms with which a user can log in. A user without a password has no mechanisms.
func (c *Console) describeUser(name string) wire.UserDescription {
	if known := wire.DescribeCredentials(c.source.View().Credentials(), []string{name}); len(known) > 0 {
		return known[0]
	}
	return wire.UserDescription{Name: name}
}

func isSuperUser(security Security, name string) bool {
	q := wire.CheckAccess{Principal: wire.UserPrincipal(name), Operation: wire.OperationAlter, Resource: wire.ClusterResource}
	checked, err := security.CheckAccess(&q)
	return err == nil && checked.Explanation.Reason == wire.BySuperUser
}

// ask answers the question as "troupe acl check" does.
func (q *question) ask(security Security) {
	if q.User == "" {
		return
	}
	checked, err := q.parse()
	if err == nil {
		var answer wire.CheckedAccess
		if answer, err = security.CheckAccess(checked); err == nil {
			q.Answer = &answer
			return
		}
	}
	q.Problem = problem(err)
}

func (q *question) parse() (*wire.CheckAccess, error) {
	user, err := wire.ParseUser(strings.TrimSpace(q.User))
	if err != nil {
		return nil, err
	}
	asked, err := parseRight(q.Right)
	if err != nil {
		return nil, err
	}
	acl, err := wire.ParsePattern(asked.On, q.Name)
	if err != nil {
		return nil, err
	}
	if acl.Pattern != wire.PatternLiteral || acl.Name == "*" {
		return nil, wire.Errorf(wire.InvalidRequest, "write a whole name, without a star")
	}
	host, err := wire.ParseHost(q.Host)
	if err != nil {
		return nil, err
	}
	acl.Operation, acl.Permission, acl.Host = asked.Operation, wire.PermissionAllow, host
	q.User, q.Does = user, permissionsOf([]wire.ACL{acl}, false)[0]
	return &wire.CheckAccess{
		Principal: wire.UserPrincipal(user), Host: strings.Trim(host, "*"),
		Operation: asked.Operation, Resource: wire.Resource{Type: asked.On, Name: acl.Name},
	}, nil
}

// userPage shows a user, with forms that change the password and the permissions.
type userPage struct {
	accessFrame
	userRow
	Everybody []permission // permissions of User:*, which all users have
}

// user serves the page of a user.
func (c *Console) user(w http.ResponseWriter, r *http.Request) {
	c.renderUser(w, r, r.URL.Query().Get("name"), nil)
}

func (c *Console) renderUser(w http.ResponseWriter, r *http.Request, name string, err error) {
	frame, security := c.accessFrame(r, name, accessPath, rights.DescribeACLs, rights.CreateACLs, err)
	page := userPage{accessFrame: frame}
	page.Name = name
	if security != nil {
		page.userRow = userRow{UserDescription: c.describeUser(name), Super: isSuperUser(security, name)}
		of := func(p wire.Principal) []permission {
			filter := wire.EveryACL
			filter.Principal = &p
			acls, _ := security.DescribeACLs(filter) // the filter is valid
			return permissionsOf(acls, false)
		}
		page.Permissions = of(wire.UserPrincipal(name))
		if name != "*" {
			page.Everybody = of(wire.UserPrincipal("*"))
		}
	}
	c.render(w, statusOf(err), "user.html", page)
}

// HasPassword reports whether the user can log in with a password.
func (u userRow) HasPassword() bool { return len(u.Mechanisms) > 0 }

// StandsForSeveral reports whether the name stands for several users. Such a name cannot have a password.
func (u userRow) StandsForSeveral() bool {
	return u.Name == "*" || wire.UserPrincipal(u.Name) == wire.Anonymous
}

func userURL(name string) string { return accessPath + "/user?" + url.Values{"name": {name}}.Encode() }
