package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"lictor/agent/watch"
	"lictor/internal/retry"
)

// singletonRuns records the handler of one singleton watch of keys[0], which runs beside each client agent of the primary
// datacenter. Agents would start a real process, so the simulation hosts the watch itself.
type singletonRuns struct {
	mu      sync.Mutex // guards the fields below
	running string     // name of the node whose handler runs
	last    string     // the value that was handled last
}

func (s *simulation) startSingletons(ctx context.Context) {
	for _, n := range s.nodesWhere(func(n *node) bool { return !n.Server && n.dc == primary }) {
		w := &watch.Singleton{Source: watchAPI{n}, Locks: watchAPI{n}, Query: watch.Query{Type: "key", Key: keys[0]}, Key: "singleton",
			Failed: func(error, time.Duration) {}, Held: func(bool) {},
			Handle: func(held context.Context, c watch.Change) error { return s.handleSingleton(held, n, c) }}
		s.watching.Go(func() { _ = w.Run(ctx) })
	}
}

func (s *simulation) handleSingleton(held context.Context, n *node, c watch.Change) error {
	var row struct{ Value []byte }
	if err := json.Unmarshal(c.JSON, &row); err != nil {
		s.Errorf("singleton watch at %s: %v", n.Name, err)
	}
	r := &s.singleton
	r.mu.Lock()
	if r.running != "" && !s.restored.Load() { // a restore can take a lock away
		s.Errorf("the handler of a singleton watch runs at %s and %s", r.running, n.Name)
	}
	r.running, r.last = n.Name, string(row.Value)
	r.mu.Unlock()
	err := retry.Sleep(held, 100*time.Millisecond)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = ""
	return err
}

// singletonIsCurrent writes a new value once, so that a checkpoint from a restored snapshot cannot match.
func (s *simulation) singletonIsCurrent() error {
	if s.finalValue == "" {
		value := s.unique()
		if !s.change(s.nodes[0].process.Load(), event{action: write, dc: primary, key: keys[0], value: value}, "PUT /v1/kv/"+keys[0], value) {
			return fmt.Errorf("failed to write %s", keys[0])
		}
		s.finalValue = value
	}
	want := s.nodes[0].request("GET", "/v1/kv/"+keys[0]+"?raw&consistent", "").body
	s.singleton.mu.Lock()
	defer s.singleton.mu.Unlock()
	if s.singleton.last != want {
		return fmt.Errorf("the handler last ran for %q, want %q", s.singleton.last, want)
	}
	return nil
}

// watchAPI sends the requests of a watch to a node's current process.
type watchAPI struct{ node *node }

func (a watchAPI) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	query := url.Values{"index": {fmt.Sprint(q.Index)}}
	maps.Copy(query, q.Query)
	r := a.node.process.Load().requestContext(ctx, "GET", q.Path+q.Name+"?"+query.Encode(), "")
	if !r.ok() && r.status != http.StatusNotFound {
		return watch.Response{}, fmt.Errorf("%d %s", r.status, r.body)
	}
	index, _ := strconv.ParseUint(r.header.Get("X-Consul-Index"), 10, 64)
	return watch.Response{Body: []byte(r.body), Missing: !r.ok(), Index: index}, nil
}

func (a watchAPI) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	r := a.node.process.Load().requestContext(ctx, "PUT", path, string(body))
	if !r.ok() {
		return nil, fmt.Errorf("%d %s", r.status, r.body)
	}
	return []byte(r.body), nil
}
