package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

// Limits of the reads. A read that exceeds one makes its notes unchecked.
const (
	readTimeout     = 30 * time.Second
	maxResponseSize = 64 << 20
)

var (
	errFiltered  = errors.New("ACLs hide some results: use a token that can read everything")
	errAnonymous = errors.New("ACLs may hide results from a request without a token: pass -token")
)

// fetch sends a GET request. With errFiltered or errAnonymous it also returns the body.
func fetch(ctx context.Context, cl *apiclient.Client, path string, query url.Values) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	res, err := cl.Do(ctx, apiclient.Request{Method: http.MethodGet, Path: path, Query: query})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxResponseSize+1))
	switch {
	case err != nil:
		return nil, err
	case len(body) > maxResponseSize:
		return nil, fmt.Errorf("the response exceeds %d MiB", maxResponseSize>>20)
	case apiclient.Filtered(res, nil):
		return body, errFiltered
	case res.Request.Header.Get("X-Consul-Token") == "": // agents do not tell such a caller that they filtered
		return body, errAnonymous
	}
	return body, nil
}

// A fetchFunc is fetch for one agent.
type fetchFunc func(path string, query url.Values) ([]byte, error)

type response struct {
	body []byte
	err  error
}

// A cluster is the configuration of one agent and the state of its datacenter. It reads each URL at most once, when a note needs it.
type cluster struct {
	fetch     fetchFunc
	responses map[string]response

	self    agentSelf
	release string // of the agent
}

type agentSelf struct {
	Config      struct{ Datacenter, NodeName, Version string }
	DebugConfig struct{ ACLsEnabled bool }
	Member      apiclient.Member
	Stats       struct{ Build struct{ Lictor string } }
}

func connect(fetch fetchFunc) (*cluster, error) {
	k := &cluster{fetch: fetch, responses: map[string]response{}}
	self, err := get[agentSelf](k, "/v1/agent/self", nil)
	if err != nil {
		return nil, err
	}
	k.self = self
	k.release, _, _ = strings.Cut(self.Stats.Build.Lictor, "-")
	if self.Stats.Build.Lictor == "" {
		return nil, errors.New("it is not a Lictor agent: for Consul, run \"lictor migrate check\"")
	}
	if !release.Valid(k.release) {
		return nil, fmt.Errorf("its version %q names no release: use another agent", self.Stats.Build.Lictor)
	}
	return k, nil
}

// get reads and decodes a URL. If ACLs may have removed rows, it returns the other rows and an error.
func get[T any](k *cluster, path string, query url.Values) (value T, err error) {
	key := path + "?" + query.Encode()
	r, cached := k.responses[key]
	if !cached {
		r.body, r.err = k.fetch(path, query)
		if errors.Is(r.err, errAnonymous) && !k.self.DebugConfig.ACLsEnabled {
			r.err = nil
		}
		k.responses[key] = r
	}
	if r.body != nil {
		if err := json.Unmarshal(r.body, &value); err != nil {
			return value, fmt.Errorf("invalid response from %s: %w", path, err)
		}
	}
	if r.err != nil {
		return value, fmt.Errorf("GET %s: %w", path, r.err)
	}
	return value, nil
}
