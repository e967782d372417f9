package console

import (
	"net/http"
	"slices"

	"github.com/troupe-mq/troupe/wire/web"
)

// checkHosts refuses requests for other hosts than localhost, IP addresses and Config.AllowedHosts. This prevents DNS
// rebinding: see the package comment. Prometheus and service managers find a broker by names that the operator does not
// choose, so Config.AllowedHosts does not apply to their paths.
func (c *Console) checkHosts(next http.Handler) http.Handler {
	allowed := c.config.AllowedHosts
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exempt := len(allowed) > 0 && slices.Contains(c.monitoringPaths, r.URL.Path)
		if !exempt && !web.AllowsHost(r.Host, allowed, c.loopback) {
			http.Error(w, "this server accepts only localhost, IP addresses and the names in admin.allowed.hosts as its host name; "+
				"to use another name, add it to that setting", http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}
