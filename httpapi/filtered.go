package httpapi

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"time"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/shorten"
	"lictor/internal/view"
)

const (
	hiddenReadInterval = time.Second     // between the reports of one token and route
	hiddenReadTimeout  = 2 * time.Second // for resolving the token of a report
	maxHiddenPathBytes = 256
)

// markFiltered sets the header that reports results hidden by ACLs. As in Consul, anonymous requests do not get it.
// Only the endpoints of the web UI, which tells its visitor itself, use it instead of Server.filteredByACLs.
func markFiltered(w http.ResponseWriter, r *http.Request) {
	if requestToken(r) != "" {
		w.Header()["X-Consul-Results-Filtered-By-Acls"] = headerTrue
	}
}

// filteredByACLs handles a read of which ACLs hid a part. If nothing is left, the client cannot tell, so the agent reports a problem.
func (s *Server) filteredByACLs(w http.ResponseWriter, r *http.Request, empty bool) {
	markFiltered(w, r)
	if empty {
		s.reportHiddenRead(r)
	}
}

// checkFiltered calls filteredByACLs if ACLs hid a part of a query's result.
func (s *Server) checkFiltered(w http.ResponseWriter, r *http.Request, result *view.Result) {
	if result.Filtered() {
		s.filteredByACLs(w, r, result.Emptied() && !hasFilter(r))
	}
}

// hasFilter reports whether the request has ?filter. Queries apply it only to the visible rows, so an empty result then says nothing
// about the hidden ones.
func hasFilter(r *http.Request) bool { return parameters(r).Get("filter") != "" }

// reportHiddenRead reports the request's token, path and client. It never delays the response, because the token may have to be
// resolved by a server. The throttle limits the number of goroutines, and each ends within hiddenReadTimeout.
func (s *Server) reportHiddenRead(r *http.Request) {
	token := requestToken(r)
	if s.Problems == nil || !s.hiddenReads.Allow(r.Pattern+" "+token) {
		return
	}
	err := errors.New(describeRead(r))
	go func() {
		s.Problems.Report(problem.ReadHiddenByACLs, s.describeToken(token), err)
	}()
}

// uuidPattern matches the ID of a session or a prepared query, which lets whoever knows it use the object.
var uuidPattern = regexp.MustCompile(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// describeRead omits the query string, which can hold a token.
func describeRead(r *http.Request) string {
	path := shorten.WithEllipsis(uuidPattern.ReplaceAllString(r.URL.Path, "<hidden>"), maxHiddenPathBytes)
	text := r.Method + " " + path + " from " + clientSource(r)
	if datacenter := parameters(r).Get("dc"); datacenter != "" {
		text += ", in datacenter " + datacenter
	}
	return text
}

// describeToken names a token by its accessor ID.
func (s *Server) describeToken(secret string) string {
	if secret == "" || secret == aclstore.AnonymousSecret {
		return "no token"
	}
	resolve := s.Resolve
	if s.AskServers != nil {
		resolve = s.AskServers
	}
	ctx, cancel := context.WithTimeout(context.Background(), hiddenReadTimeout)
	defer cancel()
	az, err := resolve(ctx, secret)
	if err != nil || az.Accessor() == "" {
		return "a token that this agent cannot identify"
	}
	return "token with AccessorID " + az.Accessor()
}
