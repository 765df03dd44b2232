package session_test

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/session"
)

// registerSessionCheck registers the check "alive" through the catalog service.
func (c *cluster) registerSessionCheck(t *testing.T) {
	t.Helper()
	s := &catalog.Service{Log: c}
	_, err := s.Register(t.Context(), acl.AllowAll(), &catalog.Register{Node: "n1", Address: "10.0.0.1",
		Check: &catalog.Check{CheckID: "alive", ServiceID: "web", Type: catalog.TypeSession, Definition: catalog.CheckTarget{SessionName: "monitor"}}})
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) wantSessionCheck(t *testing.T, status string) {
	t.Helper()
	if got := catalog.FindCheck(c.DB().Read(), "n1", "alive").Status; got != status {
		t.Errorf("the check is %s, want %s", got, status)
	}
}

func (c *cluster) wantNotCreated(t *testing.T, name string) {
	t.Helper()
	s := session.Session{Node: "n1", Name: name, NodeChecks: []string{"alive"}}
	if _, err := c.Create(t.Context(), acl.AllowAll(), &session.Create{Session: s}); err == nil {
		t.Errorf("session %q was bound to a critical check", name)
	}
	c.wantSessionCheck(t, catalog.Critical)
}

func TestCheckFollowsSession(t *testing.T) {
	c := newCluster(t)
	c.registerSessionCheck(t)
	c.wantNotCreated(t, "Monitor")

	first := c.create(t, session.Session{Name: "monitor", NodeChecks: []string{"alive"}})
	c.wantSessionCheck(t, catalog.Passing)
	c.create(t, session.Session{Name: "monitor", ServiceChecks: []session.ServiceCheck{{ID: "web"}}})
	dependent := c.create(t, session.Session{Name: "lock", NodeChecks: []string{"alive"}})
	c.do(t, &session.Destroy{IDs: []string{first}})
	c.wantSessionCheck(t, catalog.Passing)

	c.do(t, &catalog.Deregister{Node: "n1", CheckID: "web"}) // invalidates the second session
	c.wantSessionCheck(t, catalog.Critical)
	if session.Find(c.DB().Read(), dependent) != nil {
		t.Error("a session outlives the check that it is bound to")
	}

	c.create(t, session.Session{Name: "monitor"})
	c.do(t, &catalog.Deregister{Node: "n1"})
	if got := catalog.FindCheck(c.DB().Read(), "n1", "alive"); got != nil {
		t.Errorf("invalidating the session restored a removed check: %+v", got)
	}
}
