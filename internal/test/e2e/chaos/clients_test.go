//go:build e2e

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	clients     = 8
	keySlots    = 5
	opsPerKey   = 400
	maxOpDelay  = 30 * time.Millisecond // maximum delay between a client's operations
	noLeader    = "No cluster leader"   // prefix of the error for a request that was not executed
	longTimeout = 4 * time.Second
)

// A workload is a set of clients that read and write a few keys. Each key is replaced after opsPerKey operations, which keeps the
// per-key histories short.
type workload struct {
	c       *cluster
	start   time.Time
	slotOps [keySlots]atomic.Int64 // number of operations per key slot
}

func (l *workload) elapsed() int64 { return int64(time.Since(l.start)) }

func (l *workload) key(random *rand.Rand) string {
	i := random.IntN(keySlots)
	return fmt.Sprintf("chaos/%d/%d", l.slotOps[i].Add(1)/opsPerKey, i)
}

// run runs the clients until ctx is done and returns their history.
func (l *workload) run(ctx context.Context, seed uint64) history {
	var all history
	var mu sync.Mutex // guards all
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			c := &client{workload: l, id: i, random: rand.New(rand.NewPCG(seed, uint64(1+i))), index: map[string]uint64{}}
			c.short, c.long = l.c.network.http(time.Second), l.c.network.http(longTimeout)
			for ctx.Err() == nil {
				c.operate()
				time.Sleep(time.Duration(c.random.Int64N(int64(maxOpDelay))))
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, c.history...)
		})
	}
	wg.Wait()
	return all
}

// finalReads performs a consistent read of every key in h at every agent.
func (l *workload) finalReads(h history) history {
	c := &client{workload: l, id: clients, long: l.c.network.http(longTimeout)}
	for key := range h.byKey() {
		for _, a := range l.c.all() {
			c.do(c.long, a, op{Kind: get, Mode: consistent, Key: key})
		}
	}
	return c.history
}

// A client performs one operation at a time.
type client struct {
	*workload
	id          int
	random      *rand.Rand
	short, long *http.Client
	count       int               // number of values written
	index       map[string]uint64 // last ModifyIndex read for each key
	history     history
}

// operate performs a random operation at a random agent.
func (c *client) operate() {
	agents := c.c.all()
	a := agents[c.random.IntN(len(agents))]
	o := op{Key: c.key(c.random)}
	switch n := c.random.IntN(20); {
	case n < 5:
		o.Kind, o.Value = put, c.value()
	case n < 9:
		o.Kind, o.Value, o.Expect = cas, c.value(), c.index[o.Key]
	case n < 10:
		o.Kind = remove
	default:
		o.Kind, o.Mode = get, []string{consistent, defaultMode, stale}[n%3]
	}
	httpClient := c.long
	if c.random.IntN(3) == 0 {
		httpClient = c.short
	}
	c.do(httpClient, a, o)
}

func (c *client) value() string {
	c.count++
	return fmt.Sprintf("%d.%d", c.id, c.count)
}

// do performs an operation at an agent and appends it to the client's history.
func (c *client) do(httpClient *http.Client, a *agent, o op) {
	o.Client, o.Agent, o.Process, o.Call = c.id, a.name, a.Starts(), c.elapsed()
	resp, body, err := sendOp(httpClient, a, &o)
	o.Return = c.elapsed()
	if a.Starts() != o.Process {
		o.Process = 0 // the agent restarted, so either process may have responded
	}
	classify(&o, resp, body, err)
	if o.Kind == get && o.Outcome == completed && c.index != nil {
		c.index[o.Key] = o.Modify
	}
	c.history = append(c.history, o)
}

func sendOp(httpClient *http.Client, a *agent, o *op) (*http.Response, []byte, error) {
	method, query := http.MethodGet, ""
	switch {
	case o.Kind == put:
		method = http.MethodPut
	case o.Kind == cas:
		method, query = http.MethodPut, "?cas="+strconv.FormatUint(o.Expect, 10)
	case o.Kind == remove:
		method = http.MethodDelete
	case o.Mode != defaultMode:
		query = "?" + o.Mode
	}
	r, err := http.NewRequest(method, a.URL+"/v1/kv/"+o.Key+query, strings.NewReader(o.Value))
	if err != nil {
		return nil, nil, err
	}
	resp, err := httpClient.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// classify sets an operation's outcome from the response.
func classify(o *op, resp *http.Response, body []byte, err error) {
	var dial *net.OpError
	switch {
	case errors.As(err, &dial) && dial.Op == "dial":
		o.Outcome, o.Note = refused, "no connection" // nothing was sent
	case err != nil:
		o.Outcome, o.Note = indeterminate, err.Error()
	case resp.StatusCode == http.StatusOK && o.writes():
		o.Outcome, o.Swapped = completed, o.Kind == cas && strings.TrimSpace(string(body)) == "true"
		if text := strings.TrimSpace(string(body)); text != "true" && !(o.Kind == cas && text == "false") {
			o.Outcome, o.Note = indeterminate, "200 "+text
		}
	case (resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusNotFound) && o.Kind == get:
		parseRead(o, resp, body)
	default:
		o.Outcome, o.Note = indeterminate, fmt.Sprintf("%d %s", resp.StatusCode, body)
		if strings.HasPrefix(string(body), noLeader) || resp.StatusCode < 500 {
			o.Outcome = refused
		}
	}
	if !o.writes() && o.Outcome == indeterminate {
		o.Outcome = refused // a failed read has no effect
	}
}

// parseRead stores a read's response in o.
func parseRead(o *op, resp *http.Response, body []byte) {
	o.Outcome = completed
	o.Index, _ = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64)
	if resp.StatusCode == http.StatusNotFound && len(body) == 0 {
		return
	}
	var entries []struct {
		Value       []byte
		ModifyIndex uint64
	}
	if err := json.Unmarshal(body, &entries); err != nil || len(entries) != 1 {
		o.Outcome, o.Note = refused, fmt.Sprintf("%d %s", resp.StatusCode, body)
		return
	}
	o.Value, o.Modify = string(entries[0].Value), entries[0].ModifyIndex
}
