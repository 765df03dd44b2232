package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"lictor/catalog"
	"lictor/catalog/timeline"
	"lictor/internal/view"
)

// history handles GET /v1/health/history.
func (h healthHandler) history(w http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	args, err := parseHistoryRequest(q)
	if err != nil {
		return nil, err
	}
	since, err := parseSince(q.Get("since"))
	if err != nil {
		return nil, err
	}
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	result, err := view.Read(r.Context(), h.Views, timeline.ListQuery, opts, args)
	if err != nil {
		return nil, err
	}
	writeCatalogMeta(h.Server, w, r, result, opts)
	page := result.Value().Since(since)
	if page.Next != 0 {
		w.Header().Set("X-Lictor-Next-Cursor", strconv.FormatUint(page.Next, 10))
	}
	if len(page.Events) == 0 {
		return []timeline.Event{}, nil
	}
	return page.Events, nil
}

func parseHistoryRequest(q url.Values) (args timeline.Request, err error) {
	args = timeline.Request{Service: q.Get("service"), Node: q.Get("node"), ServiceID: q.Get("service-id"), CheckID: q.Get("check"),
		Type: q.Get("type"), Filter: q.Get("filter"), Latest: q.Has("latest"), Failing: q.Has("failing"), On: catalog.ListOf(q["on"]...)}
	if q.Get("peer") != "" {
		return args, badRequest("Health history does not cover services imported from peers")
	}
	if text := q.Get("latest"); text != "" {
		if args.Latest, err = strconv.ParseBool(text); err != nil {
			return args, badRequest(fmt.Sprintf("Invalid latest %q: use true, false or no value", text))
		}
	}
	if text := q.Get("limit"); text != "" {
		if args.Limit, err = strconv.Atoi(text); err != nil || args.Limit < 1 || args.Limit > timeline.MaxLimit {
			return args, badRequest(fmt.Sprintf("Invalid limit %q: use 1 to %d", text, timeline.MaxLimit))
		}
	}
	if text := q.Get("cursor"); text != "" {
		if args.Cursor, err = strconv.ParseUint(text, 10, 64); err != nil || args.Cursor == 0 {
			return args, badRequest(fmt.Sprintf("Invalid cursor %q: use the value of the X-Lictor-Next-Cursor header", text))
		}
	}
	return args, nil
}

// parseSince parses a timestamp, or a duration before now. It returns the zero time for "".
func parseSince(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if age, err := time.ParseDuration(text); err == nil && age >= 0 {
		return time.Now().Add(-age), nil
	}
	since, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return since, badRequest(fmt.Sprintf("Invalid since %q: use a duration such as 12h, or an RFC 3339 time such as 2006-01-02T15:04:05Z", text))
	}
	return since, nil
}
