//go:build e2e

package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

func TestGenerateFixturesOfHosts(t *testing.T) {
	if !*generate {
		t.Skip("run by make upgrade-fixtures")
	}
	for name, record := range map[string]func(*testing.T){
		"0.5.0/directory":  recordDirectory,
		"0.6.0/adopted":    recordAdoption,
		"0.6.0/enrolled":   recordEnrolledCluster,
		"0.7.0/federation": recordFederation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			record(t)
		})
	}
}

func newHostFixture(t *testing.T, version string, subnet int) *hostFixture {
	return &hostFixture{t: t, dir: t.TempDir(), subnet: subnet, binary: binaryOf(version)}
}

// configure writes the host's own settings, which the fixture keeps.
func (f *hostFixture) configure(a *agent, more object) {
	settings := object{
		"node_name": a.Name, "data_dir": hostDir + "/data", "bind_addr": a.Settings["bind_addr"], "client_addr": a.Settings["bind_addr"],
		"ports": object{"http": 8500, "https": 8501, "grpc": -1, "grpc_tls": -1}, "leave_on_terminate": false,
		"retry_interval": "300ms", "performance": object{"raft_multiplier": 2},
	}
	if strings.HasPrefix(a.Name, "server") {
		settings["raft_logstore"] = object{"wal": object{"segment_size_mb": 1}}
		settings["snapshot_agent"] = object{"local_storage": object{"path": hostDir}}
	}
	maps.Copy(settings, more)
	text, err := json.MarshalIndent(settings, "", "  ")
	proccluster.Must(f.t, err)
	archive{"site.json": text}.writeTo(f.t, a.Dir)
}

func (f *hostFixture) enroll(a *agent, command string, args ...string) {
	f.configure(a, object{"enrollment": object{"public_dir": hostDir + "/public"}})
	a.run(append([]string{"cluster", command, "-no-start", "-config-dir=" + hostDir}, args...)...)
	a.start(f.binary)
}

func (f *hostFixture) addRootToken(server *agent, managementFile string) {
	token, err := os.ReadFile(filepath.Join(f.dir, managementFile))
	proccluster.Must(f.t, err)
	server.ensureRootToken(strings.TrimSpace(string(token)))
	server.waitReady()
}

// save kills the agents, and writes their files together with the state that the release reads from those of the servers.
func (f *hostFixture) save(version, name string, servers []*agent, clients ...*agent) {
	for _, a := range append(clients, servers...) {
		a.Kill()
	}
	files := readTree(f.t, f.dir)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.HasSuffix(name, ".snap") }) // scheduled backups
	f.start(servers...)
	for _, s := range servers {
		files[s.Name+".snap"] = s.snapshot()
	}
	files["recorded"] = []byte(time.Now().UTC().Format(time.RFC3339))
	files.save(f.t, archivePath(version, name))
}

// keepRaftSnapshots takes a Raft snapshot. The function that it returns kills the server and discards later ones, such as that of
// a CA rotation, which would leave no log to replay.
func keepRaftSnapshots(server *agent) func() {
	server.snapshot()
	dir := filepath.Join(server.Dir, "data/raft/snapshots")
	kept := readTree(server.t, dir)
	return func() {
		server.Kill()
		proccluster.Must(server.t, os.RemoveAll(dir))
		kept.writeTo(server.t, dir)
	}
}

func recordEnrolledCluster(t *testing.T) {
	f := newHostFixture(t, "0.6.0", enrolledSubnet)
	server, client := f.host("server", 1), f.host("client", 2)
	f.enroll(server, "create", "-output-dir=..")
	f.addRootToken(server, "management.token")
	f.enroll(client, "join", "-token-file=../client.token", server.Addr("server"))
	client.waitReady()
	server.waitFor("/v1/operator/cluster", `"HTTPSPort"`)
	c := f.cluster(server, client)
	c.write(inSnapshot)
	server.waitFor(inSnapshot.expand("/v1/coordinate/node/@"), `"Height":0.25`)
	reset := keepRaftSnapshots(server)
	c.write(inLog)
	server.waitFor(inLog.expand("/v1/coordinate/node/@"), `"Height":0.25`)
	server.run("cluster", "rotate-ca", "trust")
	c.enrollmentTables()
	reset()
	f.save("0.6.0", "enrolled", []*agent{server}, client)
}

func recordFederation(t *testing.T) {
	f := newHostFixture(t, "0.7.0", federationSubnet)
	primary, secondary := f.host("server-dc1", 1), f.host("server-dc2", 2)
	f.enroll(primary, "create", "-output-dir=..")
	f.addRootToken(primary, "management.token")
	primary.waitFor("/v1/operator/cluster", `"HTTPSPort"`)
	token, err := primary.CLI("cluster", "datacenter", "token", "dc2").Run()
	proccluster.Must(t, err)
	archive{"datacenter.token": []byte(token)}.writeTo(t, f.dir)
	f.enroll(secondary, "create", "-output-dir=../dc2", "-token-file=../datacenter.token", primary.Addr("server"))
	secondary.waitReady()
	dc1, dc2 := f.cluster(primary), f.cluster(secondary)
	dc1.verifyFederation(inSnapshot, dc2)
	resetPrimary, resetSecondary := keepRaftSnapshots(primary), keepRaftSnapshots(secondary)
	dc1.verifyFederation(inLog, dc2)
	primary.waitFor(inLog.expand("/v1/coordinate/node/@"), `"Height":0.25`)
	primary.run("cluster", "rotate-ca", "trust")
	proccluster.Eventually(t, "the secondary trusts the next CA", proccluster.True(func() bool {
		return secondary.tables()["enrollment"][0]["Authority"].(object)["Next"].(object)["Cert"] != ""
	}))
	time.Sleep(3 * time.Second) // for the renewals that follow
	resetPrimary()
	resetSecondary()
	f.save("0.7.0", "federation", []*agent{primary, secondary})
}

func recordDirectory(t *testing.T) {
	f := newHostFixture(t, "0.5.0", directorySubnet)
	server, client := f.host("server-1", 1), f.host("client-1", 2)
	f.administer("init", "-production", "-servers=1", "-config-dir="+hostDir, "-data-dir="+hostDir+"/data",
		fmt.Sprint("-address=", server.Settings["bind_addr"]), fmt.Sprint("-client-address=", client.Settings["bind_addr"]))
	for _, a := range []*agent{server, client} {
		f.push(a)
		f.configure(a, nil)
		a.start(f.binary)
	}
	f.administer("init", "tokens")
	f.addRootToken(server, "lictor-cluster/management.token")
	client.waitReady()
	inSnapshot.write(server)
	server.snapshot() // also takes a Raft snapshot
	inLog.write(server)
	server.waitFor(inLog.expand("/v1/coordinate/node/@"), `"Height":0.25`)
	f.save("0.5.0", "directory", []*agent{server}, client)
}

func recordAdoption(t *testing.T) {
	dir, _ := extractConsulDirectory(t)
	a := newAdopter(t, dir)
	a.Set(object{"bind_addr": "127.0.65.5"}) // see fixture.generate
	a.adopt(binaryOf("0.6.0"))
	inSnapshot.write(a)
	a.snapshot() // also takes a Raft snapshot
	inLog.write(a)
	a.waitFor(inLog.expand("/v1/coordinate/node/@"), `"Height":0.25`)
	a.Kill()
	files := readTree(t, filepath.Join(dir, "lictor"))
	a.start(binaryOf("0.6.0"))
	a.waitReady()
	files["state.snap"] = a.snapshot()
	files.save(t, archivePath("0.6.0", "adopted"))
}
