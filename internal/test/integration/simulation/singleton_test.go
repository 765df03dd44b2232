package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/agent/watch"
	"lictor/internal/foundation/retry"
)

const (
	// triggerKey is the key that the singleton watch follows.
	triggerKey = "trigger"
	// singletonTimer is the time for the session of a failed holder to expire: twice its TTL.
	singletonTimer = 20 * time.Second
)

// singletonRuns records the handler of one singleton watch of triggerKey, which runs beside each agent that owns applications.
// Agents would start a real process, so the simulation hosts the watch itself.
type singletonRuns struct {
	final string // the value that is written after the last fault

	mu      sync.Mutex // guards the fields below
	running string     // name of the node whose handler runs
	last    string     // the value that was handled last
	refused time.Time  // when a watch last reported that a quota refuses its lock
}

func (s *simulation) startSingletons(ctx context.Context) {
	for _, n := range s.owners() {
		api, lock := watchAPI{n, managementToken}, "singleton"
		if s.has(singletonTokens) {
			api.token, lock = singletonToken(n), tenantPrefix+"singleton"
		}
		w := &watch.Singleton{Source: api, Locks: api, Query: watch.Query{Type: "key", Key: triggerKey}, Key: lock,
			Failed: s.singleton.noteFailure, Held: func(bool) {},
			Handle: func(held context.Context, c watch.Change) error { return s.handleSingleton(held, n, c) }}
		s.watching.Go(func() { _ = w.Run(ctx) })
	}
}

func (r *singletonRuns) noteFailure(err error, _ time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.Contains(strings.ToLower(err.Error()), "quota") {
		r.refused = time.Now()
	}
}

// status returns the value that was handled last, and whether a watch has said since a time that it cannot take the lock.
func (r *singletonRuns) status(since time.Time) (last string, refused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last, r.refused.After(since)
}

func (s *simulation) handleSingleton(held context.Context, n *node, c watch.Change) error {
	var row struct{ Value []byte }
	if err := json.Unmarshal(c.JSON, &row); err != nil {
		s.Errorf("singleton watch at %s: %v", n.Name, err)
	}
	r := &s.singleton
	r.mu.Lock()
	s.require(oneHandler, r.running == "" || s.restored(), "handlers run at %s and %s", r.running, n.Name) // a restore can take a lock away
	r.running, r.last = n.Name, string(row.Value)
	r.mu.Unlock()
	err := retry.Sleep(held, 2*time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = ""
	return err
}

// triggerSingleton changes the watched key, and expects a run of the handler as long as one agent that can run it works.
func (c *client) triggerSingleton() {
	for c.pause(0, 10*time.Second) {
		value, n := c.unique(), pick(c.rng, c.localAgents())
		candidates := c.owners()
		if c.has(singletonTokens) && c.oneIn(3) {
			candidates = c.denySingletonRead(n, candidates)
		}
		if !c.settled(n.request("PUT", "/v1/kv/"+triggerKey, value)) {
			continue
		}
		e := &expectation{guarantee: handlerRuns, subject: "the last value handled", want: value, since: time.Now(),
			timer: singletonTimer, bound: propagationBound, irreversible: true}
		for c.sleep(time.Second) && !c.outages.affected(primary, e.since) {
			last, refused := c.singleton.status(e.since)
			if last == value || refused {
				c.require(handlerRuns, true, "")
				break
			}
			for _, candidate := range candidates {
				c.observe(e, candidate, time.Now(), "the watch", last)
			}
		}
		if len(candidates) < len(c.owners()) {
			c.allowSingletonReads()
		}
	}
}

// singletonToken returns the secret of the token that an agent's watch uses under the feature singletonTokens.
func singletonToken(n *node) string {
	return "51e70000-0000-4000-8000-00000000000" + n.Name[len(n.Name)-1:]
}

func singletonTokenBody(n *node, policies ...string) string {
	links, _ := json.Marshal(policyLinks(append(policies, "tenant")))
	return fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "Policies": %s}`, accessorOf(singletonToken(n)), singletonToken(n), links)
}

func (s *simulation) setUpSingletonTokens() {
	s.mustRequest(s.nodes[0], "PUT", "/v1/acl/policy", `{"Name": "trigger", "Rules": "key \"trigger\" { policy = \"read\" }"}`)
	for _, n := range s.owners() {
		s.mustRequest(n, "PUT", "/v1/acl/token", singletonTokenBody(n, "trigger"))
	}
}

// denySingletonRead takes the permission to read triggerKey from one candidate, and returns the others.
func (c *client) denySingletonRead(at *node, candidates []*node) []*node {
	i := c.rng.IntN(len(candidates))
	c.history.remark("the watch at %s loses its read permission", candidates[i].Name)
	c.settled(at.request("PUT", "/v1/acl/token/"+accessorOf(singletonToken(candidates[i])), singletonTokenBody(candidates[i])))
	return slices.Delete(candidates, i, i+1)
}

func (c *client) allowSingletonReads() {
	for _, n := range c.owners() {
		for try := 0; try < 60; try++ {
			if c.anyLocalAgent().request("PUT", "/v1/acl/token/"+accessorOf(singletonToken(n)), singletonTokenBody(n, "trigger")).ok() {
				break
			}
			time.Sleep(time.Second)
		}
	}
}

// singletonIsCurrent writes a new value once, so that a checkpoint from a restored snapshot cannot match.
func (s *simulation) singletonIsCurrent() error {
	if s.singleton.final == "" {
		value := s.unique()
		if err := s.nodes[0].request("PUT", "/v1/kv/"+triggerKey, value).err(); err != nil {
			return err
		}
		s.singleton.final = value
	}
	want := s.nodes[0].request("GET", "/v1/kv/"+triggerKey+"?raw&consistent", "").body
	if last, refused := s.singleton.status(time.Now().Add(-propagationBound)); last != want && !refused {
		return fmt.Errorf("the handler last ran for %q, want %q", last, want)
	}
	return nil
}

// watchAPI sends the requests of a watch to a node's current process.
type watchAPI struct {
	node  *node
	token string
}

func (a watchAPI) Get(ctx context.Context, q watch.Request) (watch.Response, error) {
	query := url.Values{"index": {fmt.Sprint(q.Index)}, "token": {a.token}}
	maps.Copy(query, q.Query)
	r := a.node.process.Load().requestContext(ctx, "GET", q.Path+q.Name+"?"+query.Encode(), "")
	if !r.ok() && r.status != http.StatusNotFound {
		return watch.Response{}, watch.ResponseError(r.status, nil, []byte(r.body))
	}
	index, _ := strconv.ParseUint(r.header.Get("X-Consul-Index"), 10, 64)
	return watch.Response{Body: []byte(r.body), Missing: !r.ok(), Index: index}, nil
}

func (a watchAPI) Put(ctx context.Context, path string, body []byte) ([]byte, error) {
	r := a.node.process.Load().requestContext(ctx, "PUT", withToken(path, a.token), string(body))
	if !r.ok() {
		return nil, watch.ResponseError(r.status, nil, []byte(r.body))
	}
	return []byte(r.body), nil
}
