package console

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/web"
)

// Listener is the name of the admin server in the audit log. It is also part of the configuration keys that are only for the
// admin server, such as listener.name.admin.ssl.keystore.location.
const Listener = "ADMIN"

const (
	loginPath     = "/login"
	maxLoginBytes = 16 << 10 // maximum size of a login form
)

// guard lets a request pass only if its sender may carry out the action on the cluster. Without an authorizer, all requests
// pass, with one exception: guard refuses a change if other machines can reach the port.
func (c *Console) guard(action *rights.Action, next http.Handler) http.Handler {
	if action == rights.Free {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		view := c.source.View()
		if c.isOpen(view) {
			visitor := c.client(r, action)
			if err := c.checkShared(); err != nil && r.Method != http.MethodGet && r.Method != http.MethodHead {
				visitor.Refused(wire.ClusterResource)
				page := refusedPage{frame: frame{Title: "No permission · Troupe", Locked: true}, Why: wire.Sentence(err)}
				c.render(w, http.StatusForbidden, "refused.html", page)
				return
			}
			if view != nil {
				_ = visitor.CheckCluster() // allows everything, but adds changes to the audit log
			}
			next.ServeHTTP(w, r)
			return
		}
		if view == nil {
			reason := "the broker is starting"
			if err := c.source.Ready(); err != nil {
				reason = err.Error()
			}
			writeText(w, http.StatusServiceUnavailable, "this broker does not know yet who may see this page: "+reason)
			return
		}
		principal, err := c.identify(r, view)
		if err != nil {
			c.refuseLogin(w, r, err)
			return
		}
		client := rights.Client{
			View: view, Caller: &wire.Caller{Principal: principal, Host: web.ClientHost(r), Listener: Listener},
			Action: action, Now: c.config.Now(), Log: c.config.Audit,
		}
		if err := client.CheckCluster(); err != nil {
			c.refuse(w, r, &client, err)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), clientKey{}, &client)))
	})
}

// isOpen reports whether everybody may see everything, because there is no authorizer.
func (c *Console) isOpen(view wire.View) bool {
	return !c.config.Authorizer && (view == nil || view.Access() == nil)
}

var errShared = wire.Errorf(wire.ClusterAuthorizationFailed,
	"any program in the network can use this port without a login, so it shows no records, schemas or users, "+
		"and changes nothing: use it on the broker's machine with --admin 127.0.0.1:9644, "+
		"or set up users and an authorizer, for example with \"troupe cluster secure\"")

// checkShared returns an error if any program in the network can use this port without a login. Many operators open the port so
// that Prometheus can read the metrics from another machine. Such a port shows no records or users, and changes nothing.
func (c *Console) checkShared() error {
	if c.loopback || !c.isOpen(c.source.View()) {
		return nil
	}
	return errShared
}

// checkRead returns an error unless the visitor may read the records of a topic.
func (c *Console) checkRead(r *http.Request, topic string) error {
	visitor := c.client(r, rights.Fetch)
	if err := c.checkShared(); err != nil {
		visitor.Refused(wire.Resource{Type: wire.ResourceTopic, Name: topic})
		return err
	}
	return visitor.CheckTopic(topic)
}

// clientKey is the key of the rights.Client in the context of a request. Without an authorizer, the context has no rights.Client.
type clientKey struct{}

// identify returns the user who has sent a request. It looks for a password in the request first, then for a session, and
// then for a TLS certificate. Without any of them, the user is wire.Anonymous. ACLs can give permissions to wire.Anonymous,
// too.
func (c *Console) identify(r *http.Request, view wire.View) (wire.Principal, error) {
	if user, password, ok := r.BasicAuth(); ok {
		return c.checkPassword(r, user, password)
	}
	if cookie, err := r.Cookie(cookieName(r)); err == nil {
		if principal, ok := c.sessions.find(cookie.Value, view.Credentials(), c.config.Now()); ok {
			return principal, nil
		}
	}
	if r.TLS != nil && c.config.Certified != nil {
		return c.config.Certified(*r.TLS)
	}
	return wire.Anonymous, nil
}

// errClearText refuses a password that any program in the network can read.
var errClearText = errors.New("this port is not encrypted, so it accepts no passwords: " +
	"start the broker with --admin https://host:port and ssl.keystore.location, " +
	"or use the port on the broker's machine with --admin 127.0.0.1:9644")

// checkPassword returns the principal of a user. The error is a *sasl.Refusal if the password is wrong.
func (c *Console) checkPassword(r *http.Request, user, password string) (wire.Principal, error) {
	if !c.takesPasswords(r) {
		return "", errClearText
	}
	return c.logins.Password(r, c.config.Logins, user, password)
}

// takesPasswords reports whether this server accepts a password in a request. It does so only if no program in the network
// can read the password.
func (c *Console) takesPasswords(r *http.Request) bool {
	return c.config.Logins != nil && c.isPrivate(r)
}

// isPrivate reports whether no program in the network can read a request.
func (c *Console) isPrivate(r *http.Request) bool { return r.TLS != nil || c.loopback }

// refuseLogin answers a request whose password or certificate does not identify a user.
func (c *Console) refuseLogin(w http.ResponseWriter, r *http.Request, err error) {
	switch {
	case errors.As(err, new(*sasl.Refusal)):
		demandPassword(w, wire.Sentence(err))
	case r.Context().Err() != nil: // the client has disconnected
	case errors.Is(err, errClearText):
		writeText(w, http.StatusForbidden, err.Error())
	default:
		c.log.Warn("cannot authenticate a client of the admin server", "host", web.ClientHost(r), "err", err)
		writeText(w, http.StatusServiceUnavailable, "the broker cannot check who you are: its log has the cause")
	}
}

// refuse answers a request whose sender lacks a permission. People who have not logged in get the login page.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, client *rights.Client, err error) {
	fromBrowser := r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html")
	switch anonymous := client.Caller.Principal == wire.Anonymous; {
	case anonymous && fromBrowser:
		http.Redirect(w, r, loginPath+"?"+url.Values{"to": {r.URL.RequestURI()}}.Encode(), http.StatusSeeOther)
	case anonymous && c.takesPasswords(r):
		demandPassword(w, "log in with the name and the password of a user")
	case anonymous:
		writeText(w, http.StatusForbidden, errClearText.Error())
	case fromBrowser:
		page := refusedPage{frame: frame{Title: "No permission · Troupe", Locked: true, User: userOf(client.Caller.Principal)}, Why: wire.Sentence(err)}
		c.render(w, http.StatusForbidden, "refused.html", page)
	default:
		writeText(w, http.StatusForbidden, wire.Sentence(err))
	}
}

func demandPassword(w http.ResponseWriter, why string) {
	web.AskForPassword(w)
	writeText(w, http.StatusUnauthorized, why)
}

// loginPage has the form for name and password.
type loginPage struct {
	frame
	To      string // page to show after the login
	Name    string // user name of the last attempt
	Problem string // why the last attempt failed, or ""
	Closed  bool   // whether the port accepts no passwords, because it is not encrypted
}

// refusedPage tells a user that a permission is missing.
type refusedPage struct {
	frame
	Why string
}

// showLogin serves the login page.
func (c *Console) showLogin(w http.ResponseWriter, r *http.Request) {
	if c.isOpen(c.source.View()) {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	c.renderLogin(w, r, http.StatusOK, loginPage{To: localPath(r.URL.Query().Get("to"))})
}

func (c *Console) renderLogin(w http.ResponseWriter, r *http.Request, status int, page loginPage) {
	page.frame = frame{Title: "Log in · Troupe", Locked: true}
	page.Closed = !c.takesPasswords(r)
	c.render(w, status, "login.html", page)
}

// logIn checks the form of the login page, and starts a session.
func (c *Console) logIn(w http.ResponseWriter, r *http.Request) {
	view := c.source.View()
	if c.isOpen(view) {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxLoginBytes)
	if err := r.ParseForm(); err != nil {
		writeText(w, http.StatusBadRequest, "the login form cannot be read: "+err.Error())
		return
	}
	page := loginPage{To: localPath(r.PostForm.Get("to")), Name: r.PostForm.Get("user")}
	if view == nil {
		page.Problem = "The broker is starting. Try again in a moment."
		c.renderLogin(w, r, http.StatusServiceUnavailable, page)
		return
	}
	principal, err := c.checkPassword(r, page.Name, r.PostForm.Get("password"))
	switch {
	case errors.As(err, new(*sasl.Refusal)):
		page.Problem = "Wrong user name or password."
		c.renderLogin(w, r, http.StatusForbidden, page)
		return
	case errors.Is(err, errClearText):
		c.renderLogin(w, r, http.StatusForbidden, page)
		return
	case err != nil:
		c.refuseLogin(w, r, err)
		return
	}
	setCookie(w, r, c.sessions.start(principal, view.Credentials(), c.config.Now()), int(sessionTime.Seconds()))
	http.Redirect(w, r, page.To, http.StatusSeeOther)
}

// logOut ends the session of a browser.
func (c *Console) logOut(w http.ResponseWriter, r *http.Request) {
	if cookie, err := r.Cookie(cookieName(r)); err == nil {
		c.sessions.end(cookie.Value)
	}
	setCookie(w, r, "", -1)
	http.Redirect(w, r, loginPath, http.StatusSeeOther)
}

func setCookie(w http.ResponseWriter, r *http.Request, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName(r), Value: value, Path: "/", MaxAge: seconds, HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	})
}

// cookieName returns the name of the session cookie. The name contains the port that the browser is connected to: browsers send
// a cookie to all ports of a host, so several brokers on one machine need different names.
func cookieName(r *http.Request) string {
	if address, err := url.Parse("//" + r.Host); err == nil && address.Port() != "" {
		return "troupe-" + address.Port() // url.Parse accepts only digits as a port, so the name is valid
	}
	return "troupe"
}

// localPath returns the path to show after a login. It returns "/" if the argument is not a path of this server. So a
// link to the login page cannot lead the user to another server.
func localPath(to string) string {
	target, err := url.Parse(to)
	if err != nil || target.Scheme != "" || target.Host != "" || !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.Contains(to, `\`) {
		return "/"
	}
	return to
}

// userOf returns the name of the user who has logged in, or "".
func userOf(p wire.Principal) string {
	if p == wire.Anonymous {
		return ""
	}
	return p.User()
}
