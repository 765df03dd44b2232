package testcluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// registerAll registers the gateways, and waits until the datacenters are federated and their gossip is quiet.
func (f *gatewayFederation) registerAll() {
	for dc := range f.All {
		f.register(dc + 1)
	}
	f.WaitStable()
	f.DC(1).Sleep(time.Minute)
}

// leaveAll stops a datacenter's servers as leave_on_terminate does, and waits until the other datacenter has noticed.
func (f *gatewayFederation) leaveAll(dc int) {
	for _, n := range f.DC(dc).all {
		n.Quit()
	}
	other := f.DC(3 - dc)
	other.Eventually("only the local servers are alive", func() bool {
		return !slices.ContainsFunc(other.all, func(n *Node) bool { return n.countAlive("/v1/agent/members?wan=1") != len(other.all) })
	})
}

func TestDatacenterReturnsThroughGatewaysAfterItsServersLeft(t *testing.T) {
	tier.Long(t)
	for _, c := range []struct {
		dc, servers int
		pause       time.Duration // between the servers' starts
	}{{1, 1, 0}, {1, 3, 0}, {1, 3, 40 * time.Second}, {2, 1, 0}, {2, 3, 0}} {
		t.Run(fmt.Sprintf("dc%d with %d servers %s apart", c.dc, c.servers, c.pause), func(t *testing.T) {
			federateThroughGateways(t, []int{c.servers, c.servers}, func(f *gatewayFederation) {
				f.registerAll()
				f.leaveAll(c.dc)
				for _, n := range f.DC(c.dc).all {
					f.DC(1).Sleep(c.pause)
					n.Start()
				}
				start := time.Now()
				f.WaitStable()
				f.awaitForwarding("returned")
				if took := time.Since(start); took > time.Minute {
					f.Errorf("the federation returned after %s of simulated time", took)
				}
			})
		})
	}
}

func TestSecondaryRefusesAPrimaryThatLeftAndReturnsEmpty(t *testing.T) {
	federateThroughGateways(t, []int{1, 1}, func(f *gatewayFederation) {
		f.registerAll()
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.leaveAll(1)
		if err := os.RemoveAll(primary.Cfg.DataDir()); err != nil {
			f.Fatal(err)
		}
		primary.Start()
		f.DC(1).Sleep(3 * time.Minute)
		s := secondary.gatewayStatus()
		if s.Datacenters[0].AliveServers != 0 || !s.JoinRefused || !strings.Contains(s.JoinError, "join -wan NODE.DC/ADDRESS") {
			f.Fatalf("status of the secondary: %+v", s)
		}

		f.register(1)
		secondary.expectResponse("PUT /v1/agent/join/"+primary.Name+".dc1/"+primary.Addr+"?wan=1", "", 200, "")
		secondary.cluster.Eventually("the secondary lists the primary", func() bool { return secondary.gatewayStatus().Datacenters[0].AliveServers == 1 })
	})
}

// These are the manual's steps to keep a secondary running on its own.
func TestDetachedSecondaryStaysOut(t *testing.T) {
	federateThroughGateways(t, []int{1, 1}, func(f *gatewayFederation) {
		f.registerAll()
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		f.gateways[1].stop()
		secondary.Shutdown()
		f.DC(2).extra = `datacenter = "dc2" primary_datacenter = "dc2" connect { enabled = true }`
		secondary.Start()
		f.DC(1).Sleep(3 * time.Minute)
		primary.expectResponse("PUT /v1/agent/force-leave/dc2-s1.dc2?wan=1&prune=1", "", 200, "")
		f.DC(1).Sleep(10 * time.Minute)
		for _, n := range []*Node{primary, secondary} {
			n.Put("alone", "1")
			if alive := n.countAlive("/v1/agent/members?wan=1"); alive != 1 {
				f.Errorf("%s lists %d live WAN members", n.Name, alive)
			}
		}
		secondary.Shutdown() // the final check expects running datacenters to be federated
	})
}
