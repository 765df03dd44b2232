package watchrunner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/agent/inprocess"
	"lictor/agent/watch"
)

// localAPI calls the agent's HTTP API in process.
type localAPI struct {
	handler           http.Handler
	token, datacenter string
	stale             bool
}

// Get implements watch.Source.
func (o *localAPI) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1"+q.Path, nil)
	if err != nil {
		return watch.Response{}, err
	}
	r.URL.Path = q.Path + q.Name
	r.URL.RawPath = q.Path + strings.ReplaceAll(url.PathEscape(q.Name), ".", "%2E")
	r.URL.RawQuery = o.parameters(q).Encode()
	got := o.serve(r)
	switch {
	case ctx.Err() != nil:
		return watch.Response{}, ctx.Err()
	case got.Truncated:
		return watch.Response{}, errors.New("watch response exceeds the size limit")
	}
	result := watch.Response{Hash: got.Header().Get("X-Consul-ContentHash")}
	result.Index, _ = strconv.ParseUint(got.Header().Get("X-Consul-Index"), 10, 64)
	switch got.Status {
	case http.StatusOK:
		result.Body = got.Body.Bytes()
	case http.StatusNotFound:
		result.Missing = true
	default:
		return watch.Response{}, watch.ResponseError(got.Status, got.Header(), got.Body.Bytes())
	}
	return result, nil
}

// Put implements watch.LockAPI.
func (o *localAPI) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	got := o.serve(r)
	if got.Status != http.StatusOK {
		return nil, watch.ResponseError(got.Status, got.Header(), got.Body.Bytes())
	}
	if got.Body.Len() == 0 {
		return nil, fmt.Errorf("no response to PUT %s", path)
	}
	return got.Body.Bytes(), nil
}

func (o *localAPI) serve(r *http.Request) *inprocess.Response {
	return inprocess.Client{Handler: o.handler, Token: o.token, RemoteAddr: "127.0.0.1:0"}.Serve(r)
}

func (o *localAPI) parameters(q watch.Request) url.Values {
	out := url.Values{}
	for name, values := range q.Query {
		out[name] = values
	}
	if o.datacenter != "" {
		out.Set("dc", o.datacenter)
	}
	if o.stale {
		out.Set("stale", "")
	}
	if q.Index > 0 {
		out.Set("index", strconv.FormatUint(q.Index, 10))
	}
	if q.Hash != "" {
		out.Set("hash", q.Hash)
	}
	return out
}
