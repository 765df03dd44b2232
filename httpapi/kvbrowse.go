package httpapi

import (
	"net/http"
	"strconv"
	"strings"

	"lictor/kv"
)

// search handles GET /v1/kv-search/PREFIX, with ?q, ?limit and ?after.
func (h kvHandler) search(w http.ResponseWriter, r *http.Request) (any, error) {
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	q := parameters(r)
	search := &kv.Search{Prefix: strings.TrimPrefix(r.URL.Path, "/v1/kv-search/"), Text: q.Get("q"), After: q.Get("after"),
		Limit: kv.DefaultSearchLimit, ReadOptions: opts.ReadOptions}
	if q.Has("limit") {
		if search.Limit, err = strconv.Atoi(q.Get("limit")); err != nil {
			return nil, badRequest("Invalid limit: " + strconv.Quote(q.Get("limit")))
		}
	}
	result, err := call(h.Server, r, kv.SearchMethod, search)
	if err != nil {
		return nil, err
	}
	if result.Filtered {
		h.filteredByACLs(w, r, false) // it is unknown whether a hidden key matches
	}
	if result.Matches == nil {
		result.Matches = []kv.Match{}
	}
	return result, nil
}

// details handles GET /v1/kv-list/PREFIX, with ?separator.
func (h kvHandler) details(w http.ResponseWriter, r *http.Request) (any, error) {
	args := kv.Keys{Prefix: strings.TrimPrefix(r.URL.Path, "/v1/kv-list/"), Separator: parameters(r).Get("separator")}
	result, err := read(h.Server, w, r, kv.DetailsQuery, args)
	if err != nil {
		return nil, err
	}
	if result.Value().Filtered {
		h.filteredByACLs(w, r, len(result.Value().Rows) == 0)
	}
	return writeResult(h.Server, w, r, result)
}
