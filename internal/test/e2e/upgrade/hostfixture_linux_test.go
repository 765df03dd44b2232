//go:build e2e

package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/movedclock"
	"lictor/internal/test/kit/proccluster"
)

// hostDir is how a host's files name its own directory, wherever the fixture is extracted.
const hostDir = "/proc/self/cwd"

// A hostFixture has a directory for each host, with its configuration and its data. Its certificates name addresses and expire,
// so the hosts have fixed addresses and default ports, and their clock shows the time of the recording.
type hostFixture struct {
	t      *testing.T
	files  archive
	dir    string
	subnet int
	binary string
	env    []string
}

// The third byte of the hosts' addresses. The tests run in parallel, so each fixture has its own.
const (
	enrolledSubnet = 66 + iota
	federationSubnet
	directorySubnet
)

func openHostFixture(t *testing.T, version, name string, subnet int) *hostFixture {
	files := loadArchive(t, version, name)
	recorded, err := time.Parse(time.RFC3339, string(files["recorded"]))
	proccluster.Must(t, err)
	clock := movedclock.New(t, filepath.Join(t.TempDir(), "clock"), time.Until(recorded)+time.Minute)
	return &hostFixture{t, files, files.extract(t), subnet, movedclock.Binary(), proccluster.Environ(clock.Env())}
}

// host returns the agent whose address ends in n. It runs in the directory of its name, and loads the files there.
func (f *hostFixture) host(name string, n int) *agent {
	address := fmt.Sprintf("127.0.%d.%d", f.subnet, n)
	a := newAgent(f.t, f.dir, name)
	a.Settings = object{"bind_addr": address}
	a.Ports = map[string]int{"server": 8300}
	a.URL = "http://" + address + ":8500"
	a.Path, a.Env = f.binary, f.env
	a.Dir = filepath.Join(f.dir, name)
	a.Flags = []string{"-config-dir=" + hostDir}
	return a
}

// start starts the agents, and waits until all are ready.
func (f *hostFixture) start(agents ...*agent) {
	f.t.Helper()
	for _, a := range agents {
		a.start(f.binary)
	}
	for _, a := range agents {
		a.waitReady()
	}
}

// verifyState checks that each server has the rows that the release read from its data directory.
func (f *hostFixture) verifyState(agents []string, servers ...*agent) {
	f.t.Helper()
	for _, s := range servers {
		want := decodeSnapshot(f.t, f.files[s.Name+".snap"]).stable(agents...).withoutRenewals().withoutFinalization()
		delete(want, "backup") // each new leader saves one
		proccluster.Must(f.t, compare(s.tables().stable(agents...), want))
	}
}

// cluster returns the enrolled datacenter of these agents. Hosts that join it get the fixture's clock.
func (f *hostFixture) cluster(agents ...*agent) *enrolledCluster {
	return &enrolledCluster{t: f.t, dir: f.dir, agents: agents, env: f.env}
}

// The fixture was recorded after the first step of a CA rotation.
func TestFixtureOfEnrolledClusterOpens(t *testing.T) {
	t.Parallel()
	f := openHostFixture(t, "0.6.0", "enrolled", enrolledSubnet)
	server, client := f.host("server", 1), f.host("client", 2)
	f.start(server, client)
	server.waitFor(upgradeStatus, finalized)
	f.verifyState([]string{"server", "client"}, server)
	for _, d := range []dataset{inSnapshot, inLog} {
		d.verify(client)
	}

	server.run("cluster", "rotate-gossip-key")
	server.run("cluster", "rotate-ca", "switch")
	server.run("cluster", "rotate-ca", "finish")
	c := f.cluster(server, client)
	c.join("late-client", "client", f.binary) // with the recorded join token
	c.write("added")
	client.restart(f.binary)
	c.datasets[0].verify(client)
}

// The fixture was recorded after the first step of a CA rotation.
func TestFixtureOfEnrolledFederationOpens(t *testing.T) {
	t.Parallel()
	f := openHostFixture(t, "0.7.0", "federation", federationSubnet)
	primary, secondary := f.host("server-dc1", 1), f.host("server-dc2", 2)
	f.start(primary, secondary)
	f.verifyState([]string{primary.Name, secondary.Name}, primary, secondary)

	primary.run("cluster", "rotate-gossip-key", "-wan")
	primary.run("cluster", "rotate-ca", "switch")
	primary.run("cluster", "rotate-ca", "finish")
	dc1 := f.cluster(primary)
	dc1.datasets = []dataset{inSnapshot, inLog}
	dc1.verifyFederation("added", f.cluster(secondary), dc1.addDatacenter("dc3", f.binary))
}

// The build maintains the directory that lictor init wrote, and then hands its CA to the servers.
func TestFixtureOfClusterDirectoryOpens(t *testing.T) {
	t.Parallel()
	f := openHostFixture(t, "0.5.0", "directory", directorySubnet)
	server, client := f.host("server-1", 1), f.host("client-1", 2)
	f.start(server, client)
	server.waitFor(upgradeStatus, finalized)
	f.verifyState([]string{server.Name, client.Name}, server)

	if printed := f.administer("init", "tokens"); !strings.Contains(printed, "All tokens exist") {
		t.Errorf("lictor init tokens printed:\n%s", printed)
	}
	f.administer("init", "renew")
	for _, a := range []*agent{server, client} {
		f.push(a)
	}
	f.administer("init", "status") // waits until the agents serve their new certificates

	f.administer("cluster", "adopt", "-yes", "-http-addr="+server.URL, "-token="+rootToken)
	for _, a := range []*agent{server, client} {
		archive{"public.hcl": []byte(`enrollment { public_dir = "` + hostDir + `/public" }`)}.writeTo(t, a.Dir)
		a.run("cluster", "join", "-adopt", "-config-dir="+hostDir)
		a.waitReady()
	}
	for _, step := range []string{"trust", "switch", "finish"} {
		server.run("cluster", "rotate-ca", step)
	}
	for _, d := range []dataset{inSnapshot, inLog} {
		d.verify(client)
	}
}

// administer runs a command beside the cluster directory, and returns its output.
func (f *hostFixture) administer(args ...string) string {
	f.t.Helper()
	printed, err := proccluster.Command{Path: f.binary, Args: args, Env: f.env, Dir: f.dir}.Run()
	proccluster.Must(f.t, err)
	return printed
}

// push copies an agent's files from the cluster directory to its host.
func (f *hostFixture) push(a *agent) {
	readTree(f.t, filepath.Join(f.dir, "lictor-cluster", a.Name)).writeTo(f.t, a.Dir)
}
