package catalog

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
)

// agentList is a fixed list of gossip members.
type agentList []*Agent

func (l agentList) Find(node string) *Agent {
	for _, a := range l {
		if strings.EqualFold(a.Name, node) {
			return a
		}
	}
	return nil
}

func (agentList) RequestSync(string) {}

// writerOf may write one node or service.
type writerOf struct {
	acl.Authorizer
	resource acl.Resource
	name     string
}

func (w writerOf) Allow(r acl.Resource, name string, _ acl.Access) bool {
	return r == w.resource && name == w.name
}

// maintenanceFixture has the instance Web-1 on each of the nodes New, old, unseen and external.
type maintenanceFixture struct {
	*testing.T
	*Service
}

func newMaintenanceFixture(t *testing.T) maintenanceFixture {
	log, err := state.NewLocal(10, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	f := maintenanceFixture{t, &Service{Log: log, Agents: agentList{
		{Name: "New", ID: "id-New", AdoptsMaintenance: true}, {Name: "old", ID: "id-old"},
		{Name: "left", ID: "id-left", Left: true, AdoptsMaintenance: true},
	}}}
	for _, node := range []string{"New", "old", "unseen", "external"} {
		f.join(node, "id-"+node)
	}
	f.apply(&Deregister{Node: "external", CheckID: SerfHealth})
	return f
}

func (f maintenanceFixture) join(node, id string) {
	f.apply(&Register{Node: node, ID: id, Address: "10.0.0.1", Service: &Instance{ID: "Web-1", Service: "web"},
		Checks: []*Check{{CheckID: SerfHealth, Status: Passing}}})
}

func (f maintenanceFixture) apply(c state.Command) {
	f.Helper()
	if _, err := f.Log.Apply(f.Context(), c); err != nil {
		f.Fatal(err)
	}
}

func (f maintenanceFixture) set(node, service string, enable bool, reason string) {
	f.Helper()
	if _, err := f.SetMaintenance(f.Context(), acl.AllowAll(), &SetMaintenance{Node: node, ServiceID: service, Enable: enable, Reason: reason}); err != nil {
		f.Fatal(err)
	}
}

// expect checks the reason in the catalog, which is "" outside maintenance, and the number of pending requests.
func (f maintenanceFixture) expect(node, service, reason string, pending int) {
	f.Helper()
	tx, got := f.Log.DB().Read(), ""
	if c := FindCheck(tx, node, MaintenanceCheck(service, "").CheckID); c != nil {
		got = c.Notes
	}
	if n := PendingMaintenanceCount(tx); got != reason || n != pending {
		f.Errorf("reason %q and %d pending requests, want %q and %d", got, n, reason, pending)
	}
}

func TestSetMaintenanceErrors(t *testing.T) {
	f := newMaintenanceFixture(t)
	all := acl.AllowAll()
	for _, c := range []struct {
		az   acl.Authorizer
		m    SetMaintenance
		code rpc.Code
		text string
	}{
		{all, SetMaintenance{Node: "none"}, rpc.NotFound, "Unknown node"},
		{all, SetMaintenance{Node: "new", ServiceID: "web"}, rpc.NotFound, "Unknown service ID"},
		{all, SetMaintenance{Node: "left", ServiceID: "Web-1"}, rpc.NotFound, "has left the cluster"},
		{all, SetMaintenance{Node: "old"}, rpc.Invalid, "runs Consul or a Lictor release that is too old"},
		{all, SetMaintenance{Node: "unseen", AgentID: "id-unseen"}, rpc.Invalid, "has not been seen"},
		{all, SetMaintenance{Node: "new", Reason: strings.Repeat("x", maxReason+1)}, rpc.Invalid, "exceeds the limit"},
		{writerOf{all, acl.Node, "new"}, SetMaintenance{Node: "new"}, rpc.PermissionDenied, "New"},
		{writerOf{all, acl.Service, "web"}, SetMaintenance{Node: "New"}, rpc.PermissionDenied, "node:write"},
		{writerOf{all, acl.Node, "New"}, SetMaintenance{Node: "New", ServiceID: "Web-1"}, rpc.PermissionDenied, "service:write"},
	} {
		c.m.Enable = true
		if _, err := f.SetMaintenance(t.Context(), c.az, &c.m); err == nil || rpc.CodeOf(err) != c.code || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s/%s: got %v, want %s with %q", c.m.Node, c.m.ServiceID, err, c.code, c.text)
		}
	}
	f.expect("new", "", "", 0)
}

func TestPendingMaintenanceOverridesStaleWrites(t *testing.T) {
	f := newMaintenanceFixture(t)
	check := MaintenanceCheck("Web-1", "stale")
	f.set("new", "web-1", true, "first")
	first := MaintenanceRequestsOf(f.Log.DB().Read(), "new")[0].Index
	f.set("new", "web-1", true, "second")
	f.apply(&Deregister{Node: "New", CheckID: check.CheckID})
	f.expect("New", "Web-1", "first", 1)

	f.set("new", "web-1", false, "")
	f.apply(&AckMaintenance{Node: "New", Indexes: []uint64{first}})
	f.apply(&Register{Node: "New", SkipNodeUpdate: true, Checks: []*Check{check}})
	f.expect("New", "Web-1", "", 1)

	f.apply(&AckMaintenance{Node: "New", Indexes: []uint64{MaintenanceRequestsOf(f.Log.DB().Read(), "new")[0].Index}})
	f.apply(&Register{Node: "New", SkipNodeUpdate: true, Checks: []*Check{check}})
	f.expect("New", "Web-1", "stale", 0)
}

func TestMaintenanceRequestLifetime(t *testing.T) {
	f := newMaintenanceFixture(t)
	f.set("external", "Web-1", true, "no agent")
	f.expect("external", "Web-1", "no agent", 0)

	f.set("New", "Web-1", true, "instance")
	f.set("New", "", true, "node")
	f.apply(&Deregister{Node: "New"})
	f.join("New", "id-New")
	f.expect("New", "Web-1", "instance", 2)
	f.expect("New", "", "node", 2)

	f.apply(&Deregister{Node: "New", ServiceID: "Web-1"})
	f.join("New", "id-New")
	f.expect("New", "Web-1", "", 1)

	f.apply(&Deregister{Node: "New"})
	f.join("New", "another machine")
	f.expect("New", "", "", 0)
}

func TestMaintenanceRequestLimit(t *testing.T) {
	tier.Slow(t)
	f := newMaintenanceFixture(t)
	f.set("left", "", true, "evicted first")
	for i := range maxMaintenanceRequests {
		id := fmt.Sprint("api-", i)
		f.apply(&Register{Node: "New", SkipNodeUpdate: true, Service: &Instance{ID: id, Service: "api"}})
		f.apply(&SetMaintenance{Node: "New", ServiceID: id, Service: "api", AgentID: "id-New", Enable: true})
	}
	if len(MaintenanceRequestsOf(f.Log.DB().Read(), "left")) != 0 {
		t.Error("the request of a node that has left was not evicted")
	}
	if _, err := f.SetMaintenance(t.Context(), acl.AllowAll(), &SetMaintenance{Node: "New", Enable: true}); rpc.CodeOf(err) != rpc.Limited {
		t.Errorf("with a full table: %v", err)
	}
	f.expect("New", "", "", maxMaintenanceRequests)
	f.set("New", "api-0", false, "")
	f.expect("New", "api-0", "", maxMaintenanceRequests)
}
