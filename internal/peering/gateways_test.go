package peering

import (
	"fmt"
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// withGateways returns a state with PeerThroughMeshGateways as given, and mesh gateways at lanN:1 and wanN:2.
func withGateways(t *testing.T, through bool, statuses ...string) *state.Tx {
	log, err := state.NewLocal(1, slices.Concat(catalog.Tables(), configentry.Tables())...)
	if err != nil {
		t.Fatal(err)
	}
	entry, err := configentry.Parse(configentry.Form{"Kind": "mesh", "Peering": map[string]any{"PeerThroughMeshGateways": through}})
	if err != nil {
		t.Fatal(err)
	}
	commands := []state.Command{&configentry.Put{Entry: *entry}}
	for i, status := range statuses {
		node := fmt.Sprintf("n%03d", i)
		commands = append(commands, &catalog.Register{Node: node, Address: fmt.Sprint("lan", i),
			Checks: []*catalog.Check{{Node: node, CheckID: "c", Status: status}},
			Service: &catalog.Instance{Kind: catalog.MeshGatewayKind, ID: "g", Service: "g", Port: 1,
				TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Address: fmt.Sprint("wan", i), Port: 2}}}})
	}
	for _, c := range commands {
		if _, err := log.Apply(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	return log.DB().Read()
}

func noAgents() Agents { return nil }

func TestDialGroups(t *testing.T) {
	servers, both := []string{"s1:1", "s2:1"}, []string{"g:1", "s1:1", "s2:1"}
	for name, c := range map[string]struct {
		through         bool
		peering         Peering
		groups, targets string
	}{
		"discovery only": {true, Peering{PeerServerAddresses: servers}, "[{[s1:1 s2:1] 1}]", "[s1:1 s2:1]"},
		"direct":         {false, Peering{Mesh: true, PeerServerAddresses: servers}, "[{[s1:1 s2:1] 1}]", "[s1:1 s2:1]"},
		"own gateways":   {true, Peering{Mesh: true, PeerServerAddresses: servers}, "[{[lan0:1] 2} {[s1:1 s2:1] 1}]", "[s1:1 s2:1]"},
		"all gateways": {true, Peering{Mesh: true, PeerServerAddresses: both, Gateways: 1, TokenGateways: []string{"old:1", "g:1"}},
			"[{[lan0:1] 2} {[g:1 old:1] 2} {[s1:1 s2:1] 1}]", "[g:1 old:1]"},
		"only the token has gateways": {false, Peering{Mesh: true, PeerServerAddresses: servers, TokenGateways: []string{"old:1"}},
			"[{[old:1] 2} {[s1:1 s2:1] 1}]", "[s1:1 s2:1 old:1]"},
		"manual addresses": {true, Peering{Mesh: true, PeerServerAddresses: both, Gateways: 1, ManualServerAddresses: []string{"m:1"}},
			"[{[lan0:1] 2} {[m:1] 1}]", "[m:1]"},
	} {
		groups, targets := DialGroups(withGateways(t, c.through, catalog.Passing), &c.peering, noAgents), c.peering.GatewayTargets()
		if fmt.Sprint(groups) != c.groups || fmt.Sprint(targets) != c.targets {
			t.Errorf("%s: got %v and %v, want %s and %s", name, groups, targets, c.groups, c.targets)
		}
	}
}

func TestAdvertisedAddressesAreBoundedAndPreferHealthyGateways(t *testing.T) {
	tx := withGateways(t, true, append(slices.Repeat([]string{catalog.Critical}, maxGateways+1), catalog.Passing)...)
	servers := slices.Repeat([]string{"server:1"}, maxAddresses)
	addresses, gateways := Advertise(tx, true, servers, noAgents)
	if ValidateAddresses(addresses) != nil || addresses[0] != fmt.Sprintf("wan%d:2", maxGateways+1) || addresses[gateways] != "server:1" {
		t.Errorf("%d gateways in %v", gateways, addresses)
	}
	if err := ValidateGatewayCount(len(Gateways(tx, nil))); err != nil {
		t.Error(err)
	}
	if addresses, gateways := Advertise(tx, false, servers, noAgents); gateways != 0 || !slices.Equal(addresses, servers) {
		t.Errorf("a peering without mesh traffic lists %d gateways in %v", gateways, addresses)
	}
}

// The gateways of older agents come first, and must not use up the limits. The last gateway has no agent.
func TestGatewaysOfOlderAgentsAreNotListed(t *testing.T) {
	tx := withGateways(t, true, slices.Repeat([]string{catalog.Passing}, maxGateways+2)...)
	agents := Agents{}
	for i := range maxGateways + 1 {
		agents[fmt.Sprintf("n%03d", i)] = i == maxGateways
	}
	read := func() Agents { return agents }
	if addresses, gateways := Advertise(tx, true, []string{"s:1"}, read); fmt.Sprint(addresses, gateways) != "[wan128:2 wan129:2 s:1] 2" {
		t.Errorf("the acceptor lists %d gateways in %v", gateways, addresses)
	}
	if groups := DialGroups(tx, &Peering{Mesh: true, PeerServerAddresses: []string{"s:1"}}, read); fmt.Sprint(groups) != "[{[lan128:1 lan129:1] 1} {[s:1] 1}]" {
		t.Errorf("the dialer tries %v", groups)
	}
}
