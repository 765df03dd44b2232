package dataplane

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	"lictor/internal/grpcserver"
)

// A fakeCluster is the Cluster of one Discovery. It needs a synctest bubble.
type fakeCluster struct {
	t         *testing.T
	discovery *Discovery

	mu                              sync.Mutex
	servers                         []Server
	changed                         chan struct{}
	leaderLost                      time.Time
	stalled, leaving, othersWaiting bool
	pods                            int
	deleted                         string // a token
}

type namedToken struct {
	acl.Authorizer
	name string
}

func (n namedToken) Accessor() string { return n.name }

func withCluster(t *testing.T, balance bool, test func(*fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{t: t, changed: make(chan struct{}), servers: []Server{{Address: "a", WANAddress: "wan"}, {Address: "b"}, {Address: "c"}}}
		c.discovery = NewDiscovery(DiscoveryConfig{Cluster: c, Balance: balance, Log: slog.New(slog.DiscardHandler),
			Authenticator: Authenticator{ACLsEnabled: func() bool { return true }, Resolve: c.resolve}})
		go c.discovery.Run(t.Context())
		test(c)
	})
}

func (c *fakeCluster) resolve(_ context.Context, token string) (az acl.Authorizer, err error) {
	c.set(func() {
		if az = (namedToken{acl.AllowAll(), token}); token != "" && token == c.deleted {
			az, err = nil, acl.ErrNotFound
		}
	})
	return az, err
}

func (c *fakeCluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *fakeCluster) Servers() (servers []Server, changed <-chan struct{}) {
	c.set(func() { servers, changed = c.servers, c.changed })
	return servers, changed
}

func (c *fakeCluster) Status() (withoutLeader time.Duration, stalled, leaving bool) {
	c.set(func() {
		if stalled, leaving = c.stalled, c.leaving; !c.leaderLost.IsZero() {
			withoutLeader = time.Since(c.leaderLost)
		}
	})
	return withoutLeader, stalled, leaving
}

func (c *fakeCluster) Pods() (n int)          { c.set(func() { n = c.pods }); return n }
func (c *fakeCluster) OthersReady() (ok bool) { c.set(func() { ok = !c.othersWaiting }); return ok }

// A watcher is a client of WatchServers.
type watcher struct {
	grpc.ServerStream
	ctx   context.Context
	lists chan string
	ended chan error
}

func (w *watcher) Context() context.Context { return w.ctx }
func (w *watcher) Send(r *pbserverdiscovery.WatchServersResponse) error {
	var addresses []string
	for _, s := range r.Servers {
		addresses = append(addresses, s.Address)
	}
	w.lists <- fmt.Sprint(addresses)
	return nil
}

func (c *fakeCluster) watch(token string, proxies int, wan bool) *watcher {
	return c.watchOn(c.connect(token, proxies), wan)
}

// connect returns the context of a connection that has made the features call. It ends when the connection is closed.
func (c *fakeCluster) connect(token string, proxies int) context.Context {
	ctx, closeConn := context.WithCancel(c.t.Context())
	ctx = metadata.NewIncomingContext(grpcserver.WithConnection(ctx, closeConn), metadata.Pairs("x-consul-token", token))
	c.discovery.pods.update(ctx, func(p *pod) { p.client.accessor = token })
	grpcserver.ConnectionOf(ctx).AddProxies(proxies)
	return ctx
}

func (c *fakeCluster) watchOn(ctx context.Context, wan bool) *watcher {
	w := &watcher{ctx: ctx, lists: make(chan string, 10), ended: make(chan error, 1)}
	go func() { w.ended <- c.discovery.WatchServers(&pbserverdiscovery.WatchServersRequest{Wan: wan}, w) }()
	return w
}

// returning starts a pod that comes back at once, and returns a function that lists after how many seconds it was sent away.
func (c *fakeCluster) returning(token string) func() []int {
	var seconds []int
	start := time.Now()
	go func() {
		for <-c.watch(token, 1, false).ended; c.t.Context().Err() == nil; <-c.watch(token, 1, false).ended {
			c.set(func() { seconds = append(seconds, int(time.Since(start).Seconds())) })
		}
	}()
	return func() (copied []int) {
		synctest.Wait()
		c.set(func() { copied = slices.Clone(seconds) })
		return copied
	}
}

func remaining(all []*watcher) int {
	synctest.Wait()
	return len(slices.DeleteFunc(slices.Clone(all), func(w *watcher) bool { return len(w.ended) > 0 }))
}

func TestWatchFollowsServersUntilTokenIsDeleted(t *testing.T) {
	withCluster(t, true, func(c *fakeCluster) {
		if err := <-c.watch("", 1, false).ended; status.Code(err) != codes.Unauthenticated {
			t.Errorf("without a token: %v", err)
		}
		w := c.watch("pod", 1, false)
		first, wan := <-w.lists, <-c.watch("other", 0, true).lists
		for range 2 { // the second is a change of the leader
			c.set(func() { close(c.changed); c.servers, c.changed = c.servers[:2], make(chan struct{}) })
			synctest.Wait()
		}
		if got := fmt.Sprint(first, wan, <-w.lists, len(w.lists)); got != "[a b c][wan b c][a b]0" {
			t.Errorf("got %s", got)
		}
		c.set(func() { c.deleted = "pod" })
		if err := <-w.ended; status.Code(err) != codes.Unauthenticated {
			t.Errorf("after the deletion: %v", err)
		}
	})
}

func TestServerWithoutLeaderSendsPodsAwayAtDoublingIntervals(t *testing.T) {
	withCluster(t, false, func(c *fakeCluster) {
		pods := []func() []int{c.returning("shared"), c.returning("shared")}
		c.set(func() { c.leaderLost = time.Now() })
		time.Sleep(20 * time.Minute)
		late := c.returning("late")
		time.Sleep(20 * time.Minute)
		for _, pod := range pods {
			if got := pod(); !slices.Equal(got, []int{15, 315, 915, 1515, 2115}) {
				t.Errorf("sent away after %v s", got)
			}
		}
		if got := late(); got[0] > 16 {
			t.Errorf("a new pod was first sent away after %d s", got[0])
		}
		c.set(func() { c.leaderLost = time.Time{} })
		before := len(late())
		time.Sleep(time.Hour)
		c.set(func() { c.leaderLost = time.Now() })
		time.Sleep(leaderTimeout + checkInterval)
		if got := late(); len(got) != before+1 {
			t.Errorf("after a recovery and another outage: %v", got)
		}
	})
}

func TestPodWithoutWatchIsSentAwayIfItHasAProxy(t *testing.T) {
	withCluster(t, true, func(c *fakeCluster) {
		start, dnsProxy := time.Now(), c.connect("dns", 0)
		c.set(func() { c.leaderLost = start })
		for _, want := range []int{15, 45, 105, 225, 465, 945, 1545} {
			ctx := c.connect("pod", 1)
			connection := grpcserver.ConnectionOf(ctx)
			<-connection.Dismissed().Done()
			if err, got := context.Cause(connection.Dismissed()), int(time.Since(start).Seconds()); status.Code(err) != codes.ResourceExhausted || got != want {
				t.Fatalf("got %v after %d s, want %d s", err, got, want)
			}
			connection.AddProxies(-1)
			time.Sleep(2 * checkInterval)
			if ctx.Err() != nil {
				t.Fatal("the connection was closed during the pod's backoff, so Envoy's retry would open one that is not dismissed")
			}
			c.discovery.closeIfReturned(ctx)
			<-ctx.Done()
		}
		c.discovery.closeIfReturned(dnsProxy)
		time.Sleep(checkInterval)
		if synctest.Wait(); dnsProxy.Err() != nil || grpcserver.ConnectionOf(dnsProxy).Dismissed().Err() != nil || len(c.discovery.pods.all) != 1 {
			t.Errorf("the client without xDS was sent away, or closed connections remain among %d", len(c.discovery.pods.all))
		}
	})
}

func TestPauseDoesNotDelayARestartedPod(t *testing.T) {
	withCluster(t, false, func(c *fakeCluster) {
		returning := c.returning("pod")
		c.set(func() { c.leaderLost = time.Now() })
		time.Sleep(time.Minute)
		bootstrap := func(ctx context.Context) context.Context {
			call, _ := c.discovery.pods.open(ctx, false, func(p *pod) { p.started = time.Now() })
			return call
		}
		watching, polling := bootstrap(c.watch("pod", 0, false).ctx), bootstrap(c.connect("pod", 0))
		if time.Sleep(leaderTimeout + 2*checkInterval); status.Code(context.Cause(watching)) != codes.Unavailable || polling.Err() == nil {
			t.Errorf("the bootstrap calls got %v and %v", context.Cause(watching), context.Cause(polling))
		}
		c.set(func() { c.servers = c.servers[:1] })
		alone := bootstrap(c.watch("pod", 0, false).ctx)
		if time.Sleep(watcherPause); alone.Err() != nil || !slices.Equal(returning(), []int{15, 315}) {
			t.Errorf("the only server ended a call with %v, or the other pod was sent away after %v s", context.Cause(alone), returning())
		}
	})
}

func TestElectionSendsNobodyAway(t *testing.T) {
	withCluster(t, true, func(c *fakeCluster) {
		pod := c.returning("pod")
		for range 10 {
			c.set(func() { c.leaderLost = time.Now() })
			time.Sleep(leaderTimeout - 2*checkInterval)
		}
		if got := pod(); len(got) > 0 {
			t.Errorf("sent away after %v s", got)
		}
	})
}

func TestStalledOrLeavingServerEndsWatchAndProxyStream(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		withCluster(t, false, func(c *fakeCluster) {
			w := c.watch("pod", 1, false)
			c.set(func() { c.leaving, c.stalled = leaves, !leaves })
			connection := grpcserver.ConnectionOf(w.ctx)
			if err := <-w.ended; status.Code(err) != codes.Unavailable || connection.Dismissed().Err() == nil {
				t.Errorf("leaving %t: got %v", leaves, err)
			}
			c.set(func() { c.leaving, c.stalled = false, false })
			c.discovery.closeIfReturned(w.ctx)
			connection.AddProxies(-1)
			time.Sleep(checkInterval)
			if w.ctx.Err() != nil {
				t.Error("the connection of a pod with a watch was closed")
			}
			go c.discovery.WatchServers(nil, w)
			if synctest.Wait(); connection.Dismissed().Err() != nil {
				t.Error("a pod that has returned is still dismissed")
			}
		})
	}
}

func TestPodsSpreadOutSlowly(t *testing.T) {
	for name, c := range map[string]struct {
		balance, othersWaiting bool
		registered, want       int
	}{
		"on":                          {true, false, 90, 33},
		"off":                         {false, false, 90, 90},
		"within its share":            {true, false, 270, 90},
		"another server lacks leader": {true, true, 90, 90},
		"registered with agents":      {true, false, 0, 90},
	} {
		withCluster(t, c.balance, func(cluster *fakeCluster) {
			cluster.set(func() { cluster.pods, cluster.othersWaiting = c.registered, c.othersWaiting })
			controller := []*watcher{cluster.watch("controller", 0, false)}
			var pods []*watcher
			for range 90 {
				pods = append(pods, cluster.watch("pod", 1, false))
			}
			if time.Sleep(settleTime + 2*balanceInterval); remaining(pods) < 80 {
				t.Errorf("%s: only %d pods remain after two rounds", name, remaining(pods))
			}
			if time.Sleep(time.Hour); remaining(pods) < c.want || remaining(pods) > c.want+1 || remaining(controller) != 1 {
				t.Errorf("%s: %d pods and %d controllers remain, want %d and 1", name, remaining(pods), remaining(controller), c.want)
			}
		})
	}
}

// The other servers may be older, or have consul-dataplane turned off.
func TestBalancingBacksOffIfPodsReturn(t *testing.T) {
	withCluster(t, true, func(c *fakeCluster) {
		c.set(func() { c.pods = 3 })
		pods := []func() []int{c.returning("a"), c.returning("b"), c.returning("c")}
		time.Sleep(2 * time.Hour)
		if moves := len(pods[0]()) + len(pods[1]()) + len(pods[2]()); moves == 0 || moves > 15 {
			t.Errorf("%d moves in two hours", moves)
		}
	})
}
