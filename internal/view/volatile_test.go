package view_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"lictor/internal/view"
)

// pollingLink delivers only the first message of a stream, like a source between two polls. It sets Volatile on all responses.
type pollingLink struct {
	*link
	volatile bool
}

func (l pollingLink) Fetch(ctx context.Context, q *view.Request) (*view.Response, error) {
	p, err := l.link.Fetch(ctx, q)
	if err != nil {
		return nil, err
	}
	p.Volatile = l.volatile
	return roundTrip(p), nil
}

func (l pollingLink) Subscribe(ctx context.Context, q *view.Request, deliver func(*view.Response) error) error {
	delivered := false
	return l.link.Subscribe(ctx, q, func(p *view.Response) error {
		if delivered {
			return nil
		}
		delivered, p.Volatile = true, l.volatile
		return deliver(roundTrip(p))
	})
}

func TestVolatileResultIsNotServedFromCache(t *testing.T) {
	for _, c := range []struct {
		volatile bool
		want     string // after a write that the stream has not delivered
		fetches  int64
	}{
		{false, "1", 0},
		{true, "2", 1},
	} {
		t.Run(fmt.Sprintf("volatile=%t", c.volatile), func(t *testing.T) {
			withCluster(t, view.Config{}, func(t *testing.T, s *cluster) {
				s.agent.Source = pollingLink{s.link, c.volatile}
				first, err := s.agentRead(t.Context(), "a", cached)
				if err != nil || value(first) != "1" {
					t.Fatalf("first read: %q, %v", value(first), err)
				}
				synctest.Wait()
				if first.Result.Fresh() == c.volatile {
					t.Errorf("got Fresh=%t", first.Result.Fresh())
				}
				s.put(t, "a", "2")
				synctest.Wait()
				a, err := s.agentRead(t.Context(), "a", cached)
				if n := s.link.fetches.Load(); err != nil || value(a) != c.want || a.Hit == c.volatile || n != c.fetches {
					t.Errorf("got %q, %v, Hit=%t after %d fetches, want %q after %d", value(a), err, a.Hit, n, c.want, c.fetches)
				}
			})
		})
	}
}
