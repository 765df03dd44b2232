//go:build e2e && linux

package gatewayfederation

import "lictor/internal/test/kit/proccluster"

// testElections kills the leaders of dc1 and dc2. Later it restarts their successors in the usual way, and the only server of dc3.
func testElections(f *federation) {
	killed := []*proccluster.Agent{f.leader(f.dc(1)), f.leader(f.dc(2))}
	for _, s := range killed {
		s.Kill()
	}
	f.eventually("requests reach the new leaders", func() error { return checkForwarding(f.datacenters...) })
	f.eventually("exactly the killed servers have failed", func() error { return checkMembers(f.datacenters...) })
	f.checkReplication()
	for _, s := range killed {
		f.must(s.Start())
	}
	f.awaitFederated()

	for _, d := range f.datacenters {
		leader := f.leader(d)
		f.must(leader.Stop())
		f.must(leader.Start())
	}
	f.awaitFederated()
	f.checkReplication()
	f.checkIntentions()
}

// powerOn starts all processes of datacenters that were killed.
func (f *federation) powerOn(datacenters ...*datacenter) {
	f.t.Helper()
	f.startAgents(datacenters...)
	f.startGateways(datacenters...)
	for _, d := range datacenters {
		f.must(d.sidecar.Start())
	}
}

func (f *federation) killAll() {
	for _, d := range f.datacenters {
		d.kill()
	}
}

// No server can reach the WAN, so each gateway must get its configuration from local data.
func testEverythingRestarts(f *federation) {
	f.killAll()
	f.powerOn(f.datacenters...)
	f.awaitFederated()
	f.checkReplication()
	f.awaitCalls(f.dc(1), f.dc(3))
}

func testSecondariesRestartWithoutThePrimary(f *federation) {
	root, err := f.dc(1).activeRoot()
	f.must(err)
	f.killAll()
	secondaries := f.datacenters[1:]
	f.powerOn(secondaries...)
	f.eventually("requests are forwarded between the secondaries", func() error { return checkForwarding(secondaries...) })
	f.eventually("exactly the secondaries' servers are alive", func() error { return checkMembers(secondaries...) })
	for _, d := range secondaries {
		f.eventually(d.name+" signs certificates", func() error { return d.signsUnder(root) })
	}
	f.awaitCalls(f.dc(3))

	f.powerOn(f.dc(1))
	f.awaitFederated()
	f.checkReplication()
	f.checkIntentions()
}
