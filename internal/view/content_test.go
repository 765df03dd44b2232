package view_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/view"
	"lictor/kv"
)

// hidingPolicy allows all but one key. No two have the same ID.
type hidingPolicy struct {
	hashPolicy
	hidden string
}

func (p *hidingPolicy) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name != p.hidden }

// A tokenCluster has the keys app/a, app/b and app/c. A token is valid once it has a policy.
type tokenCluster struct {
	*cluster
	t        *testing.T
	policies sync.Map // token -> *hidingPolicy
}

func withTokens(t *testing.T, c view.Config, do func(t *testing.T, s *tokenCluster)) {
	t.Helper()
	withCluster(t, c, func(t *testing.T, base *cluster) {
		s := &tokenCluster{cluster: base, t: t}
		s.views.Resolve, s.second.Resolve = s.resolve, s.resolve
		for _, name := range []string{"a", "b", "c"} {
			s.put(t, "app/"+name, name)
		}
		s.hide("first", "none")
		s.hide("second", "none")
		do(t, s)
	})
}

func (s *tokenCluster) resolve(_ context.Context, token string) (acl.Authorizer, error) {
	if p, ok := s.policies.Load(token); ok {
		return p.(*hidingPolicy), nil
	}
	return nil, acl.ErrNotFound
}

func (s *tokenCluster) hide(token, key string) {
	if old, ok := s.policies.Swap(token, &hidingPolicy{hashPolicy{token + key, make(chan struct{})}, key}); ok {
		close(old.(*hidingPolicy).ended)
	}
}

func asToken(token string) view.Options { return view.Options{Header: rpc.Header{Token: token}} }

func (s *tokenCluster) list(opts view.Options) (view.Answer[kv.Tree], error) {
	return view.Read(s.t.Context(), s.agent, kv.ListQuery, &opts, kv.List{Prefix: "app/"})
}

// expect checks the values that a read lists, followed by "!" if ACLs hid any, and how often content was sent since the last call.
func (s *tokenCluster) expect(opts view.Options, want string, transfers int64) view.Answer[kv.Tree] {
	s.t.Helper()
	a, got := succeed(s.list(opts)), ""
	for _, e := range a.Value().Entries {
		got += string(e.Value)
	}
	if a.Result.Filtered() {
		got += "!"
	}
	if n := s.link.contents.Swap(0); got != want || n != transfers {
		s.t.Errorf("token %s: got %q in %d transfers, want %q in %d", opts.Token, got, n, want, transfers)
	}
	return a
}

func TestTokensShareEqualContent(t *testing.T) {
	withTokens(t, view.Config{}, func(t *testing.T, s *tokenCluster) {
		for server, want := range []string{"abc", "abd"} {
			first := s.expect(asToken("first"), want, 1)
			s.link.switchTo(server)
			second := s.expect(asToken("second"), want, 0)
			if first.Result.Rows() != second.Result.Rows() || &must(first.Result.JSON())[0] != &must(second.Result.JSON())[0] {
				t.Errorf("%s was decoded or encoded for each token", want)
			}
			s.put(t, "app/c", "d")
		}
		for _, token := range []string{"first", "second"} {
			if got := value(succeed(s.agentRead(t.Context(), "app/a", asToken(token)))); got != "a" {
				t.Errorf("token %s: got %q", token, got)
			}
		}
		if fetches, bodies := s.link.fetches.Load(), s.link.contents.Load(); fetches != 6 || bodies != 1 {
			t.Errorf("6 reads took %d fetches, and the key was sent %d times", fetches, bodies)
		}
	})
}

func TestSharedContentFollowsEachToken(t *testing.T) {
	withTokens(t, view.Config{}, func(t *testing.T, s *tokenCluster) {
		first, second := asToken("first"), asToken("second")
		s.expect(first, "abc", 1)
		s.expect(second, "abc", 0)
		s.hide("second", "app/b")
		s.expect(second, "ac!", 1)
		s.expect(first, "abc", 0)
		s.hide("third", "app/b")
		s.expect(asToken("third"), "ac!", 0)

		s.hide("second", "app/d")
		s.put(t, "app/d", "d")
		s.expect(second, "abc!", 1) // the first token holds the same rows, unfiltered
		s.expect(first, "abcd", 1)

		succeed(s.agentRead(t.Context(), "app/d", first))
		if a, err := s.agentRead(t.Context(), "app/d", second); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("a hidden key that another token holds: %q, %v", value(a), err)
		}
		s.hide("second", "none")
		s.link.contents.Store(0)
		s.expect(second, "abcd", 0)
		s.policies.Delete("first")
		if _, err := s.list(first); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("deleted token: %v", err)
		}
		s.expect(second, "abcd", 0)

		s.link.disconnect()
		if _, err := s.list(view.Options{Header: rpc.Header{Token: "unconfirmed"}, Cached: true}); err == nil {
			t.Error("a token that no server has confirmed got a result during an outage")
		}
	})
}

func TestStreamContinuesFromSharedContent(t *testing.T) {
	withTokens(t, view.Config{}, func(t *testing.T, s *tokenCluster) {
		streamed := asToken("second")
		streamed.Cached = true
		before := s.expect(asToken("first"), "abc", 1)
		s.expect(streamed, "abc", 0)
		s.hide("second", "app/a")
		synctest.Wait()
		s.expect(streamed, "bc!", 1)
		if after := s.expect(asToken("first"), "abc", 0); after.Result.Index() != before.Result.Index() {
			t.Errorf("another token's change moved the index from %d to %d", before.Result.Index(), after.Result.Index())
		}
		s.put(t, "app/c", "d")
		synctest.Wait()
		s.expect(streamed, "bd!", 1)
		if n := s.link.subscribes.Load(); n != 1 {
			t.Errorf("%d streams", n)
		}
	})
}

func TestNothingIsSharedWithoutDigests(t *testing.T) {
	withTokens(t, view.Config{}, func(_ *testing.T, s *tokenCluster) {
		s.expect(asToken("first"), "abc", 1)
		s.link.noDigests.Store(true)
		s.expect(asToken("second"), "abc", 1)
		s.expect(asToken("second"), "abc", 0)
	})
}

func TestSharedContentCountsOnce(t *testing.T) {
	withTokens(t, view.Config{}, func(t *testing.T, s *tokenCluster) {
		const tokens, size = 10, 100_000
		s.put(t, "app/a", strings.Repeat("x", size))
		for i := range tokens {
			s.hide(fmt.Sprint(i), "none")
			must(succeed(s.list(asToken(fmt.Sprint(i)))).Result.JSON())
		}
		if entries, _ := s.views.Size(); entries != 1 {
			t.Errorf("the server caches %d equal results", entries)
		}
		for i := range tokens {
			if _, bytes := s.agent.Size(); bytes < size || bytes > 2*size {
				t.Errorf("%d tokens hold %d bytes", tokens-i, bytes)
			}
			s.policies.Delete(fmt.Sprint(i))
			s.list(asToken(fmt.Sprint(i))) // the denial drops the result
		}
		if _, bytes := s.agent.Size(); bytes > size/5 {
			t.Errorf("%d bytes remain without a result", bytes)
		}
	})
}

func TestOfferedContentSurvivesEviction(t *testing.T) {
	withTokens(t, view.Config{MaxEntries: 4}, func(t *testing.T, s *tokenCluster) {
		const size = 100_000
		s.put(t, "big", strings.Repeat("x", size))
		succeed(s.agentRead(t.Context(), "big", asToken("first")))
		s.link.latency = time.Second
		var wg sync.WaitGroup
		wg.Go(func() {
			opts := asToken("second")
			opts.MinIndex = 1 // exempts this entry from eviction
			if got := value(succeed(s.agentRead(t.Context(), "big", opts))); len(got) != size {
				t.Errorf("got %d bytes", len(got))
			}
		})
		for i := range 8 {
			synctest.Wait()
			wg.Go(func() { s.agentRead(t.Context(), fmt.Sprint(i), asToken("unknown")) })
		}
		synctest.Wait()
		_, during := s.agent.Size()
		wg.Wait()
		if _, after := s.agent.Size(); during >= size || after < size || s.link.contents.Load() != 1 {
			t.Errorf("%d bytes cached during the fetch and %d after it, with %d transfers", during, after, s.link.contents.Load())
		}
	})
}
