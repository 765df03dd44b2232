//go:build e2e && linux

package gatewayfederation

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// TestGatewayChanges restarts and moves the gateways of three single-server datacenters, and finally removes a datacenter.
func TestGatewayChanges(t *testing.T) {
	t.Parallel()
	f := startFederation(t, fastGossip(), 1, 1, 1)
	f.startServices()
	f.run("AllGatewaysRestart", testAllGatewaysRestart)
	f.run("AllGatewaysAreCritical", testAllGatewaysAreCritical)
	f.run("SecondaryGatewayMoves", func(f *federation) { f.moveGateways(f.dc(2)) })
	// primary_gateways still leads to the former address, so the secondaries depend on the primary's push.
	f.run("PrimaryGatewayMoves", func(f *federation) { f.moveGateways(f.dc(1)) })
	f.run("BothGatewaysMove", testBothGatewaysMove)
	f.run("MeshRootRotates", testMeshRootRotates)
	f.run("DatacenterIsRemoved", testDatacenterIsRemoved)
}

func (f *federation) restartGateways() {
	f.t.Helper()
	for _, d := range f.datacenters {
		d.gateway.Kill()
	}
	f.startGateways(f.datacenters...)
}

func testAllGatewaysRestart(f *federation) {
	f.restartGateways()
	f.awaitFederated()
	f.awaitCalls(f.dc(1), f.dc(3))
}

// The restart closes all connections, so the servers must dial through gateways that every datacenter knows to be critical.
func testAllGatewaysAreCritical(f *federation) {
	for _, d := range f.datacenters {
		f.put(d, "agent/maintenance?enable=true", nil)
	}
	allCritical := func() error {
		for _, in := range f.datacenters {
			var gateways map[string][]gatewayEntry
			if err := in.client.Call("GET", "/v1/internal/federation-states/mesh-gateways", nil, &gateways); err != nil {
				return err
			}
			for _, d := range f.datacenters {
				if g := gateways[d.name]; len(g) != 1 || !slices.Contains(g[0].Checks, struct{ Status string }{"critical"}) {
					return fmt.Errorf("%s has these gateways of %s: %v", in.name, d.name, g)
				}
			}
		}
		return nil
	}
	f.eventually("all gateways are known to be critical", allCritical)
	f.restartGateways()
	f.awaitFederated()
	f.must(allCritical())
	for _, d := range f.datacenters {
		f.put(d, "agent/maintenance?enable=false", nil)
	}
	f.awaitCalls(f.dc(1), f.dc(3))
}

func (f *federation) moveGateways(datacenters ...*datacenter) {
	f.t.Helper()
	for _, d := range datacenters {
		d.moveGateway(f.t)
	}
	f.resumeGateways(datacenters...)
}

func (f *federation) resumeGateways(datacenters ...*datacenter) {
	f.t.Helper()
	f.startGateways(datacenters...)
	f.awaitFederated()
	f.awaitCalls(f.dc(1), f.dc(3))
}

// Neither datacenter can report its new address to the other, so dc2 must resolve the name in primary_gateways again.
func testBothGatewaysMove(f *federation) {
	f.dc(1).moveGateway(f.t)
	f.dc(2).moveGateway(f.t)
	f.publishPrimaryGateway()
	f.dc(2).allowEgress(f.t, true)
	f.resumeGateways(f.dc(1), f.dc(2))
	f.dc(2).allowEgress(f.t, false)
	f.awaitFederated()
}

// Servers use the agent CA, so no forwarded request may fail.
func testMeshRootRotates(f *federation) {
	former, err := f.dc(1).activeRoot()
	f.must(err)
	f.put(f.dc(1), "connect/ca/configuration", object{"Provider": "consul", "Config": object{"PrivateKeyType": "ec", "PrivateKeyBits": 384}})
	root, err := f.dc(1).activeRoot()
	f.must(err)
	if root == former {
		f.t.Fatalf("the root did not change")
	}
	for _, d := range f.datacenters {
		f.eventually(d.name+" signs under the new root", func() error {
			f.must(checkForwarding(f.datacenters...))
			return d.signsUnder(root)
		})
	}
	f.must(f.dc(3).sidecar.Restart()) // its new connection needs a handshake
	f.awaitCalls(f.dc(1), f.dc(3))
}

// The server of dc3 is frozen, so it closes no connection itself.
func testDatacenterIsRemoved(f *federation) {
	const path = "/v1/operator/federation-state/dc3"
	removed, primary := f.dc(3), f.dc(1).servers[0]
	f.must(hasStatus(primary.Call("DELETE", path, nil, nil), http.StatusConflict))
	f.datacenters = f.datacenters[:2]
	connections := func(from *datacenter) string {
		return from.edge.run(f.t, "ss -Htn state established dst "+removed.wanAddress+":"+gatewayPort)
	}
	for _, d := range f.datacenters {
		if connections(d) == "" {
			f.t.Fatalf("%s has no connection to dc3", d.name)
		}
	}
	f.must(removed.servers[0].Freeze())
	f.eventually("the server of dc3 has failed", func() error { return checkMembers(f.datacenters...) })
	f.must(primary.Call("PUT", "/v1/agent/force-leave/s1.dc3?wan&prune", nil, nil))
	f.must(primary.Call("DELETE", path, nil, nil))
	for _, d := range f.datacenters {
		f.eventually(d.name+" has deleted the state", func() error { return f.checkStates(d) })
		f.eventually("the gateway of "+d.name+" has no route or connection to dc3", func() error {
			var clusters string
			err := d.gateway.Call("GET", "/clusters", nil, &clusters)
			return errors.Join(err, equal("a cluster names dc3", strings.Contains(clusters, "dc3."), false), equal("connections", connections(d), ""))
		})
	}
	f.must(checkForwarding(f.datacenters...))
}
