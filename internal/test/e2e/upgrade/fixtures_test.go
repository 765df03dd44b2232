//go:build e2e

package upgrade

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	inSnapshot dataset = "compacted"
	inLog      dataset = "tail"

	installedGossipKey = "dXBncmFkZS10ZXN0LWdvc3NpcC1rZXktMDAwMDAwMDI="
	atRestKey          = "dXBncmFkZS10ZXN0LWF0LXJlc3Qta2V5LTAwMDAwMDE="
	century            = "876000h"
)

type fixture struct {
	release       release
	name, backend string
	encrypted     bool
}

// fixtures returns a plain and an encrypted fixture of each release. The first two releases also cover BoltDB.
func fixtures() []fixture {
	all := []fixture{{proccluster.Releases()[0], "boltdb", "boltdb", false}}
	for _, r := range proccluster.Releases() {
		encrypted := fixture{r, "encrypted", "wal", true}
		if r.Version == "0.2.0" {
			encrypted.backend = "boltdb"
		}
		all = append(all, fixture{r, "wal", "wal", false}, encrypted)
	}
	return all
}

func (f fixture) String() string { return f.release.Version + "/" + f.name }

// load returns the fixture's files and the state that they hold.
func (f fixture) load(t *testing.T) (archive, tables) {
	t.Helper()
	files := loadArchive(t, f.release.Version, f.name)
	state := decodeSnapshot(t, files["state.snap"])
	proccluster.Must(t, state.complete(f.release))
	if f.release.AtLeast("0.4.0") { // also holds overwritten values
		state = state.withoutHolds(inSnapshot.expand("@/history/")).withoutHolds(inLog.expand("@/history/"))
	}
	return files, state.stable("server", "client").withoutHolds(inLog.expand("@/held/"))
}

// agents configures the fixture's agents. The client has no tokens except those persisted in its data directory.
func (f fixture) agents(t *testing.T, dir, bindAddr string) (server, client *agent) {
	common := object{"bind_addr": bindAddr}
	if f.encrypted {
		common["encryption_at_rest"] = object{"key_file": filepath.Join(archive{"key": []byte(atRestKey + "\n")}.extract(t), "key")}
	}
	server = newAgent(t, dir, "server", common, object{
		"server": true, "bootstrap": true,
		"raft_logstore":  object{"backend": f.backend, "wal": object{"segment_size_mb": 1}},
		"kv_replication": []object{{"datacenter": "dc2", "write_token": rootToken, "prefix": []object{{"source": "remote/"}}}},
	})
	if f.release.AtLeast("0.3.0") {
		server.Set(configOf030)
	}
	client = newAgent(t, dir, "client", common, object{
		"retry_join": []string{server.Addr("serf_lan")},
		"acl":        object{"enabled": true, "default_policy": "deny", "enable_token_persistence": true},
	})
	return server, client
}

func TestReleasedDataDirectoriesOpen(t *testing.T) {
	for _, f := range fixtures() {
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			files, want := f.load(t)
			server, client := f.agents(t, files.extract(t), "127.0.0.1")
			server.start(proccluster.Binary())
			if !f.release.AtLeast("0.7.0") { // the first leader finalizes such data
				want = want.withoutFinalization()
			}
			f.verifyServer(server, want)
			server.waitFor(upgradeStatus, finalized)

			// The client has to sync its service again, with the token that it persisted.
			server.must("PUT /v1/catalog/deregister", `{"Node": "client"}`)
			client.start(proccluster.Binary())
			verifyClient(client, strings.TrimSpace(string(files["client/node-id"])))

			const added dataset = "added"
			added.write(client)
			server.Kill()
			server.start(proccluster.Binary())
			for _, d := range []dataset{inSnapshot, inLog, added} {
				d.verify(server)
			}
		})
	}
}

func TestReleasedSnapshotRestores(t *testing.T) {
	for _, f := range fixtures() {
		if f.name != "wal" {
			continue
		}
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			files, want := f.load(t)
			server, _ := f.agents(t, t.TempDir(), "127.0.0.1")
			server.start(proccluster.Binary())
			server.waitReady()
			server.must("PUT /v1/snapshot", string(files["state.snap"]))
			// A restore keeps the target cluster's ID, backup status and finalization.
			delete(want, "cluster")
			delete(want, "backup")
			want.markRestored()
			f.verifyServer(server, want.withoutFinalization())
			server.waitFor(upgradeStatus, finalized)
		})
	}
}

// markRestored applies what a restore does to the cluster registrations that only the snapshot has: their checks become critical,
// and the health history records that.
func (all tables) markRestored() {
	for _, event := range all["health-history"] {
		if event["Node"] == "_cluster" {
			delete(event, "Current") // no longer the newest event of its check
		}
	}
	for _, row := range all["checks"] {
		if row["Node"] != "_cluster" {
			continue
		}
		if _, recorded := all["health-history"]; recorded {
			all["health-history"] = append(all["health-history"], object{"Node": "_cluster", "From": row["Status"], "To": "critical"})
		}
		row["Status"] = "critical"
		delete(row, "Output")
		delete(row, "ModifyIndex")
	}
}

func (f fixture) verifyServer(server *agent, want tables) {
	t := server.t
	t.Helper()
	server.waitReady()
	got := server.tables().stable("server", "client")
	dropExpiredRoots(server, got, want)
	proccluster.Must(t, compare(got, want))
	for _, d := range []dataset{inSnapshot, inLog} {
		d.verify(server)
		server.waitFor(d.expand("/v1/kv/@/?keys"), d.expand("@/a//b"))
		if f.release.AtLeast("0.2.0") {
			d.verifyFeatures(server)
		}
		if f.release.AtLeast("0.3.0") {
			d.verifyFeaturesOf030(server)
		}
		if f.release.AtLeast("0.4.0") {
			d.verifyFeaturesOf040(server)
		}
		if f.release.AtLeast("0.9.0") {
			d.verifyFeaturesOf090(server)
		}
		if f.release.AtLeast("0.13.0") {
			d.verifyFeaturesOf0130(server)
		}
	}
	server.waitFor("/v1/agent/connect/ca/leaf/app", "BEGIN CERTIFICATE")
}

// dropExpiredRoots takes out of want the retired CA roots that the leader has removed, which it does as a fixture ages.
func dropExpiredRoots(server *agent, got, want tables) {
	for _, root := range slices.Clone(want["connect-ca-roots"]) {
		same := func(row object) bool { return row["ID"] == root["ID"] }
		if root["Active"] == true || slices.ContainsFunc(got["connect-ca-roots"], same) {
			continue
		}
		proccluster.Must(server.t, server.WaitLog(fmt.Sprintf(`root=%s reason="its certificates have expired"`, root["ID"])))
		for _, table := range []string{"connect-ca-roots", "connect-ca-root-use"} {
			if rows, ok := want[table]; ok {
				want[table] = slices.DeleteFunc(rows, same)
			}
		}
	}
}

func verifyClient(client *agent, nodeID string) {
	client.t.Helper()
	for _, r := range [][2]string{
		{"/v1/catalog/node/client", `"ID":"` + nodeID + `"`},
		{"/v1/agent/service/tail-local", `"owner":"upgrade"`},
		{"/v1/health/service/tail-local", "persisted output"},
		{"/v1/health/node/client", "persisted maintenance"},
		{"/v1/operator/keyring?local-only=true", `"` + installedGossipKey + `":2`},
	} {
		client.waitFor(r[0], r[1])
	}
	_, err := client.try("", inSnapshot.expand("GET /v1/kv/@/text"), "") // needs the persisted default token
	proccluster.Must(client.t, err)
}
