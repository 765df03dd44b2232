package enrollment

import (
	"slices"
	"testing"

	"lictor/gossip"
	"lictor/internal/acl"
)

func (f *fixture) runAs(a *agent, id string) {
	f.setStatus(a, gossip.StatusAlive)
	m := f.pool.members[a.node]
	m.Meta.ID = id
	f.pool.members[a.node] = m
}

func TestRemovalBy060EvictsOnlyWhenRepeated(t *testing.T) {
	inCluster(t, func(f *fixture) {
		s := f.join(f.server("s2", "10.0.0.2"))
		f.runAs(s, "id")
		must(f.cfg.Log.Apply(f.t.Context(),
			&Change{Version: version(f.tx()), DeleteHosts: []string{"s2"}, Removals: []Removal{FindHost(f.tx(), "s2").removal(true)}}))
		expect := func(evicted bool) {
			f.t.Helper()
			incomplete := must(f.Status(f.t.Context(), acl.AllowAll(), nil)).IncompleteRemovals
			f.check(IsEvicted(f.tx(), "s2", "id") == evicted && slices.Contains(incomplete, "s2") != evicted, "incomplete: %v", incomplete)
			err := f.call(s, func(r *Request) { r.NodeID = "id" })
			f.check(err != nil && IsEviction(err) == evicted, "the renewal got %v", err)
		}
		expect(false)
		f.ok(f.remove(RemoveRequest{Node: "s2", Free: true}))
		expect(false)
		f.ok(f.remove(RemoveRequest{Node: "s2"}))
		expect(true)
		f.refused(errOf(f.RotateGossipKey(f.t.Context(), acl.AllowAll(), nil)), "would receive the new key")
	})
}

func TestEvictionSparesOtherAgentsWithTheName(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.runAs(c, "old")
		f.ok(f.remove(RemoveRequest{Node: "c1"}))
		f.runAs(c, "unenrolled")
		f.ok(f.remove(RemoveRequest{Node: "c1"}))
		f.check(IsEvicted(f.tx(), "C1", "old") && !IsEvicted(f.tx(), "c1", "unenrolled") && !IsEvicted(f.tx(), "s1", "old"), "wrong evictions")
		f.check(slices.Contains(f.unenrolled(f.tx()), "c1"), "the member is not listed as unenrolled")
		for id, evicted := range map[string]bool{"": false, "old": false, "new": true} {
			must(f.cfg.Log.Apply(f.t.Context(), &Change{Version: version(f.tx()), Hosts: []Host{{Node: "c1", NodeID: id}}}))
			f.check(IsEvicted(f.tx(), "c1", "old") == evicted, "wrong result for a successor with the ID %q", id)
		}

		f.join(f.client("c2", "10.0.1.2"))
		f.runAs(f.client("c2", "10.0.1.3"), "elsewhere")
		f.ok(f.remove(RemoveRequest{Node: "c2"}))
		f.check(!IsEvicted(f.tx(), "c2", "elsewhere"), "a member at another address is evicted")
	})
}

func TestStatusNamesUnverifiedAddress(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.join(f.client("c1", "10.0.1.1"))
		for address, want := range map[string]string{"10.0.1.1": "", "10.0.1.2": "10.0.1.2"} {
			f.setStatus(f.client("c1", address), gossip.StatusAlive)
			got := f.hostStatus(FindHost(f.tx(), "c1"), "").UnverifiedAddress
			f.check(got == want, "got %q, want %q", got, want)
		}
	})
}

func TestRemovalReturnsTheEvictedNodeID(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.runAs(f.join(f.client("c1", "10.0.1.1")), "id")
		f.join(f.client("c2", "10.0.1.2"))
		for node, want := range map[string]string{"c1": "id", "c2": ""} {
			got := must(f.Remove(f.t.Context(), acl.AllowAll(), &RemoveRequest{Node: node})).Host.NodeID
			f.check(got == want, "%s: got %q, want %q", node, got, want)
		}
	})
}
