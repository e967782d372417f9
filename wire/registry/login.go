package registry

import (
	"errors"
	"net/http"
	"strings"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/web"
)

var (
	errHost = catalog.Errorf(http.StatusMisdirectedRequest,
		"this port accepts only localhost, IP addresses and the names in schema.registry.allowed.hosts as its host name")
	errCrossSite = catalog.Errorf(http.StatusForbidden, "this port accepts no changes from the pages of other sites")
	errNoLogin   = catalog.Errorf(http.StatusUnauthorized, "log in as a user of the cluster, for example with basic.auth.user.info=USER:PASSWORD")
	errNoTokens  = catalog.Errorf(http.StatusUnauthorized, "this port accepts no tokens, since no listener has OAUTHBEARER: use a name and a password")
	errClearText = catalog.Errorf(http.StatusUnauthorized, "this port is not encrypted, so it accepts no passwords or tokens: "+
		"set schema.registry.listen=https://HOST:PORT, or schema.registry.login.cleartext=true")
)

// admit returns the sender of a request, or why the port refuses the request before it reads the body.
func (p *port) admit(r *http.Request) (none rights.Client, _ error) {
	view, err := p.View()
	switch {
	case !web.AllowsHost(r.Host, p.AllowedHosts, p.Loopback):
		return none, errHost
	case p.origins.Check(r) != nil:
		return none, errCrossSite
	case err != nil:
		return none, catalog.Errorf(http.StatusServiceUnavailable, "%v", err)
	}
	principal, err := p.identify(r, p.NeedsLogin || view.Access() != nil)
	switch {
	case catalog.CodeOf(err) != 0:
		return none, err
	case errors.As(err, new(*sasl.Refusal)):
		return none, catalog.Errorf(http.StatusUnauthorized, "%s", wire.Sentence(err))
	case err != nil:
		p.logins.LogFailure(r, err)
		return none, catalog.Errorf(http.StatusServiceUnavailable, "the broker cannot check who you are: its log has the cause")
	case principal == wire.Anonymous && p.NeedsLogin:
		return none, p.demandLogin(r)
	}
	caller := &wire.Caller{Principal: principal, Host: web.ClientHost(r), Listener: p.Listener}
	return rights.Client{View: view, Caller: caller, Now: p.Now(), Log: p.Audit}, nil
}

// identify returns the user of a password, a token or a certificate, or else wire.Anonymous. A port that is not guarded ignores passwords
// and tokens. So clients can get their logins before the operator closes the port.
func (p *port) identify(r *http.Request, guarded bool) (wire.Principal, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	user, password, isBasic := r.BasicAuth()
	hasSecret := guarded && (isBasic || strings.EqualFold(scheme, "Bearer"))
	switch {
	case !hasSecret && r.TLS != nil:
		return p.Certified(*r.TLS)
	case !hasSecret:
		return wire.Anonymous, nil
	case !p.takesSecrets(r):
		return "", errClearText
	case isBasic:
		return p.logins.Password(r, p.Passwords(user), user, password)
	case p.Tokens == nil:
		return "", errNoTokens
	}
	return p.logins.Token(r, p.Tokens, token)
}

func (p *port) takesSecrets(r *http.Request) bool { return r.TLS != nil || p.Loopback || p.ClearText }

func (p *port) demandLogin(r *http.Request) error {
	if p.takesSecrets(r) {
		return errNoLogin
	}
	return errClearText
}
