package replicator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

func TestOnlyAnotherKnownOriginStopsReplication(t *testing.T) {
	fresh := func(id string) *Origin { return &Origin{Cluster: id} }
	restored := func(id string) *Origin { return &Origin{Cluster: id, Restored: true} }
	unknown := func(id string) *Origin { return &Origin{Cluster: id, Restored: true, Unknown: true} }
	for name, c := range map[string]struct {
		history []*Origin // all but the last are replicated
		stops   bool
	}{
		"rebuilt empty":                          {[]*Origin{fresh("a"), fresh("b")}, true},
		"empty and still without an ID":          {[]*Origin{fresh("")}, true},
		"another cluster's snapshot":             {[]*Origin{fresh("a"), restored("b")}, true},
		"empty after a cutover":                  {[]*Origin{nil, unknown("a"), fresh("b")}, true},
		"empty after restoring its own snapshot": {[]*Origin{fresh("a"), unknown("a"), fresh("b")}, true},
		"rebuilt from a snapshot":                {[]*Origin{fresh("a"), restored("a")}, false},
		"its own snapshot":                       {[]*Origin{fresh("a"), unknown("a")}, false},
		"restored by an older leader":            {[]*Origin{fresh("a"), unknown("b")}, false},
		"a snapshot from before that":            {[]*Origin{fresh("a"), unknown("b"), restored("b"), restored("a")}, false},
		"to Consul and back":                     {[]*Origin{fresh("a"), nil, unknown("b"), restored("b")}, false},
		"rebuilt on an older release, upgraded":  {[]*Origin{fresh("a"), nil, fresh("b")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				for i, origin := range c.history {
					if err := p.guard.Check(p.Context(), primarySource, origin); (err != nil) != (c.stops && i == len(c.history)-1) {
						t.Errorf("step %d: %v", i, err)
					}
				}
			})
		})
	}
}

func TestOperatorAcceptsOnlyTheRefusedOrigin(t *testing.T) {
	withPair(t, func(p *pair) {
		p.origin = &Origin{Cluster: "a"}
		p.set(p.primary, tokens, "token", "old")
		p.start()
		accept := func(az acl.Authorizer, source string) (Accepted, error) {
			return p.guard.Accept(p.Context(), az, &AcceptRequest{source})
		}
		if _, err := accept(acl.AllowAll(), "dc1"); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("accepting in advance: %v", err)
		}
		p.locked(func() { p.origin = &Origin{Cluster: "b"} })
		p.set(p.primary, tokens, "token", "")
		advance(time.Hour)
		if _, err := accept(acl.DenyAll(), "dc1"); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("without permission: %v", err)
		}
		if _, err := accept(acl.AllowAll(), "dc3"); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("another datacenter: %v", err)
		}
		if status := p.replicator.Status(); !strings.Contains(status.LastErrorMessage, "lictor operator accept-source dc1") {
			t.Errorf("the status is %+v", status)
		}
		p.locked(func() { p.origin = &Origin{Cluster: "c"} }) // not yet seen by the secondary
		if got, err := accept(acl.AllowAll(), "dc1"); err != nil || !slices.Equal(got.Sources, []AcceptedSource{{RolePrimary, "b", "a"}}) {
			t.Errorf("accepted %v, %v", got, err)
		}
		advance(time.Hour)
		p.wantCommands("tokens+1-0")
		_, err := accept(acl.AllowAll(), "dc1")
		p.check(err)
		advance(retryMax)
		p.wantConverged()
	})
}

// A failingLog refuses writes, like that of a former leader.
type failingLog struct{ state.Log }

func (failingLog) Apply(context.Context, state.Command) (any, error) { return nil, state.ErrNoLeader }

func TestNothingIsReplicatedBeforeItsOriginIsRecorded(t *testing.T) {
	withPair(t, func(p *pair) {
		p.guard.Log = failingLog{p.secondary}
		if err := p.guard.Check(p.Context(), primarySource, &Origin{Cluster: "a"}); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("got %v", err)
		}
	})
}

func TestRetiredSourceMayReturnRebuilt(t *testing.T) {
	withPair(t, func(p *pair) {
		keys := Source{RoleKV, "dc1"}
		var retired atomic.Bool
		p.guard.Retired = func(_ context.Context, s Source) bool { return s == primarySource && retired.Load() }
		go p.guard.Run(p.Context())
		p.check(errors.Join(p.guard.Check(p.Context(), primarySource, &Origin{Cluster: "a"}), p.guard.Check(p.Context(), keys, &Origin{Cluster: "a"})))
		retired.Store(true)
		advance(time.Minute)
		retired.Store(false)
		p.check(p.guard.Check(p.Context(), primarySource, &Origin{Cluster: "b"}))
		if p.guard.Check(p.Context(), keys, &Origin{Cluster: "b"}) == nil {
			t.Error("the origin of the keys was deleted too")
		}
	})
}
