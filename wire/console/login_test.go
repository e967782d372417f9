package console

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// users has the passwords of a cluster. It implements wire.Credentials.
type users map[string]wire.ScramCredential

func (u users) Credential(user string, m wire.ScramMechanism) (wire.ScramCredential, bool) {
	c, ok := u[user]
	return c, ok && m == wire.ScramSHA256
}

func (u users) Example(m wire.ScramMechanism) (wire.ScramCredential, bool) {
	return u.Credential("admin", m)
}

func (users) Secret() []byte { return []byte("secret of the cluster") }

// derived caches the credentials for users.set, by password, since deriving them is slow.
var derived = make(map[string]wire.ScramCredential)

func (u users) set(t *testing.T, user, password string) {
	t.Helper()
	credential, known := derived[password]
	if !known {
		var err error
		if credential, err = sasl.NewCredential(wire.ScramSHA256, wire.NewSecret(password), sasl.MinIterations); err != nil {
			t.Fatal(err)
		}
		derived[password] = credential
	}
	u[user] = credential
}

// secured is a console of a broker with an authorizer. The user "admin" may do everything, the user "viewer" may
// describe the cluster, and the user "nobody" may do nothing. The password of each user is its name.
type secured struct {
	url     string
	console *Console
	broker  *fakeBroker
	view    *fakeView
	users   users
	now     time.Time
}

// publicListener claims to listen on all interfaces.
type publicListener struct{ net.Listener }

func (publicListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 9644} }

func newSecured(t *testing.T, public bool, change func(*Config)) *secured {
	t.Helper()
	s := &secured{broker: newFakeBroker(), users: users{}, now: time.Unix(1e9, 0)}
	for _, user := range []string{"admin", "viewer", "nobody"} {
		s.users.set(t, user, user)
	}
	s.view = s.broker.view.(*fakeView)
	s.view.credentials = s.users
	s.view.access = &access.Policy{SuperUsers: []wire.Principal{"User:admin"}, Rules: new(access.Rules).With(wire.ACL{
		Resource: wire.ResourceCluster, Name: wire.ClusterResource.Name, Pattern: wire.PatternLiteral, Principal: "User:viewer", Host: "*",
		Operation: wire.OperationDescribe, Permission: wire.PermissionAllow,
	})}
	logins, err := sasl.NewServer(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Users: sasl.NewUsers(func() wire.Credentials { return s.users }, time.Now),
	})
	if err != nil {
		t.Fatal(err)
	}
	config := DefaultConfig()
	config.Authorizer, config.Logins, config.Now = true, logins, func() time.Time { return s.now }
	config.InSync = func(context.Context) error { return nil }
	if change != nil {
		change(&config)
	}
	listener := listen(t)
	s.url = "http://" + listener.Addr().String()
	if public {
		listener = publicListener{listener}
	}
	s.console = serveOn(t, listener, s.broker, config)
	return s
}

// status requests a path as a user, and returns the HTTP status. If the user is "", the request has no password.
func (s *secured) status(t *testing.T, user, path string) int {
	t.Helper()
	r := request(t, http.MethodGet, s.url+path)
	if user != "" {
		r.SetBasicAuth(user, user)
	}
	status, _, _ := get(t, r)
	return status
}

// page requests a path as a user, and returns the body of the answer.
func (s *secured) page(t *testing.T, user, path string) string {
	t.Helper()
	r := request(t, http.MethodGet, s.url+path)
	r.SetBasicAuth(user, user)
	_, _, body := get(t, r)
	return body
}

func TestPagesNeedPermissions(t *testing.T) {
	s := newSecured(t, false, nil)
	s.broker.group = lateGroup("billing")
	for _, c := range []struct {
		path                            string
		stranger, nobody, viewer, admin int
	}{
		{"/healthz", 200, 200, 200, 200},
		{"/readyz", 200, 200, 200, 200},
		{"/metrics", 200, 200, 200, 200},
		{"/metrics/kafka", 200, 200, 200, 200},
		{"/public_metrics", 200, 200, 200, 200},
		{"/console.css", 200, 200, 200, 200},
		{"/login", 200, 200, 200, 200},
		{"/console.js", 200, 200, 200, 200},
		{"/", 401, 403, 200, 200},
		{"/topics", 401, 403, 200, 200},
		{"/groups", 401, 403, 200, 200},
		{"/groups/show?group=billing", 401, 403, 403, 200}, // needs Describe on the group
		{"/groups/show?group=missing", 401, 403, 403, 404},
		{"/explain?topic=orders&partition=0", 401, 403, 403, 200}, // needs Describe on the topic
		{"/brokers", 401, 403, 200, 200},
		{"/brokers/1", 401, 403, 200, 200},
		{"/brokers/balance", 401, 403, 200, 200},
		{"/mirrors", 401, 403, 200, 200},
		{"/mirrors/missing", 401, 403, 404, 404},
		{"/mirrors/missing/groups", 401, 403, 404, 404},
		{"/actors", 401, 403, 200, 200},
		{"/access", 401, 403, 200, 200},
		{"/access/user?name=alice", 401, 403, 200, 200},
		{"/access/limits", 401, 403, 403, 200}, // needs DescribeConfigs on the cluster
		{"/access/clients", 401, 403, 200, 200},
		{"/events", 401, 403, 200, 200},
		{"/topics/orders", 401, 403, 200, 200},
		{"/topics/missing", 401, 403, 404, 404}, // only users with the permission learn that the topic is missing
		{"/debug/pprof/", 401, 403, 403, 200},
		{"/debug/pprof/goroutine?debug=1", 401, 403, 403, 200},
		{"/debug/pprof/cmdline", 401, 403, 403, 200},
		{"/debug/pprof/symbol", 401, 403, 403, 200},
	} {
		for user, want := range map[string]int{"": c.stranger, "nobody": c.nobody, "viewer": c.viewer, "admin": c.admin} {
			if status := s.status(t, user, c.path); status != want {
				t.Errorf("status of %s for user %q = %d, want %d", c.path, user, status, want)
			}
		}
	}
}

func TestHealthAndMetricsNeedPermissionIfConfigured(t *testing.T) {
	s := newSecured(t, false, func(c *Config) { c.Monitoring = true })
	for _, path := range []string{"/healthz", "/readyz", "/insyncz", "/metrics", "/metrics/kafka", "/public_metrics"} {
		for user, want := range map[string]int{"": 401, "nobody": 403, "viewer": 200} {
			if status := s.status(t, user, path); status != want {
				t.Errorf("status of %s for user %q = %d, want %d", path, user, status, want)
			}
		}
	}
}

func TestWrongPasswordIsRefused(t *testing.T) {
	s := newSecured(t, false, nil)
	for _, user := range []string{"admin", "unknown", "", "a\x00b"} {
		r := request(t, http.MethodGet, s.url+"/")
		r.SetBasicAuth(user, "wrong")
		if status, header, body := get(t, r); status != http.StatusUnauthorized || !strings.HasPrefix(header.Get("WWW-Authenticate"), "Basic ") {
			t.Errorf("answer to user %q with a wrong password = %d %q, want 401 with the header WWW-Authenticate",
				user, status, body)
		}
	}
}

func TestPagesAreUnavailableUntilBrokerHasACLs(t *testing.T) {
	s := newSecured(t, false, nil)
	s.broker.view = nil
	for _, path := range []string{"/", "/topics/orders", "/debug/pprof/"} {
		if status := s.status(t, "admin", path); status != http.StatusServiceUnavailable {
			t.Errorf("status of %s without metadata = %d, want 503", path, status)
		}
	}
}

// browser follows redirects, keeps cookies, and asks for HTML.
type browser struct {
	t      *testing.T
	client *http.Client
}

func newBrowser(t *testing.T) browser {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return browser{t, &http.Client{Jar: jar}}
}

func (b browser) do(method, address string, form url.Values, header ...string) (status int, path, body string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, address, strings.NewReader(form.Encode()))
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Accept", "text/html")
	if method == http.MethodPost {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := b.client.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		b.t.Fatal(err)
	}
	return response.StatusCode, response.Request.URL.RequestURI(), string(text)
}

func (b browser) logIn(s *secured, user, password, to string) (status int, path, body string) {
	b.t.Helper()
	return b.do(http.MethodPost, s.url+"/login", url.Values{"user": {user}, "password": {password}, "to": {to}})
}

func TestBrowserLogsInAndOut(t *testing.T) {
	s, b := newSecured(t, false, nil), newBrowser(t)
	status, path, body := b.do(http.MethodGet, s.url+"/topics?filter=ord", nil)
	if status != 200 || path != "/login?to=%2Ftopics%3Ffilter%3Dord" || !strings.Contains(body, `name="to" value="/topics?filter=ord"`) || strings.Contains(body, "MkU3") {
		t.Errorf("answer before the login = %d at %s, want the login page without the cluster id:\n%s", status, path, body)
	}
	if status, _, body := b.logIn(s, "viewer", "wrong", "/"); status != http.StatusForbidden || !strings.Contains(body, "Wrong user name or password.") {
		t.Errorf("login with a wrong password = %d, want 403 with the reason:\n%s", status, body)
	}
	status, path, body = b.logIn(s, "viewer", "viewer", "/topics?filter=ord")
	if status != 200 || path != "/topics?filter=ord" || !strings.Contains(body, "1 of 2") || !strings.Contains(body, "<span>viewer</span>") || strings.Contains(body, "/debug/pprof/") {
		t.Errorf("login = %d at %s, want the page of the first request, with the name of the user, and without the link to the profiles:\n%s", status, path, body)
	}
	if status, _, body := b.do(http.MethodGet, s.url+"/debug/pprof/", nil); status != 403 || !strings.Contains(body, "User:viewer has no permission for Alter on cluster") {
		t.Errorf("profiles for a viewer = %d, want 403 with the missing permission:\n%s", status, body)
	}
	if _, path, _ := b.do(http.MethodPost, s.url+"/logout", nil); path != "/login" {
		t.Errorf("page after the logout = %s, want /login", path)
	}
	if _, path, _ := b.do(http.MethodGet, s.url+"/", nil); path != "/login?to=%2F" {
		t.Errorf("answer to GET / after the logout = %s, want the login page", path)
	}
}

func TestSessionEnds(t *testing.T) {
	for name, end := range map[string]func(*secured){
		"after 12 hours":                     func(s *secured) { s.now = s.now.Add(sessionTime) },
		"when the user has another password": func(s *secured) { s.users.set(t, "viewer", "new") },
		"when the user is removed":           func(s *secured) { delete(s.users, "viewer") },
	} {
		t.Run(name, func(t *testing.T) {
			s, b := newSecured(t, false, nil), newBrowser(t)
			if _, path, _ := b.logIn(s, "viewer", "viewer", "/"); path != "/" {
				t.Fatalf("page after the login = %s, want /", path)
			}
			end(s)
			if _, path, _ := b.do(http.MethodGet, s.url+"/", nil); !strings.HasPrefix(path, "/login") {
				t.Errorf("page after the end of the session = %s, want the login page", path)
			}
		})
	}
}

func TestLoginNeverRedirectsToOtherServers(t *testing.T) {
	s := newSecured(t, false, nil)
	for _, to := range []string{"", "https://example.com/", "//example.com", `/\example.com`, "javascript:alert(1)", "example.com"} {
		if _, path, _ := newBrowser(t).logIn(s, "viewer", "viewer", to); path != "/" {
			t.Errorf("page after a login with the target %q = %s, want /", to, path)
		}
	}
}

func TestSessionCookieIsProtected(t *testing.T) {
	s := newSecured(t, true, nil)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://broker1:9644/login", strings.NewReader("user=viewer&password=viewer"))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer := httptest.NewRecorder()
	s.console.server.Handler.ServeHTTP(answer, r)
	cookie := answer.Header().Get("Set-Cookie")
	for _, want := range []string{"troupe-9644=", "HttpOnly", "Secure", "SameSite=Strict"} {
		if !strings.Contains(cookie, want) {
			t.Errorf("the cookie %q has no %s", cookie, want)
		}
	}
}

func TestFormsOfOtherSitesAreRefused(t *testing.T) {
	s := newSecured(t, false, nil)
	for name, value := range map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://example.com"} {
		for _, path := range []string{"/login", "/logout"} {
			if status, _, _ := newBrowser(t).do(http.MethodPost, s.url+path, nil, name, value); status != http.StatusForbidden {
				t.Errorf("POST %s with %s: %s = %d, want 403", path, name, value, status)
			}
		}
	}
}

func TestPasswordsWithoutEncryptionAreRefused(t *testing.T) {
	s := newSecured(t, true, nil)
	if status, _, body := newBrowser(t).logIn(s, "admin", "admin", "/"); status != http.StatusForbidden || !strings.Contains(body, "not encrypted") || strings.Contains(body, "<input") {
		t.Errorf("login without encryption = %d, want 403 with the reason and without a form:\n%s", status, body)
	}
	for _, user := range []string{"", "admin"} {
		if status := s.status(t, user, "/"); status != http.StatusForbidden {
			t.Errorf("status without encryption for user %q = %d, want 403", user, status)
		}
	}
	if status := s.status(t, "", "/metrics"); status != http.StatusOK {
		t.Errorf("status of /metrics without encryption = %d, want 200", status)
	}
}

func TestAnonymousClientWithPermissionNeedsNoLogin(t *testing.T) {
	s := newSecured(t, false, nil)
	s.view.access = &access.Policy{SuperUsers: []wire.Principal{wire.Anonymous}, Rules: new(access.Rules)}
	if _, path, body := newBrowser(t).do(http.MethodGet, s.url+"/", nil); path != "/" || !strings.Contains(body, `href="/login"`) {
		t.Errorf("page for User:ANONYMOUS with the permission = %s, want / with a link to the login:\n%s", path, body)
	}
}

func TestConfigurationOfTopicNeedsPermission(t *testing.T) {
	s := newSecured(t, false, nil)
	value := "1000"
	s.broker.configs = []wire.ConfigEntry{{Name: "retention.ms", Value: &value, Source: wire.SourceDynamicTopic}}
	for user, want := range map[string]bool{"viewer": false, "admin": true} {
		if body := s.page(t, user, "/topics/orders"); strings.Contains(body, "retention.ms") != want {
			t.Errorf("page for %s shows the configuration: %t, want %t", user, !want, want)
		}
	}
}

func TestCertificateIdentifiesUser(t *testing.T) {
	for user, want := range map[wire.Principal]int{"User:admin": 200, "User:nobody": 403, wire.Anonymous: 401} {
		s := newSecured(t, true, func(c *Config) {
			c.Certified = func(tls.ConnectionState) (wire.Principal, error) { return user, nil }
		})
		answer := httptest.NewRecorder()
		s.console.server.Handler.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://broker1:9644/", nil))
		if answer.Code != want {
			t.Errorf("status for the certificate of %s = %d, want %d", user, answer.Code, want)
		}
	}
}

func TestLoginWithoutAuthorizerRedirectsToOverview(t *testing.T) {
	address := "http://" + serve(t, newFakeBroker()) + "/login"
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		if status, path, _ := newBrowser(t).do(method, address, url.Values{"user": {"admin"}, "password": {"admin"}}); status != http.StatusOK || path != "/" {
			t.Errorf("%s /login = %d at %s, want 200 at /", method, status, path)
		}
	}
}
