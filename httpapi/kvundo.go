package httpapi

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"lictor/kv/history"
)

// plan handles GET /v1/kv-history/plan/PREFIX, with ?to, ?live, ?after and ?limit.
func (h kvHistoryHandler) plan(_ http.ResponseWriter, r *http.Request) (any, error) {
	q := parameters(r)
	request := &history.PlanRequest{Prefix: strings.TrimPrefix(r.URL.Path, "/v1/kv-history/plan/"), After: q.Get("after"), Limit: history.MaxChanges}
	request.Live = q.Get("live")
	var err error
	if request.Index, err = strconv.ParseUint(q.Get("to"), 10, 64); err != nil {
		t, err := time.Parse(time.RFC3339, q.Get("to"))
		if err != nil || t.Unix() <= 0 || t.Year() > 2200 { // the range of UnixNano
			return nil, badRequest(fmt.Sprintf("Parameter to must be an index or a recent time such as 2026-03-01T12:00:00Z, got %q", q.Get("to")))
		}
		request.Index, request.Time = 0, t.UnixNano()
	}
	if q.Has("limit") {
		if request.Limit, err = strconv.Atoi(q.Get("limit")); err != nil {
			return nil, badRequest("Invalid limit: " + strconv.Quote(q.Get("limit")))
		}
	}
	return call(h.Server, r, history.PlanMethod, request)
}

// apply handles PUT /v1/kv-history/apply.
func (h kvHistoryHandler) apply(_ http.ResponseWriter, r *http.Request) (any, error) {
	body, err := readBody(r, 2*h.MaxValueSize+(2<<20), kvSizeSetting) // fits any value in base64
	if err != nil {
		return nil, err
	}
	var restore history.Restore
	d := newBodyDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&restore); err != nil {
		return nil, badRequest("Request decode failed: " + err.Error())
	}
	for _, c := range restore.Changes {
		if int64(len(c.Value)) > h.MaxValueSize {
			return nil, &statusError{http.StatusRequestEntityTooLarge,
				fmt.Sprintf("The value of key %q has %d bytes, but %s is %d", c.Key, len(c.Value), kvSizeSetting, h.MaxValueSize)}
		}
	}
	return call(h.Server, r, history.RestoreMethod, &restore)
}
