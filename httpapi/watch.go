package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/httpapi/eventstream"
	"lictor/internal/foundation/linger"
	"lictor/internal/rpc"
	"lictor/internal/view/rowset"
)

// watchHandler serves /v1/watch.
type watchHandler struct {
	*Server
	history *eventstream.History
}

func newWatchHandler(s *Server) watchHandler { return watchHandler{s, new(eventstream.History)} }

var errShuttingDown = rpc.Errorf(rpc.Unreachable, "agent is shutting down")

// stream handles GET /v1/watch.
func (h watchHandler) stream(w http.ResponseWriter, r *http.Request) (any, error) {
	request, err := h.parse(r)
	if err != nil {
		return nil, err
	}
	linger.Block(r.Context())
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	go func() {
		select {
		case <-h.Shutdown:
			cancel(errShuttingDown)
		case <-ctx.Done():
		}
	}()
	stream, err := eventstream.Open(ctx, h.history, request)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	if stream.Filtered() {
		h.filteredByACLs(w, r, stream.Emptied() && !hasFilter(r))
	}
	err = stream.Serve(w)
	if r.Context().Err() == nil { // a client that disconnects is no failure in the audit log
		recordErrorClass(w, err)
	}
	h.Log.Debug("watch stream ended", "from", r.RemoteAddr, "reason", err)
	return written, nil
}

// shouldReconnect reports whether a failed request is an EventSource's watch, and may succeed later.
func shouldReconnect(r *http.Request, status int) bool {
	temporary := status == http.StatusTooManyRequests || status == http.StatusInternalServerError
	return temporary && r.Method == http.MethodGet && r.URL.Path == "/v1/watch" && eventstream.Accepted(r.Header)
}

func (h watchHandler) parse(r *http.Request) (request eventstream.Request, err error) {
	q := parameters(r)
	selectors, err := parseSelectors(q)
	if err != nil {
		return request, err
	}
	opts, err := readOptions(r)
	if err != nil {
		return request, err
	}
	shared := watchOptions{views: h.Views, read: *opts, filter: q.Get("filter"), tags: catalog.ListOf(q["tag"]...)}
	if shared.passing, err = parsePassing(q); err != nil {
		return request, err
	}
	wan := h.useWAN(opts.Datacenter)
	request = eventstream.Request{
		Scope:       fmt.Sprintf("%q %t", cmp.Or(opts.Datacenter, h.Datacenter), wan),
		Token:       opts.Token,
		LastEventID: cmp.Or(r.Header.Get("Last-Event-ID"), q.Get("last-event-id")),
		Status:      func(err error) int { return cmp.Or(statusOf[rpc.CodeOf(err)], http.StatusInternalServerError) },
	}
	for _, s := range selectors {
		source, err := s.open(shared)
		if err != nil {
			return request, badRequest(fmt.Sprintf("Invalid selector %q: %v", s, err))
		}
		if slices.ContainsFunc(h.rules.Load().blockedPaths, func(prefix string) bool { return strings.HasPrefix(s.endpoint(), prefix) }) {
			return request, &statusError{http.StatusForbidden, fmt.Sprintf("selector %q: %s", s, blockedText)}
		}
		if source.Name = s.String(); wan {
			source.Translate = rowWithWANAddresses
		}
		request.Selectors = append(request.Selectors, source)
	}
	return request, nil
}

// rowWithWANAddresses is withWANAddresses for one row.
func rowWithWANAddresses(row rowset.Value) any {
	switch v := row.(type) {
	case *catalog.Node:
		return editCopy(v, setNodeWAN)
	case *catalog.Entry:
		return editCopy(v, setEntryWAN)
	case *catalog.NodeServices:
		return withWANAddresses(v)
	}
	return row
}
