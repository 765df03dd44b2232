package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/revision"
)

// kvHistoryHandler serves KV history. Writes are under /v1/kv-history: under /v1/kv, a Consul agent would ignore their
// parameters and overwrite or delete the key.
type kvHistoryHandler struct{ *Server }

// get handles GET /v1/kv/KEY with ?history or ?revision.
func (h kvHistoryHandler) get(w http.ResponseWriter, r *http.Request, key string) (any, error) {
	q := parameters(r)
	err := checkExclusive(q, "history", "revision", "keys", "recurse")
	if err != nil {
		return nil, err
	}
	if key == "" {
		return nil, kv.ErrMissingKey
	}
	args := history.Get{Key: key}
	if q.Has("revision") {
		if args.Revision, err = requiredIndex(q, "revision"); err != nil {
			return nil, err
		}
	}
	result, err := read(h.Server, w, r, history.GetQuery, args)
	if err != nil {
		return nil, err
	}
	if q.Has("history") {
		return writeResult(h.Server, w, r, result)
	}
	found := result.Value().Find(args.Revision)
	switch {
	case found == nil || q.Has("raw") && found.Deleted():
		return notFound(w)
	case q.Has("raw"):
		return writeRaw(w, r, found.Value)
	}
	return found, nil
}

// rejectHistoryParameters keeps a write that was meant for a key's history from changing the key itself.
func rejectHistoryParameters(q url.Values) error {
	if q.Has("history") || q.Has("revision") {
		return badRequest("Parameters history and revision are read-only: use /v1/kv-history/rollback/ or /v1/kv-history/revisions/")
	}
	return nil
}

func requiredIndex(q url.Values, name string) (uint64, error) {
	n, err := strconv.ParseUint(q.Get(name), 10, 64)
	if err != nil {
		return 0, badRequest(fmt.Sprintf("Parameter %s must be an index, got %q", name, q.Get(name)))
	}
	return n, nil
}

// deleted handles GET /v1/kv-history/deleted/PREFIX.
func (h kvHistoryHandler) deleted(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, history.DeletedQuery, kv.List{Prefix: strings.TrimPrefix(r.URL.Path, "/v1/kv-history/deleted/")})
	if err != nil {
		return nil, err
	}
	return writeResult(h.Server, w, r, result)
}

// rollback handles PUT /v1/kv-history/rollback/KEY?revision&cas.
func (h kvHistoryHandler) rollback(_ http.ResponseWriter, r *http.Request) (any, error) {
	c := &history.Rollback{Key: strings.TrimPrefix(r.URL.Path, "/v1/kv-history/rollback/")}
	if c.Key == "" {
		return nil, kv.ErrMissingKey
	}
	q := parameters(r)
	var err error
	if c.Revision, err = requiredIndex(q, "revision"); err != nil {
		return nil, err
	}
	if c.CAS, err = requiredIndex(q, "cas"); err != nil {
		return nil, err
	}
	return call(h.Server, r, history.RollbackMethod, c)
}

// purge handles DELETE /v1/kv-history/revisions/KEY, with ?recurse.
func (h kvHistoryHandler) purge(_ http.ResponseWriter, r *http.Request) (any, error) {
	key := strings.TrimPrefix(r.URL.Path, "/v1/kv-history/revisions/")
	recurse, err := parseRecursiveDelete(parameters(r))
	if err != nil {
		return nil, err
	}
	return call(h.Server, r, history.PurgeMethod, &history.Purge{Key: key, Recurse: recurse})
}

// settings handles GET /v1/kv-history/settings.
func (h kvHistoryHandler) settings(w http.ResponseWriter, r *http.Request) (any, error) {
	result, err := read(h.Server, w, r, history.SettingsQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return writeResult(h.Server, w, r, result)
}

// enable handles PUT /v1/kv-history/settings/PREFIX.
func (h kvHistoryHandler) enable(_ http.ResponseWriter, r *http.Request) (any, error) {
	prefix := strings.TrimPrefix(r.URL.Path, "/v1/kv-history/settings/")
	setting := &revision.Setting{Prefix: prefix}
	if r.ContentLength != 0 {
		if err := decode(r, setting); err != nil {
			return nil, err
		}
	}
	if setting.Prefix != prefix {
		return nil, badRequest("Prefix in the body does not match the URL")
	}
	return call(h.Server, r, history.EnableMethod, setting)
}

// disable handles DELETE /v1/kv-history/settings/PREFIX.
func (h kvHistoryHandler) disable(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, history.DisableMethod, &history.Disable{Prefix: strings.TrimPrefix(r.URL.Path, "/v1/kv-history/settings/")})
}
