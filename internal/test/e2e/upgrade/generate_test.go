//go:build e2e

package upgrade

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/test/kit/proccluster"
)

var generate = flag.Bool("generate", false, "record the fixtures of the last release")

func TestGenerateFixtures(t *testing.T) {
	if !*generate {
		t.Skip("run by make upgrade-fixtures")
	}
	for _, f := range fixtures() {
		if f.release != proccluster.Previous() {
			continue
		}
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			f.generate(t)
		})
	}
}

func (f fixture) generate(t *testing.T) {
	dir := t.TempDir()
	// Agents rejoin the addresses in their data directories, so use one that no other test listens on.
	server, client := f.agents(t, dir, "127.0.65.5")
	peer := startPeer(t)
	f.writeRaftSnapshot(server, peer)
	server.start(previousBinary)
	server.waitReady()
	f.writeServerData(server, peer, inLog)
	// A new leader records the retired CA root with the current time. Let that happen before the files are saved.
	server.Kill()
	server.start(previousBinary)
	server.waitReady()
	f.writeClientData(server, client)
	if snapshot, last := server.raftIndexes(); last-snapshot < len(datasetWrites) {
		t.Fatalf("the log tail is missing: snapshot at %d, log ends at %d", snapshot, last)
	}
	client.Kill()
	server.Kill()
	files := readTree(t, dir)

	server.start(previousBinary)
	inLog.verify(server)
	files["state.snap"] = server.snapshot()
	proccluster.Must(t, decodeSnapshot(t, files["state.snap"]).complete(f.release))
	files.save(t, archivePath(f.release.Version, f.name))
}

// save writes a fixture. It never replaces one.
func (a archive) save(t *testing.T, path string) {
	if _, err := os.Stat(path); err == nil {
		t.Fatalf("%s exists already", path)
	}
	for name, data := range a {
		if bytes.Contains(data, []byte(os.TempDir()+"/")) {
			t.Fatalf("%s contains a temporary path", name)
		}
	}
	proccluster.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	proccluster.Must(t, os.WriteFile(path, a.pack(t), 0o644))
}

// writeRaftSnapshot runs the server until every table has rows in a Raft snapshot.
func (f fixture) writeRaftSnapshot(server, peer *agent) {
	normal := maps.Clone(server.Settings)
	defer func() { server.Settings = normal }()
	server.Set(object{
		"raft_snapshot_threshold": 1, "raft_snapshot_interval": "200ms", "raft_trailing_logs": 1,
		// The backup table records this path, so it must not name a directory of the generating machine.
		"snapshot_agent": object{"local_storage": object{"path": "/proc/self/cwd"}, "snapshot": object{"service": ""}},
	})
	server.start(previousBinary)
	server.waitReady()
	server.waitFor("/v1/connect/ca/roots", "BEGIN CERTIFICATE")
	addReapedTombstone(server)
	f.writeServerData(server, peer, inSnapshot)
	extendHolds(server)
	defer f.startSource(server).stop()
	proccluster.Eventually(server.t, "every table has rows", func() error { return server.tables().complete(f.release) })
	_, last := server.raftIndexes()
	proccluster.Eventually(server.t, "a Raft snapshot is taken", func() error {
		if snapshot, _ := server.raftIndexes(); snapshot < last {
			return fmt.Errorf("snapshot at %d, want %d", snapshot, last)
		}
		return nil
	})
	server.stop()
}

// startSource starts the datacenter from which server replicates keys, so that server records its origin.
func (f fixture) startSource(server *agent) *agent {
	source := newAgent(server.t, server.t.TempDir(), "source", object{
		"server": true, "bootstrap": true, "datacenter": "dc2", "bind_addr": server.Settings["bind_addr"],
		"retry_join_wan": []string{server.Addr("serf_wan")}, "acl": object{"enabled": false},
	})
	source.start(previousBinary)
	source.waitReady()
	return source
}

func (a *agent) raftIndexes() (snapshot, last int) {
	var self struct {
		Stats struct {
			Raft struct {
				Snapshot int `json:"last_snapshot_index,string"`
				Last     int `json:"last_log_index,string"`
			}
		}
	}
	a.get("/v1/agent/self", &self)
	return self.Stats.Raft.Snapshot, self.Stats.Raft.Last
}

// addReapedTombstone fills the forgotten-tombstones table by restoring an edited snapshot. The release writes that row only
// after 15 minutes.
func addReapedTombstone(server *agent) {
	editState(server, func(state []byte) []byte {
		end := msgp.AppendString(nil, "")
		state = msgp.AppendString(bytes.TrimSuffix(state, end), "forgotten-tombstones")
		state, err := msgp.AppendMapStrIntf(state, object{"Index": uint64(3)})
		proccluster.Must(server.t, err)
		return append(state, end...)
	})
}

// editState saves a snapshot, edits its state file and restores it.
func editState(server *agent, edit func(state []byte) []byte) {
	t := server.t
	files := unpack(t, server.snapshot())
	files["state.bin"] = edit(files["state.bin"])
	var meta object
	proccluster.Must(t, json.Unmarshal(files["meta.json"], &meta))
	meta["Size"] = len(files["state.bin"])
	encoded, err := json.Marshal(meta)
	proccluster.Must(t, err)
	files["meta.json"] = encoded
	files["SHA256SUMS"] = fmt.Appendf(nil, "%x  meta.json\n%x  state.bin\n", sha256.Sum256(files["meta.json"]), sha256.Sum256(files["state.bin"]))
	server.must("PUT /v1/snapshot", string(files.pack(t, "meta.json", "state.bin", "SHA256SUMS")))
	server.waitReady()
}

// writeServerData writes a dataset, cluster-wide settings, and input that the release accepts but later versions may refuse.
// It also uses the server features of the release.
func (f fixture) writeServerData(server, peer *agent, d dataset) {
	d.write(server)
	d.writeFeatures(server, peer)
	d.writeFeaturesOf030(server)
	d.writeFeaturesOf040(server)
	d.writeFeaturesOf0130(server) // its config entry takes the free virtual IP, and the next step leaves another
	d.writeFeaturesOf090(server, peer)
	rotateCA(server)
	for _, w := range [][2]string{
		{"PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "@/a//b", "Value": "eA=="}}]`},
		{"PUT /v1/acl/policy", `{"Name": "@-mixed-case", "Rules": "Key_Prefix \"private/\" { policy = \"deny\" }"}`},
		{"PUT /v1/operator/autopilot/configuration", fmt.Sprintf(`{"MaxTrailingLogs": %d, "LastContactThreshold": "1s", "ServerStabilizationTime": "3s"}`, 300+len(d))},
		{"GET /v1/agent/connect/ca/leaf/@-web", ""},
	} {
		server.must(d.expand(w[0]), d.expand(w[1]))
	}
	server.waitFor(d.expand("/v1/coordinate/node/@"), `"Height":0.25`)
}

// rotateCA installs a root that is valid for a century. The root that the release creates expires after ten years.
func rotateCA(server *agent) {
	t := server.t
	var roots struct{ TrustDomain string }
	server.get("/v1/connect/ca/roots", &roots)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	proccluster.Must(t, err)
	keyDER, err := x509.MarshalECPrivateKey(key)
	proccluster.Must(t, err)
	root := &x509.Certificate{
		Subject: pkix.Name{CommonName: "upgrade test"}, URIs: []*url.URL{{Scheme: "spiffe", Host: roots.TrustDomain}},
		NotBefore: time.Now().AddDate(-10, 0, 0), NotAfter: time.Now().AddDate(100, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	certDER, err := x509.CreateCertificate(rand.Reader, root, root, key.Public(), key)
	proccluster.Must(t, err)
	server.must("PUT /v1/connect/ca/configuration", fmt.Sprintf(`{"Provider": "consul", "Config": {"LeafCertTTL": "48h", "PrivateKey": %q, "RootCert": %q}}`,
		pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})))
}

func (f fixture) writeClientData(server, client *agent) {
	client.start(previousBinary)
	client.waitReady()
	client.must("PUT /v1/agent/token/agent", `{"Token": "`+rootToken+`"}`)
	client.must("PUT /v1/agent/token/default", inSnapshot.expand(`{"Token": "$TOKEN"}`))
	_, err := client.try(inLog.token(), "PUT /v1/agent/service/register",
		`{"Name": "tail-local", "Port": 80, "Meta": {"owner": "upgrade"}, "Check": {"CheckID": "ttl", "TTL": "`+century+`"}}`)
	proccluster.Must(client.t, err)
	client.must("PUT /v1/agent/check/update/ttl", `{"Status": "warning", "Output": "persisted output"}`)
	client.must("PUT /v1/agent/maintenance?enable=true&reason=persisted+maintenance", "")
	server.must("POST /v1/operator/keyring", `{"Key": "`+installedGossipKey+`"}`)
	verifyClient(client, client.nodeID())
}
