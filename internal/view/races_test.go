package view_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
	"lictor/kv"
)

// keyPolicy decides by a function which keys a token may read.
type keyPolicy struct {
	hashPolicy
	readable func(key string) bool
}

func newKeyPolicy(id string, readable func(key string) bool) *keyPolicy {
	return &keyPolicy{hashPolicy{id, make(chan struct{})}, readable}
}

func (p *keyPolicy) Allow(_ acl.Resource, key string, access acl.Access) bool {
	return access == acl.List || p.readable(key)
}

// A pair is a server and a client agent that serve KV lists.
type pair struct {
	*link
	t              *testing.T
	log            *state.Local
	server, client *view.Views
	policy         atomic.Pointer[keyPolicy] // nil refuses every token
	delay          atomic.Int64              // of the response to the next fetch
}

func newPair(t *testing.T) *pair {
	p := &pair{t: t, log: succeed(state.NewLocal(10, kv.Tables()...))}
	p.policy.Store(newKeyPolicy("all", func(string) bool { return true }))
	p.server = view.New(view.Config{Log: p.log, Resolve: func(context.Context, string) (acl.Authorizer, error) {
		if policy := p.policy.Load(); policy != nil {
			return policy, nil
		}
		return nil, rpc.Errorf(rpc.PermissionDenied, "Permission denied")
	}})
	p.link, p.client = newLink(p.server), view.New(view.Config{Source: p})
	for _, v := range []*view.Views{p.server, p.client} {
		view.HandleList(v, kv.ListQuery, (&kv.Service{}).List())
		t.Cleanup(v.Stop)
	}
	return p
}

func (p *pair) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	defer time.Sleep(time.Duration(p.delay.Swap(0)))
	return p.link.Fetch(ctx, q)
}

func (p *pair) apply(c state.Command) {
	succeed(p.log.Apply(p.t.Context(), c))
	synctest.Wait()
}

// keys lists all keys through an agent, or returns the error's text.
func (p *pair) keys(v *view.Views, opts view.Options) (keys string) {
	got, err := view.Read(p.t.Context(), v, kv.ListQuery, &opts, kv.List{})
	if err != nil {
		return err.Error()
	}
	for _, e := range got.Value().Entries {
		keys += e.Key
	}
	return keys
}

func TestSlowEvaluationDoesNotHideLaterWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.apply(&kv.Put{Key: "a"})
		fast := p.policy.Swap(newKeyPolicy("slow", func(string) bool { time.Sleep(time.Second); return true }))
		go p.keys(p.client, view.Options{})
		synctest.Wait()
		p.policy.Store(fast)
		p.apply(&kv.Put{Key: "b"})
		p.delay.Store(int64(2 * time.Second))
		if got := p.keys(p.client, view.Options{}); got != "ab" {
			t.Errorf("read after the write of b returned %q", got)
		}
	})
}

// A read whose response is overtaken returns the newer result, which another caller has already seen.
func TestDelayedResponseDoesNotReturnOlderResult(t *testing.T) {
	for name, server := range map[string]int{"same server": 0, "another server": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				second := view.New(view.Config{Log: p.log})
				defer second.Stop()
				view.HandleList(second, kv.ListQuery, (&kv.Service{}).List())
				p.servers = append(p.servers, second)
				p.apply(&kv.Put{Key: "a"})
				p.delay.Store(int64(time.Second))
				late := make(chan string)
				go func() { late <- p.keys(p.client, view.Options{}) }()
				synctest.Wait()

				p.apply(&kv.Put{Key: "b"})
				p.switchTo(server)
				newer := p.keys(p.client, stale) // not coalesced with the read in flight
				if delayed := <-late; newer != "ab" || delayed != "ab" {
					t.Errorf("a read returned %q, then the delayed read returned %q; want ab for both", newer, delayed)
				}
			})
		})
	}
}

func TestStreamAppliesACLChangeAfterFetchOvertookIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		wide := newKeyPolicy("wide", func(key string) bool { return key != "c" })
		narrow := newKeyPolicy("narrow", func(key string) bool { return key == "a" })
		p.apply(&kv.Put{Key: "a"})
		p.apply(&kv.Put{Key: "b"})
		p.policy.Store(wide)
		p.keys(p.client, cached)
		synctest.Wait()

		p.policy.Store(narrow) // another token with these permissions caches a result on the server
		p.keys(p.server, view.Options{})
		p.policy.Store(wide)
		// Another agent makes the server renew the streamed result. The rows are the same, so only a fetch sees it.
		ask := &view.Request{Query: kv.ListQuery.Name, Args: succeed(rpc.Append(nil, &kv.List{}))}
		ask.CachedVersion = succeed(p.Fetch(t.Context(), ask)).Version
		ask.CachedVersion.Seq++
		succeed(p.Fetch(t.Context(), ask))
		p.keys(p.client, view.Options{})

		p.policy.Store(narrow)
		close(wide.ended)
		time.Sleep(time.Second)
		if got := p.keys(p.client, cached); got != "a" {
			t.Errorf("cached read returned %q after access to b was revoked", got)
		}
	})
}

func TestUnchangedResponseAfterDenial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.apply(&kv.Put{Key: "a"})
		p.keys(p.client, view.Options{})
		p.delay.Store(int64(time.Second))
		late := make(chan string)
		go func() { late <- p.keys(p.client, view.Options{}) }()
		synctest.Wait()
		p.policy.Store(nil)
		got := fmt.Sprintln(p.keys(p.client, view.Options{}), <-late, p.keys(p.client, view.Options{}))
		if want := "Permission denied a Permission denied\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestDeltaHistoryCountsTowardCacheSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 400 << 10
		p := newPair(t)
		p.apply(&kv.Put{Key: "a", Value: make([]byte, size)})
		p.keys(p.client, view.Options{})
		p.apply(&kv.Delete{Key: "a"})
		p.keys(p.client, view.Options{})
		if _, counted := p.server.Size(); counted < size {
			t.Errorf("the cache retains a deleted value of %d bytes and counts %d", size, counted)
		}
		for range 4 {
			p.apply(&kv.Put{Key: "b"})
			p.keys(p.client, view.Options{})
			p.apply(&kv.Delete{Key: "b"})
		}
		if _, counted := p.server.Size(); counted > size/10 {
			t.Errorf("the cache counts %d bytes after the value left the history", counted)
		}
	})
}

func TestStreamMovesToTheServerThatAnswersFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		second := view.New(view.Config{Log: p.log})
		defer second.Stop()
		view.HandleList(second, kv.ListQuery, (&kv.Service{}).List())
		p.servers = append(p.servers, second)
		for i := range 300 {
			p.apply(&kv.Put{Key: fmt.Sprint(i)})
		}
		p.keys(p.client, cached)
		p.switchTo(1) // the preferred server is back after a restart
		p.keys(p.client, view.Options{})
		time.Sleep(time.Minute)

		p.received.Store(0)
		p.apply(&kv.Put{Key: "a"})
		p.keys(p.client, view.Options{})
		if n := p.received.Load(); n > 500 || p.subscribes.Load() != 2 || p.streams.Load() != 1 {
			t.Errorf("one change took %d bytes; %d streams were opened and %d are open", n, p.subscribes.Load(), p.streams.Load())
		}
	})
}
