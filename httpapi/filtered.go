package httpapi

import "net/http"

// markFiltered sets the header that reports results hidden by ACLs. As in Consul, anonymous requests do not get it.
func markFiltered(w http.ResponseWriter, r *http.Request) {
	if requestToken(r) != "" {
		w.Header()["X-Consul-Results-Filtered-By-Acls"] = headerTrue
	}
}
