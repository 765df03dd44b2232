// Package client implements client mode, which forwards RPCs and queries to the servers.
package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"lictor/agent/router"
	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// Config configures a Client.
type Config struct {
	Routing     router.Config
	Registry    *rpc.Registry[acl.Authorizer] // the servers' RPC methods; only their traits are used
	DefaultWait time.Duration                 // default_query_time
	MaxWait     time.Duration                 // max_query_time
	SpareMemory func() int64                  // see agent.Config
	OnLeader    func()                        // called after each leader change
	// OnUnknownToken is called when this datacenter's servers refuse a token as unknown, before the caller gets the error.
	OnUnknownToken func(secret string)
}

// Client forwards RPCs to the servers and feeds the agent's views from them.
type Client struct {
	Router *router.Router
	Views  *view.Views
	cfg    Config
	leader atomic.Pointer[rpc.Target] // nil if unknown
}

// New returns a client. The caller must run WatchLeader and call Stop.
func New(cfg Config) *Client {
	c := &Client{cfg: cfg}
	cfg.Routing.FeatureOf = func(name string) string { return router.FeatureOf(cfg.Registry, c.Views, name) }
	c.Router = router.New(cfg.Routing, func() (rpc.Target, bool) {
		if t := c.leader.Load(); t != nil {
			return *t, true
		}
		return rpc.Target{}, false
	})
	c.Views = view.New(view.Config{Source: c, Metrics: view.NewMetrics(cfg.Routing.Metrics, false), Datacenter: cfg.Routing.Datacenter,
		HoldTimeout: cfg.Routing.HoldTimeout, DefaultWait: cfg.DefaultWait, MaxWait: cfg.MaxWait, Unreachable: c.Router.Servers.AllUnreachable,
		SpareMemory: cfg.SpareMemory})
	return c
}

// Stop ends all queries and closes the connections to the servers.
func (c *Client) Stop() {
	c.Views.Stop()
	c.Router.Stop()
}

// noteRefusal calls OnUnknownToken if err refuses the token of h, and returns err. Another datacenter may not have replicated a
// valid token yet, so its refusals do not count.
func (c *Client) noteRefusal(h rpc.Header, err error) error {
	if errors.Is(err, acl.ErrNotFound) && h.Token != "" && !c.Router.IsRemote(h) {
		c.cfg.OnUnknownToken(h.Token)
	}
	return err
}

// choose selects the server for a read. Stale and cross-datacenter reads go to any server. Others prefer the leader, which
// saves a hop.
func (c *Client) choose(h rpc.Header, opts state.ReadOptions) func() (rpc.Target, bool) {
	if opts.Consistency == state.Stale || c.Router.IsRemote(h) {
		return c.Router.Servers.Best
	}
	return c.Router.LeaderOrBest
}

// chooseFor selects the server for a query. Streamed results come from the agent's preferred server, which spreads the
// streams of a datacenter over all servers.
func (c *Client) chooseFor(q *view.Request) func() (rpc.Target, bool) {
	if q.Subscribed {
		return c.Router.Servers.Best
	}
	return c.choose(q.Header, q.ReadOptions)
}

// headerFor sets Direct for a streamed result, so that a server without a leader refuses the query and the agent tries
// another. Once all servers have failed, the query waits on one of them for the election.
func (c *Client) headerFor(q *view.Request, t rpc.Target) rpc.Header {
	h := q.Header
	h.Direct = q.Subscribed && q.Consistency != state.Stale && !c.Router.IsRemote(h) && c.Router.Servers.IsHealthy(t.ID)
	return h
}

// Fetch implements view.Source.
func (c *Client) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	if err := c.Router.Admit(q.Header); err != nil {
		return nil, err
	}
	buffer := rpc.BufferFor(q)
	defer buffer.Release()
	args, err := q.MarshalMsg(buffer.Space())
	if err != nil {
		return nil, err
	}
	route, choose := c.Router, c.chooseFor(q)
	if q.Header.Agent && q.Consistency == state.Stale { // DNS cannot wait until the connection to a frozen server times out
		choose = func() (rpc.Target, bool) {
			if t, ok := route.Servers.FirstResponding(ctx, route.Ping); ok {
				return t, true
			}
			return route.Servers.Best()
		}
	}
	p := new(view.Response)
	err = route.Do(router.WithHoldFor(ctx, q.Header), choose, true, func(ctx context.Context, t rpc.Target) error {
		reply, err := route.Pool.Call(ctx, t, c.headerFor(q, t), router.FetchMethod, args)
		if err != nil {
			return err
		}
		return rpc.Decode(reply, p)
	})
	return p, c.noteRefusal(q.Header, err)
}

// Subscribe implements view.Source.
func (c *Client) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	t, ok := c.chooseFor(q)()
	if !ok {
		return router.ErrNoServers
	}
	args, err := q.MarshalMsg(nil)
	if err != nil {
		return err
	}
	err = c.Router.Stream(ctx, t, c.headerFor(q, t), router.FollowMethod, args, func(body []byte) error {
		p := new(view.Response)
		if err := rpc.Decode(body, p); err != nil {
			return err
		}
		return deliver(p)
	})
	return c.noteRefusal(q.Header, err)
}

// WatchLeader subscribes to leader changes until ctx is done, switching servers on failure.
func (c *Client) WatchLeader(ctx context.Context) {
	route, problems := c.Router, c.cfg.Routing.Problems
	backoff := retry.Backoff{Min: router.MaxBackoff, Max: router.MaxBackoff, Jitter: true}
	for ctx.Err() == nil {
		changed := route.Servers.Changed()
		t, ok := route.Servers.Best()
		if !ok {
			problems.Report(problem.NoServers, "", router.ErrNoServers)
		} else {
			problems.Forget(problem.NoServers)
			err := c.watchLeaderAt(ctx, t)
			if errors.Is(err, context.Canceled) {
				continue
			}
			c.leader.Store(nil)
			if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
				c.cfg.Routing.Log.Debug("leader subscription failed", "server", t.Address, "error", err)
			}
		}
		retry.Wait(ctx, changed, backoff.Next())
	}
}

// preferenceInterval is how often the leader subscription checks that it uses the preferred server.
const preferenceInterval = 2 * time.Second

// watchLeaderAt subscribes at one server, and returns context.Canceled once the agent prefers another healthy one. The preferred
// server gets the stale reads and resolves tokens, and this subscription notices when it loses its leader.
func (c *Client) watchLeaderAt(ctx context.Context, t rpc.Target) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var leaderless atomic.Bool // according to the last message
	go func() {
		for retry.Sleep(ctx, c.cfg.Routing.Tick.Next(preferenceInterval)) == nil {
			if leaderless.Load() {
				c.reportLeader(t, false)
			}
			if best, ok := c.Router.Servers.Best(); ok && best != t && !t.IsConsul() && c.Router.Servers.IsHealthy(best.ID) {
				cancel()
			}
		}
	}()
	return c.Router.Stream(ctx, t, rpc.Header{}, router.LeaderMethod, nil, func(id []byte) error {
		c.setLeader(string(id), t)
		leaderless.Store(len(id) == 0)
		c.reportLeader(t, len(id) > 0)
		return nil
	})
}

// reportLeader records whether server t knows a leader.
func (c *Client) reportLeader(t rpc.Target, known bool) {
	var err error
	if !known {
		err = fmt.Errorf("the server at %s knows no leader", t.Address)
	}
	c.cfg.Routing.Problems.Report(problem.NoLeader, "", err)
}

// setLeader records the leader's ID, as a server has reported it. An empty ID means no leader.
func (c *Client) setLeader(id string, reporter rpc.Target) {
	t, ok := c.Router.Servers.Find(id)
	if !ok {
		c.leader.Store(nil)
		return
	}
	old := c.leader.Swap(&t)
	c.Router.Servers.LeaderChanged(id, reporter.ID)
	if old == nil || *old != t {
		c.cfg.OnLeader()
	}
}

// Save implements httpapi.Snapshots.
func (c *Client) Save(ctx context.Context, h rpc.Header, opts state.ReadOptions, w io.Writer, before func(uint64, state.ReadMeta)) error {
	return c.noteRefusal(h, c.Router.SaveSnapshot(ctx, c.choose(h, opts), h, opts, w, before))
}

// Restore implements httpapi.Snapshots.
func (c *Client) Restore(ctx context.Context, h rpc.Header, r io.Reader, report io.Writer) error {
	return c.noteRefusal(h, c.Router.RestoreSnapshot(ctx, c.Router.LeaderOrBest, h, r, report))
}
