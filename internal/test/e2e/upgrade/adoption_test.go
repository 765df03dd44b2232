//go:build e2e

package upgrade

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	consulRecording  = "../../../../agent/testdata/consul-1.16.4"
	consulManagement = "11111111-2222-3333-4444-555555555555"
	consulGossipKey  = "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="
)

// The fixture holds the subdirectory that the release added to Consul's recorded data directory.
func TestFixtureOfAdoptedDirectoryOpens(t *testing.T) {
	t.Parallel()
	files := loadArchive(t, "0.6.0", "adopted")
	want := decodeSnapshot(t, files["state.snap"]).stable("s1").withoutMeshCA().withoutFinalization()
	delete(files, "state.snap")
	dir, original := extractConsulDirectory(t)
	files.writeTo(t, filepath.Join(dir, "lictor"))

	a := newAdopter(t, dir)
	a.start(proccluster.Binary())
	a.waitReady()
	proccluster.Must(t, compare(a.tables().stable("s1"), want))
	a.verifyAdoption(original, inSnapshot, inLog)
	a.verifyConsulFiles(dir, original)
}

// The previous release adopts a Consul server's data directory, is upgraded and is rolled back.
func TestReleaseAdoptsConsulDirectory(t *testing.T) {
	t.Parallel()
	dir, original := extractConsulDirectory(t)
	a := newAdopter(t, dir)
	a.adopt(previousBinary)
	inSnapshot.write(a)
	a.snapshot() // also takes a Raft snapshot
	a.restart(proccluster.Binary())
	a.verifyAdoption(original, inSnapshot)
	inLog.write(a)
	a.restart(previousBinary)
	a.verifyAdoption(original, inSnapshot, inLog)
	a.verifyConsulFiles(dir, original)
}

// extractConsulDirectory returns a Consul server's data directory and its files.
func extractConsulDirectory(t *testing.T) (string, archive) {
	dir := t.TempDir()
	proccluster.Run(t, "tar", "-xzof", consulRecording+"-server.tar.gz", "-C", dir)
	return dir, readTree(t, dir)
}

func newAdopter(t *testing.T, dir string) *agent {
	return newAgent(t, dir, "s1", object{"data_dir": dir, "server": true, "bootstrap": true, "await_restore": true,
		"raft_logstore": object{"wal": object{"segment_size_mb": 1}}})
}

// adopt starts the server and restores Consul's snapshot, which lacks the test's token.
func (a *agent) adopt(binary string) {
	a.start(binary)
	a.waitFor("/v1/agent/self", `"leader":"true"`)
	snapshot, err := os.ReadFile(consulRecording + ".snap")
	proccluster.Must(a.t, err)
	a.must("PUT /v1/snapshot?initial", string(snapshot))
	a.ensureRootToken(consulManagement)
	a.waitReady()
}

// verifyAdoption checks that the server has the datasets, and the identity and local state from Consul's files.
func (a *agent) verifyAdoption(original archive, datasets ...dataset) {
	a.t.Helper()
	for _, d := range datasets {
		d.verify(a)
	}
	a.waitFor("/v1/acl/tokens", consulManagement)
	a.waitFor("/v1/catalog/node/s1", `"ID":"`+string(original["node-id"])+`"`)
	a.waitFor("/v1/agent/service/backup", `"Port":9101`)
	a.waitFor("/v1/operator/keyring", consulGossipKey)
	a.waitFor(upgradeStatus, finalized)
}

// verifyConsulFiles stops the server, and checks that Consul's files are unchanged. The build must then detect a start of Consul
// from the record that the release wrote.
func (a *agent) verifyConsulFiles(dir string, original archive) {
	t := a.t
	t.Helper()
	a.stop()
	files := readTree(t, dir)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.HasPrefix(name, "lictor/") })
	if !maps.EqualFunc(files, original, bytes.Equal) {
		t.Error("files outside the subdirectory lictor have changed")
	}

	proccluster.Must(t, os.WriteFile(filepath.Join(dir, "raft/raft.db"), append(original["raft/raft.db"], 0), 0o600))
	a.start(proccluster.Binary())
	if code, err := a.Wait(proccluster.Timeout); err != nil || code != 1 {
		t.Fatalf("start after Consul's Raft log changed: exit code %d, %v", code, err)
	}
	proccluster.Must(t, a.WaitLog("Consul has run since"))
}
