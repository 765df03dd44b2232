package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"lictor/agent/config"
	"lictor/agent/datadir"
	"lictor/agent/token"
)

func TestServerAdoptsConsulDir(t *testing.T) {
	const (
		management = "11111111-2222-3333-4444-555555555555"
		consulHCL  = `node_name = "s1" encrypt = "bWlncmF0aW9uLXNhbXBsZS1rZXktMDAwMDAwMDAwMDE="
			acl { enabled = true default_policy = "deny" enable_token_persistence = true }`
	)
	dir := extractDataDir(t, "testdata/consul-1.16.4-server.tar.gz")
	taken := filepath.Join(dir, "raft", "snapshots", fmt.Sprint("2-100-", time.Now().UnixMilli()))
	if err := os.Rename(extractDataDir(t, "testdata/consul-1.16.4.snap"), taken); err != nil {
		t.Fatal(err)
	}
	base, nodeID := serverHCL(t, dir), read(t, dir, "node-id")
	run := func(t *testing.T, hcl string, use func(*testAgent)) {
		s, err := newTestAgent(t, base, consulHCL, hcl)
		if err == nil {
			err = s.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		if s.NodeID != nodeID {
			t.Errorf("node ID = %s, want %s", s.NodeID, nodeID)
		}
		use(s)
	}
	await := func(s *testAgent, path, want string) {
		s.eventually(path+" has "+want, func() bool {
			_, body := s.callAs(management, "GET", path, "")
			return strings.Contains(body, want)
		})
	}
	t.Run("beside Consul's files", func(t *testing.T) {
		wantUnchangedExcept(t, dir, datadir.Subdir)
		run(t, "await_restore = true", func(s *testAgent) { await(s, "/v1/agent/services", `"backup"`) })
		run(t, "", func(s *testAgent) {
			await(s, "/v1/agent/self", `"leader":"true"`)
			await(s, "/v1/agent/self", `"awaiting_restore":"true"`)
			archive, saved := read(t, "testdata", "consul-1.16.4.snap"), s.Tokens.Get(token.Agent)
			if status, _ := s.callAs(saved, "PUT", "/v1/snapshot?initial", archive); status == http.StatusOK || saved == "" {
				t.Fatalf("restore with the agent token %q: status %d", saved, status)
			}
			s.mustCallAs(management, "PUT", "/v1/snapshot?initial", archive)
			await(s, "/v1/operator/keyring", "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA=")
			s.mustCallAs(management, "PUT", "/v1/kv/after", "the restore")
			s.mustCallAs(management, "PUT", "/v1/agent/token/dns", `{"Token": "new"}`)
			s.mustCallAs(management, "PUT", "/v1/agent/service/deregister/backup", "")
			s.mustCallAs(management, "PUT", "/v1/agent/reload", "")
		})
	})
	for _, name := range []string{"raft", "serf", "services", "node-id", "acl-tokens.json", metadataFile} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	wantUnchangedExcept(t, dir, datadir.Subdir)
	run(t, "", func(s *testAgent) { await(s, "/v1/kv/after?raw", "the restore") })
}

// A secondary without token replication has the cutover's token in no file.
func TestAdoptedSecondaryVerifiesTokenInPrimary(t *testing.T) {
	const (
		management = "11111111-2222-3333-4444-555555555555"
		federation = `primary_datacenter = "dc1" acl { enabled = true }`
	)
	primary := start(t, t.TempDir(), federation, fmt.Sprintf("acl { tokens { initial_management = %q } }", management))
	s, err := newTestAgent(t, serverHCL(t, extractDataDir(t, "testdata/consul-1.7.3-server.tar.gz")), federation,
		fmt.Sprintf(`datacenter = "dc2" await_restore = true retry_join_wan = ["127.0.0.1:%d"]`, primary.Cfg.Network.Ports.SerfWAN))
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	s.eventually("the leader accepts the token", func() bool {
		_, body := s.callAs(management, "GET", "/v1/agent/self", "")
		return strings.Contains(body, `"leader":"true"`)
	})
	s.mustCallAs(management, "PUT", "/v1/snapshot?initial", read(t, "../internal/snapshot/consulexport/testdata", "consul-1.7-secondary.snap"))
}

func TestAdoptionIsRefused(t *testing.T) {
	dir := extractDataDir(t, "testdata/consul-1.7.3-server.tar.gz")
	refused := func(hcl, want string) {
		loaded, err := config.Load(config.Options{Fragments: []string{`bind_addr = "127.0.0.1"`, hcl}, DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			wantUnchanged(t, dir)
			if err := (&dataDirectory{&env{Cfg: loaded.Config}}).openData(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
	consul, err := bbolt.Open(filepath.Join(dir, "raft", "raft.db"), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer consul.Close()
	refused("server = true await_restore = true", "stop Consul")
	if err := datadir.Adopt(dir, LockDir); err != nil {
		t.Fatal(err)
	}
	refused("server = false", "set server = true")
	if err := consul.Update(func(*bbolt.Tx) error { return nil }); err != nil {
		t.Fatal(err)
	}
	refused("server = true", "Consul has run since")
	refused("server = true await_restore = true", "Consul has run since")
}

// A secondary that reached an empty primary could delete its replicated data.
func TestAdoptedPrimaryJoinsWANAfterRestore(t *testing.T) {
	other := start(t, t.TempDir(), `datacenter = "dc2"`)
	s, err := newTestAgent(t, serverHCL(t, extractDataDir(t, "testdata/consul-1.7.3-server.tar.gz")),
		fmt.Sprintf(`await_restore = true retry_join_wan = ["127.0.0.1:%d"]`, other.Cfg.Network.Ports.SerfWAN))
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	joined := func() bool {
		members, _ := s.pools.wan.Live()
		return members > 1
	}
	s.eventually("the server is the leader", func() bool {
		_, body := s.callAs("", "GET", "/v1/agent/self", "")
		return strings.Contains(body, `"leader":"true"`)
	})
	time.Sleep(200 * time.Millisecond) // time for a premature join
	if joined() {
		t.Fatal("joined the WAN before the restore")
	}
	s.mustCallAs("", "PUT", "/v1/snapshot?initial", read(t, "testdata", "consul-1.16.4.snap"))
	s.eventually("the server has joined the WAN", joined)
}
