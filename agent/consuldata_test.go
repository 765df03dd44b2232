package agent

import (
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"lictor/agent/token"
)

func extractDataDir(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzof", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("extract %s: %v\n%s", archive, err, out)
	}
	return dir
}

// wantUnchanged fails the test if any name, mode, modification time or content in dir differs at its end.
func wantUnchanged(t *testing.T, dir string) { wantUnchangedExcept(t, dir, "") }

// wantUnchangedExcept is wantUnchanged for everything but one subdirectory.
func wantUnchangedExcept(t *testing.T, dir, subdir string) {
	list := func() map[string]string {
		all := map[string]string{}
		err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil || (subdir != "" && path == dir) {
				return err
			}
			if subdir != "" && path == filepath.Join(dir, subdir) {
				return filepath.SkipDir
			}
			var content []byte
			if !info.IsDir() {
				content, err = os.ReadFile(path)
			}
			all[path] = fmt.Sprint(info.Mode(), info.ModTime().UnixNano(), crc32.ChecksumIEEE(content))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	before := list()
	t.Cleanup(func() {
		if diff := cmp.Diff(before, list()); diff != "" {
			t.Errorf("directory changed:\n%s", diff)
		}
	})
}

func TestConsulServerDirIsRefused(t *testing.T) {
	for _, version := range []string{"1.21.4", "1.7.3"} { // WAL and BoltDB
		for _, staleLock := range []bool{false, true} {
			dir := extractDataDir(t, "testdata/consul-"+version+"-server.tar.gz")
			if staleLock {
				if err := os.WriteFile(filepath.Join(dir, "lock"), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			wantUnchanged(t, dir)
			for _, mode := range []string{"bootstrap = false", "server = false bootstrap = false await_restore = true"} {
				s, err := newTestAgent(t, serverHCL(t, dir), mode)
				if err != nil {
					t.Fatal(err)
				}
				if err := s.Start(); err == nil || !strings.Contains(err.Error(), dir+" belongs to a Consul server") {
					t.Errorf("%s with %s: %v", version, mode, err)
					s.Stop()
				}
			}
		}
	}
}

func TestConsulVolumeInPodNamesStatefulSetSteps(t *testing.T) {
	dir := extractDataDir(t, "testdata/consul-1.21.4-server.tar.gz")
	for host, want := range map[string]bool{"10.0.0.1": true, "": false} {
		t.Setenv("KUBERNETES_SERVICE_HOST", host)
		if _, err := LockDir(dir); err == nil || strings.Contains(err.Error(), "consul-k8s.md#migrate-a-running-statefulset") != want {
			t.Errorf("KUBERNETES_SERVICE_HOST=%s: %v", host, err)
		}
	}
}

func TestRunningConsulServerDirIsRefused(t *testing.T) {
	dir := extractDataDir(t, "testdata/consul-1.7.3-server.tar.gz")
	db, err := bbolt.Open(filepath.Join(dir, "raft", "raft.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	wantUnchanged(t, dir)
	synctest.Test(t, func(t *testing.T) {
		if _, err := LockDir(dir); err == nil || !strings.Contains(err.Error(), "locked by another process") {
			t.Errorf("LockDir: %v", err)
		}
	})
}

// TestLictorDirIsNotConsul also covers incomplete directories, for which package storage has its own errors.
func TestLictorDirIsNotConsul(t *testing.T) {
	for _, kind := range []string{"wal", "boltdb", "encrypted"} {
		root := extractDataDir(t, "../internal/test/e2e/upgrade/testdata/0.1.0/"+kind+".tar.gz")
		found, err := filepath.Glob(filepath.Join(root, "*", "raft"))
		if len(found) == 0 {
			t.Fatalf("%s has no server directory: %v", kind, err)
		}
		dir := filepath.Dir(found[0])
		for _, lost := range []string{"lock", metadataFile, "raft/raft.db", "raft/wal"} {
			if err := os.RemoveAll(filepath.Join(dir, lost)); err != nil {
				t.Fatal(err)
			}
			if err := refuseConsulServer(dir); err != nil {
				t.Errorf("%s without %s: %v", kind, lost, err)
			}
		}
	}
}

// TestConsulClientDir rejoins with only the keyring and Serf snapshot in the data directory.
func TestConsulClientDir(t *testing.T) {
	const recorded = "local/testdata/consul-1.21.4"
	server := start(t, t.TempDir(), `encrypt = "bWlncmF0aW9uLXNhbXBsZS1rZXktMDAwMDAwMDAwMDI="`)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(recorded)); err != nil {
		t.Fatal(err)
	}
	addresses := strings.NewReplacer("s1 127.0.0.1:15001", fmt.Sprint("n1 127.0.0.1:", server.Cfg.Network.Ports.SerfLAN),
		"127.0.0.1:15950", server.HTTPAddrs()[0].String())
	for _, name := range []string{"serf/local.snapshot", "checks/c8648fbd500f53bed2c27b86f683f5c8cd4c40df064b37c936a84eedf16f2e9c"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(addresses.Replace(read(t, dir, name))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	client := start(t, dir, `node_name = "c1" server = false bootstrap = false acl { enable_token_persistence = true }
		encrypt = "bWlncmF0aW9uLXNhbXBsZS1rZXktMDAwMDAwMDAwMDE="`)
	for _, want := range []string{read(t, recorded, "node-id"), `"web-1"`, `"web-2"`, `"web-1-sidecar-proxy"`} {
		client.eventually("the catalog has "+want, func() bool { return strings.Contains(server.get("/v1/catalog/node/c1"), want) })
	}
	client.eventually("the TCP check passes", func() bool {
		return strings.Contains(server.get("/v1/health/state/passing"), "Connect Sidecar Listening")
	})
	for name, prefix := range map[string]string{token.Default: "bbbbbbbb-", token.Agent: "aaaaaaaa-", token.DNS: "aaaaaaaa-"} {
		if got := client.Tokens.Get(name); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s token = %q", name, got)
		}
	}
	if err := client.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"node-id", "acl-tokens.json", "serf/local.keyring"} {
		if read(t, dir, name) != read(t, recorded, name) {
			t.Errorf("%s changed", name)
		}
	}
}
