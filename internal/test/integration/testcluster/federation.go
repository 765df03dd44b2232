package testcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/tier"
)

// A Federation is a set of WAN-federated datacenters: dc1, dc2 and so on.
type Federation struct {
	testing.TB
	Net *fakenet.Network
	All []*Cluster
}

// Federate is like Run for several datacenters, each with the given number of servers and clients. Agent names start with the
// datacenter, as in dc2-s1.
func Federate(t *testing.T, datacenters, servers, clients int, extra string, scenario func(f *Federation)) {
	t.Helper()
	FederateWith(t, datacenters, servers, clients, func(string) []string { return []string{extra} }, scenario)
}

// FederateWith is like Federate, but takes the HCL for each agent from a function of its name.
func FederateWith(t *testing.T, datacenters, servers, clients int, hcl func(name string) []string, scenario func(f *Federation)) {
	t.Helper()
	inFederation(t, func(f *Federation, dir string) {
		var wanSeeds []string
		for i := range datacenters {
			name := fmt.Sprintf("dc%d", i+1)
			c := &Cluster{TB: f.TB, Net: f.Net, dir: dir, extra: fmt.Sprintf("datacenter = %q", name), site: i + 1, wan: slices.Clone(wanSeeds)}
			f.All = append(f.All, c)
			for k := range servers {
				server := fmt.Sprintf("%s-s%d", name, k+1)
				c.Add(server, true, append([]string{fmt.Sprintf("bootstrap_expect = %d", servers)}, hcl(server)...)...)
			}
			for k := range clients {
				client := fmt.Sprintf("%s-c%d", name, k+1)
				c.Add(client, false, hcl(client)...)
			}
			wanSeeds = append(wanSeeds, c.all[0].Addr)
		}
		f.WaitStable()
		scenario(f)
	})
}

// inFederation calls run in fake time, with a Federation to fill and a directory for it. It then checks the datacenters that still run.
func inFederation(t *testing.T, run func(f *Federation, dir string)) {
	t.Helper()
	tier.Slow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		f := &Federation{TB: t, Net: fakenet.New(uint64(len(t.Name())))}
		defer func() { // stop all datacenters before draining, because probes cross datacenters
			for _, c := range f.All {
				c.stopAgents()
			}
			time.Sleep(probeDrainTime)
		}()
		run(f, dir)
		f.Net.HealAll()
		f.WaitStable()
		for _, c := range f.running() {
			c.checkReplicas()
		}
	})
}

// WithOtherCluster runs scenario beside a second cluster, which has the same network and settings but is not joined to c.
func (c *Cluster) WithOtherCluster(servers int, scenario func(other *Cluster)) {
	other := c.otherCluster(1, servers)
	defer other.stopAgents()
	scenario(other)
}

func (c *Cluster) otherCluster(site, servers int) *Cluster {
	other := &Cluster{TB: c.TB, Net: c.Net, dir: c.dir, extra: c.extra, site: site}
	for i := range servers {
		other.Add(fmt.Sprintf("site%d-s%d", site, i+1), true, fmt.Sprintf("bootstrap_expect = %d", servers))
	}
	other.WaitStable()
	return other
}

// running returns the datacenters that have a running server.
func (f *Federation) running() []*Cluster {
	return slices.DeleteFunc(slices.Clone(f.All), func(c *Cluster) bool { return len(c.servers()) == 0 })
}

// WaitStable waits until each running datacenter is stable and all servers see each other in the WAN pool.
func (f *Federation) WaitStable() {
	f.Helper()
	want, running := 0, f.running()
	for _, c := range running {
		c.WaitStable()
		want += len(c.servers())
	}
	if len(f.All) == 1 && f.All[0].all[0].Cfg.Enrollment.Enabled { // there is no WAN pool
		return
	}
	f.All[0].Eventually("the servers of all datacenters see each other", func() bool {
		for _, c := range running {
			for _, n := range c.servers() {
				if n.countAlive("/v1/agent/members?wan=1") != want || len(n.Datacenters()) != len(running) {
					return false
				}
			}
		}
		return true
	})
}

// DC returns a datacenter by its number, starting at 1.
func (f *Federation) DC(number int) *Cluster { return f.All[number-1] }

// Partition cuts all links between two datacenters until Net.HealAll.
func (f *Federation) Partition(a, b int) {
	for _, x := range f.DC(a).all {
		for _, y := range f.DC(b).all {
			f.Net.Cut(x.Addr, y.Addr)
		}
	}
}

// BlockUDP drops all UDP traffic between datacenters.
func (f *Federation) BlockUDP() {
	for i, a := range f.All {
		for _, b := range f.All[:i] {
			for _, x := range a.all {
				for _, y := range b.all {
					f.Net.BlockUDP(x.Addr, y.Addr)
				}
			}
		}
	}
}

// Datacenters returns the datacenters that the agent knows.
func (n *Node) Datacenters() []string {
	var names []string
	if json.Unmarshal([]byte(n.Get("/v1/catalog/datacenters")), &names) != nil {
		return nil
	}
	return names
}

// servers returns the running servers.
func (c *Cluster) servers() []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return !n.Server })
}

// countAlive returns the number of live members listed at path, or -1 on error.
func (n *Node) countAlive(path string) int {
	var members []peer
	if json.Unmarshal([]byte(n.Get(path)), &members) != nil {
		return -1
	}
	return len(slices.DeleteFunc(members, func(m peer) bool { return m.Status != alive }))
}

// remoteValue reads a key in another datacenter. On failure it returns the error text.
func (n *Node) remoteValue(dc int, key string) string {
	return strings.TrimSpace(n.Get(fmt.Sprintf("/v1/kv/%s?raw&dc=dc%d", key, dc)))
}
