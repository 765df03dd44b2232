package server

import (
	"cmp"
	"reflect"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/enrollment"
	"lictor/internal/rpc"
	"lictor/internal/schema"
	"lictor/internal/state"
)

const checkedNodeID = "7f2c5a3e-0000-4000-8000-000000000001"

type evictCheckedNode struct{ catalog.Deregister }

func (*evictCheckedNode) Apply(tx *state.Tx) (any, error) {
	enrollment.Removals.Insert(tx, &enrollment.Removal{Node: "n", TokenHash: "node/" + checkedNodeID + "/n"})
	return nil, nil
}

func TestSetCheckStatus(t *testing.T) {
	register := func(serviceID, kind string, target catalog.CheckTarget) *catalog.Register {
		c := &catalog.Check{CheckID: "c", Notes: "notes", Status: catalog.Passing, ServiceID: serviceID, Type: kind, Definition: target}
		return &catalog.Register{Node: "n", ID: checkedNodeID, Address: "10.0.0.1", Service: &catalog.Instance{ID: "web", Service: "web"},
			Checks: []*catalog.Check{c, {CheckID: catalog.SerfHealth, Status: catalog.Passing}}}
	}
	var none catalog.CheckTarget
	remove := &catalog.Deregister{Node: "n", CheckID: "c"}
	for name, tt := range map[string]struct {
		before, during state.Command
		nodeID, status string
		ofNode         bool
		want           rpc.Code
	}{
		"own check":         {},
		"invalid status":    {status: "up", want: rpc.Invalid},
		"other node ID":     {nodeID: "other", want: rpc.NotFound},
		"no node":           {before: &catalog.Deregister{Node: "n"}, want: rpc.NotFound},
		"no agent":          {before: &catalog.Deregister{Node: "n", CheckID: catalog.SerfHealth}, want: rpc.NotFound},
		"no check":          {before: remove, want: rpc.NotFound},
		"node check":        {before: register("", catalog.TypeTTL, none), ofNode: true},
		"moved to the node": {before: register("", catalog.TypeTTL, none), want: rpc.NotFound},
		"of a service":      {ofNode: true, want: rpc.NotFound},
		"like serfHealth":   {before: register("", "", none), ofNode: true, want: rpc.NotFound},
		"maintenance":       {before: register("web", catalog.TypeMaintenance, none), want: rpc.NotFound},
		"external check":    {before: register("web", catalog.TypeTCP, catalog.CheckTarget{TCP: "web:80"}), want: rpc.NotFound},
		"evicted":           {before: &evictCheckedNode{}, want: rpc.Conflict},
		"removed meanwhile": {during: remove, want: rpc.Conflict},
		"changed meanwhile": {during: register("web", catalog.TypeHTTP, none), want: rpc.Conflict},
	} {
		t.Run(name, func(t *testing.T) {
			log, err := state.NewLocal(10, schema.Tables()...)
			if err != nil {
				t.Fatal(err)
			}
			var want *catalog.Check
			apply := func(c state.Command) {
				if c == nil {
					return
				}
				if _, err := log.Apply(t.Context(), c); err != nil {
					t.Fatal(err)
				}
				want = catalog.FindCheck(log.DB().Read(), "n", "c")
			}
			apply(register("web", catalog.TypeTTL, none))
			apply(tt.before)
			s := &services{catalog: &catalog.Service{Log: &racingLog{log, func() { apply(tt.during) }}}}
			r := &catalog.SetCheckStatus{Node: "n", NodeID: cmp.Or(tt.nodeID, checkedNodeID), ServiceID: "web", CheckID: "c",
				Status: cmp.Or(tt.status, catalog.Critical), Output: "down"}
			if tt.ofNode {
				r.ServiceID = ""
			}
			first, _ := r.Classify(log.DB().Read())
			_, err = s.setCheckStatus(t.Context(), acl.AllowAll(), r)
			if (err == nil) != (tt.want == "") || (err != nil && rpc.CodeOf(err) != tt.want) {
				t.Fatalf("got %v, want the code %q", err, tt.want)
			}
			if err == nil {
				want = new(*want)
				want.Status, want.Output, want.ModifyIndex = r.Status, r.Output, want.ModifyIndex+1
				if repeat, _ := r.Classify(log.DB().Read()); first != rpc.ClassWithdrawal || repeat != rpc.ClassTenant {
					t.Errorf("the failure has the traffic class %v, and its repeat %v", first, repeat)
				}
			}
			if got := catalog.FindCheck(log.DB().Read(), "n", "c"); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
