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

func TestReleaseAdoptsConsulDirectory(t *testing.T) {
	forEachRelease(t, "0.6.0", adoptUpgradeAndRollBack)
}

// The release from adopts a Consul server's data directory, is upgraded and is rolled back. The data keeps its format.
func adoptUpgradeAndRollBack(t *testing.T, from release) {
	adopter, other := from.Binary(), proccluster.Binary()
	oldest := "0.4.0"
	if from.AtLeast("0.7.0") {
		oldest = "0.7.0"
	}
	dir := t.TempDir()
	proccluster.Run(t, "tar", "-xzof", consulRecording+"-server.tar.gz", "-C", dir)
	original := readTree(t, dir)
	a := adoptConsulDirectory(t, dir, adopter)
	datasets := []dataset{inSnapshot, inLog}
	for i, binary := range []string{other, adopter} {
		datasets[i].write(a)
		if datasets[i] == inSnapshot {
			a.snapshot()
		}
		a.restart(binary)
		for _, d := range datasets[:i+1] {
			d.verify(a)
		}
		a.waitFor("/v1/acl/tokens", consulManagement)
		a.waitFor("/v1/catalog/node/s1", `"ID":"`+string(original["node-id"])+`"`)
		a.waitFor("/v1/agent/service/backup", `"Port":9101`)
		a.waitFor("/v1/operator/keyring", consulGossipKey)
		a.waitFor(upgradeStatus, `"OldestRelease":"`+oldest+`"`)
	}
	a.stop()
	files := readTree(t, dir)
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.HasPrefix(name, "lictor/") })
	if !maps.EqualFunc(files, original, bytes.Equal) {
		t.Error("files outside the subdirectory lictor have changed")
	}

	// The other binary must also detect a start of Consul from the adopter's record.
	proccluster.Must(t, os.WriteFile(filepath.Join(dir, "raft/raft.db"), append(original["raft/raft.db"], 0), 0o600))
	a.start(other)
	if code, err := a.Wait(proccluster.Timeout); err != nil || code != 1 {
		t.Fatalf("start after Consul's Raft log changed: exit code %d, %v", code, err)
	}
	proccluster.Must(t, a.WaitLog("Consul has run since"))
}

// adoptConsulDirectory starts a server on dir and restores Consul's snapshot, which lacks the test's token.
func adoptConsulDirectory(t *testing.T, dir, binary string) *agent {
	a := newAgent(t, dir, "s1", object{"data_dir": dir, "server": true, "bootstrap": true, "await_restore": true})
	a.start(binary)
	a.waitFor("/v1/agent/self", `"leader":"true"`)
	snapshot, err := os.ReadFile(consulRecording + ".snap")
	proccluster.Must(t, err)
	a.must("PUT /v1/snapshot?initial", string(snapshot))
	a.ensureRootToken(consulManagement)
	a.waitReady()
	return a
}
