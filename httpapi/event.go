package httpapi

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/gossip/userevent"
	"lictor/internal/acl"
)

// Events holds the user events that this agent has received.
type Events interface {
	// Events returns the most recent events, oldest first, and a channel that is closed when another arrives.
	Events() ([]*userevent.Event, <-chan struct{})
}

// maxBufferedPayload exceeds the gossip limit for an event, so a truncated payload is still rejected. Further bytes are only
// counted.
const maxBufferedPayload = 4 << 10

// eventHandler serves /v1/event.
type eventHandler struct{ *Server }

// fire handles PUT /v1/event/fire/NAME, with ?node, ?service and ?tag.
func (h eventHandler) fire(_ http.ResponseWriter, r *http.Request) (any, error) {
	e := userevent.Event{Name: strings.TrimPrefix(r.URL.Path, "/v1/event/fire/")}
	if e.Name == "" {
		return nil, badRequest("Missing name")
	}
	q := parameters(r)
	e.NodeFilter, e.ServiceFilter, e.TagFilter = q.Get("node"), q.Get("service"), q.Get("tag")
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBufferedPayload))
	if err != nil {
		return nil, err
	}
	discarded, err := io.Copy(io.Discard, io.LimitReader(r.Body, maxBody))
	if err != nil {
		return nil, err
	}
	if int64(len(body))+discarded > maxBody {
		return nil, bodyTooLarge()
	}
	if len(body) > 0 {
		e.Payload = body
	}
	return call(h.Server, r, userevent.FireMethod, &e)
}

// list handles GET /v1/event/list, with ?name. It blocks until the latest event's index differs from ?index.
func (h eventHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	name := parameters(r).Get("name")
	var deadline <-chan time.Time
	for {
		az, err := h.authorizer(r) // the token may have changed during the wait
		if err != nil {
			return nil, err
		}
		events, changed := h.Events.Events()
		filtered := false
		visible := slices.DeleteFunc(slices.Clone(events), func(e *userevent.Event) bool {
			hidden := (name == "" || e.Name == name) && e.Name != userevent.Exec && !az.Allow(acl.Event, e.Name, acl.Read)
			filtered = filtered || hidden
			return e.Name == userevent.Exec || name != "" && e.Name != name || hidden
		})
		index := uint64(1)
		if n := len(visible); n > 0 {
			index = visible[n-1].Index()
		}
		if deadline == nil && opts.MinIndex > 0 {
			timer := time.NewTimer(h.clampWait(opts.Wait))
			defer timer.Stop()
			deadline = timer.C
		}
		if index != opts.MinIndex || !waitForChange(r.Context(), az, changed, deadline) {
			w.Header()["X-Consul-Index"] = []string{strconv.FormatUint(index, 10)}
			if filtered {
				h.filteredByACLs(w, r, len(visible) == 0)
			}
			return append([]*userevent.Event{}, visible...), nil
		}
	}
}
