//go:build e2e

package migration

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// subdirectory is where a server that adopted Consul's data directory writes. The manual tells operators to delete it by this name.
const subdirectory = "lictor"

// TestAdoptionAndBack follows docs/operations/migrating.md in both directions. Each product leaves the other a gossip key, tokens
// and a service that are in no configuration file.
func TestAdoptionAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.persistTokens = true
	servers, clients := startConsul(c)
	first := changeAgentState(c, "first", servers, nil)
	load := startLoad(c, clients)

	consulFiles := adopt(c, servers)
	t.Log("longest pauses:", load.awaitProgress())
	load.verify(clients[0])
	first.verify(c, servers)
	c.run(c.lictor, "migrate", "verify", "-http-addr="+servers[0].Addr("http"), "-snapshot=lictor-cutover/final.snap")

	second := changeAgentState(c, "second", servers, first)
	clients[0].must("POST", "/v1/connect/intentions", `{"SourceName": "api", "DestinationName": "web", "Action": "allow"}`)
	servers[2].stop()
	servers[2].start(c.lictor) // -await-restore is needed only for the cutover
	second.verify(c, servers)
	awaitHealthy(c, servers[0])
	load.awaitProgress()
	load.stop()
	consulFiles.checkUnchanged(c)

	rollBack(c, servers)
	load.verify(clients[0])
	second.verify(c, servers)
	awaitHealthy(c, servers[0])
	for _, a := range clients {
		a.await("PUT", "/v1/kv/after-rollback", a.Name, "true")
		a.await("GET", "/v1/connect/intentions/check?source=api&destination=web", "", `"Allowed":true`)
		proccluster.Eventually(c, a.Name+" resolves the service", resolver(a, len(clients)))
	}
	dc := &datacenter{name: "dc1", agent: clients[0]}
	checkTrustDomain(c, dc, dc)
	load.verify(clients[1])
}

// TestAdoptionCancelled cancels a cutover, but leaves the subdirectory on one server. A second cutover must not use that copy.
func TestAdoptionCancelled(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.persistTokens = true
	servers, clients := startConsul(c)
	first := changeAgentState(c, "first", servers, nil)
	load := startLoad(c, clients)

	consulFiles := dataDigests{}
	err := cutOverInPlace(c, servers, func(s *agent, _ []string) bool {
		consulFiles[s] = digestConsulFiles(s)
		checkStartRefused(s, "await")
		s.start(c.lictor, "-await-restore")
		c.check(s.WaitListening(s.Addr("http")))
		return len(consulFiles) < len(servers)
	})
	if err == nil || len(consulFiles) != len(servers) {
		t.Fatalf("the cutover started %d servers, and ended with %v", len(consulFiles), err)
	}
	load.stop()
	for _, s := range servers {
		s.stop()
	}
	consulFiles.checkUnchanged(c)
	c.check(os.RemoveAll(c.path("lictor-cutover")))
	for _, s := range servers[1:] {
		c.check(os.RemoveAll(filepath.Join(s.dataDir(), subdirectory)))
	}
	restartConsul(c, servers)
	load.verify(clients[0])
	first.verify(c, servers)

	second := changeAgentState(c, "second", servers, first)
	outdated := filepath.Join(servers[0].dataDir(), subdirectory)
	if out, err := servers[0].migrateCheck(); err == nil || !strings.Contains(out, outdated) {
		t.Errorf("migrate check does not block on %s: %v\n%s", outdated, err, out)
	}
	awaitHealthy(c, servers[0])
	c.check(cutOverInPlace(c, servers, func(s *agent, _ []string) bool {
		if s == servers[0] {
			checkStartRefused(s, outdated)
			checkStartRefused(s, outdated, "-await-restore")
			c.check(os.RemoveAll(outdated))
		}
		s.start(c.lictor, "-await-restore")
		return true
	}))
	load.verify(clients[0])
	second.verify(c, servers)
}

// TestAdoptionInFederationAndBack moves the secondary and back, and then the primary. The secondary keeps retry_join_wan in its
// configuration, and has the replication token only in its data directories.
func TestAdoptionInFederationAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.persistTokens = true
	primary, secondary, load := startFederation(c)
	first := changeAgentState(c, "first", secondary.servers, nil)
	local := createToken(secondary.agent, "global-management", true)

	consulFiles := adopt(c, secondary.servers)
	t.Log("longest pauses:", load.awaitProgress())
	load.verifyRemotes()
	first.verify(c, secondary.servers)
	checkReplication(c, "adopted", primary, secondary)

	second := changeAgentState(c, "second", secondary.servers, first)
	load.stop()
	consulFiles.checkUnchanged(c)
	rollBack(c, secondary.servers)
	load.verifyRemotes()
	second.verify(c, secondary.servers)
	checkReplication(c, "returned", primary, secondary)
	checkTrustDomain(c, primary, secondary)

	c.check(os.RemoveAll(c.path("lictor-cutover")))
	third := changeAgentState(c, "third", primary.servers, nil)
	adopt(c, primary.servers)
	checkReplication(c, "primary-adopted", primary, secondary)
	rollBack(c, primary.servers)
	load.verifyRemotes()
	third.verify(c, primary.servers)
	checkReplication(c, "primary-returned", primary, secondary)
	for _, name := range []string{"before", "adopted", "returned", "primary-adopted"} {
		checkReplicated(c, name, primary)
		checkReplicated(c, name, secondary)
	}
	c.ok(secondary.agent.KV().Put(&api.KVPair{Key: "local"}, &api.WriteOptions{Token: local.SecretID}))
	checkTrustDomain(c, primary, primary)
	checkTrustDomain(c, primary, secondary)
}

func (a *agent) dataDir() string { return a.Settings["data_dir"].(string) }

func (a *agent) migrateCheck() (string, error) {
	return a.c.command(a.c.lictor, "migrate", "check", "-http-addr="+a.Addr("http"), "-config-file="+a.configFile()).Run()
}

// adopt cuts the servers over with their configuration and data directories. It returns the files that Consul left.
func adopt(c *cluster, servers []*agent) dataDigests {
	var report string
	proccluster.Eventually(c, "the check finds no blockers", func() (err error) { // autopilot's report lags
		report, err = servers[0].migrateCheck()
		return err
	})
	if c.Log("\n" + report); !strings.Contains(report, "-await-restore") {
		c.Error("migrate check does not name -await-restore")
	}
	files := dataDigests{}
	c.check(cutOverInPlace(c, servers, func(s *agent, _ []string) bool {
		files[s] = digestConsulFiles(s)
		s.start(c.lictor, "-await-restore")
		return true
	}))
	return files
}

// rollBack follows "Servers" in docs/operations/migrating-back.md.
func rollBack(c *cluster, servers []*agent) {
	prepareRollback(c, servers)
	restartConsul(c, servers)
}

func prepareRollback(c *cluster, servers []*agent) {
	c.Log(c.run(c.lictor, "snapshot", "save", "-http-addr="+servers[0].Addr("http"), "-format=consul", "-consul-version=1.7.3", "back.snap"))
	for _, s := range servers {
		s.stop()
	}
	for _, s := range servers {
		c.Log(c.run(c.lictor, "migrate", "rollback", "-snapshot=back.snap", "-config-file="+s.configFile()))
	}
}

func restartConsul(c *cluster, servers []*agent) {
	for _, s := range servers {
		s.start(c.consul)
	}
	for _, s := range servers {
		s.awaitACLs()
	}
}

// checkStartRefused expects Lictor to exit with an error that contains text.
func checkStartRefused(s *agent, text string, flags ...string) {
	s.c.Helper()
	s.start(s.c.lictor, flags...)
	if code, err := s.Wait(proccluster.Timeout); err != nil || code == 0 || !strings.Contains(s.LatestLog(), text) {
		s.c.Fatalf("%s with the flags %v: exit code %d, %v; want an error with %q:\n%s", s.Name, flags, code, err, text, s.LatestLog())
	}
}

// dataDigests holds the result of digestConsulFiles for each server.
type dataDigests map[*agent]map[string]string

// digestConsulFiles returns the SHA-256 of each file in the data directory, except in Lictor's subdirectory.
func digestConsulFiles(s *agent) map[string]string {
	dir, digests := os.DirFS(s.dataDir()), map[string]string{}
	s.c.check(fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if name == subdirectory {
			return fs.SkipDir
		}
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(dir, name)
		digests[name] = fmt.Sprintf("%x", sha256.Sum256(content))
		return err
	}))
	return digests
}

func (d dataDigests) checkUnchanged(c *cluster) {
	c.Helper()
	for s, before := range d {
		if after := digestConsulFiles(s); !maps.Equal(before, after) {
			c.Errorf("%s wrote outside its subdirectory:\nbefore: %v\nafter:  %v", s.Name, before, after)
		}
	}
}

// agentState is the data that servers store outside Raft.
type agentState struct {
	service, gossipKey      string
	token, replicationToken *api.ACLToken
}

// changeAgentState rotates the gossip key, and sets new tokens and registers a service through each server's API. It deletes those
// of previous, if any, and removes all tokens from the configuration files, including initial_management.
func changeAgentState(c *cluster, service string, servers []*agent, previous *agentState) *agentState {
	state := &agentState{
		service: service, gossipKey: strings.TrimSpace(c.run(c.lictor, "keygen")),
		token: createToken(servers[0], "policy-02", false), replicationToken: createToken(servers[0], "global-management", false),
	}
	for _, s := range servers {
		for kind, token := range map[string]*api.ACLToken{"default": state.token, "agent": state.token, "replication": state.replicationToken} {
			s.await("GET", "/v1/acl/tokens?stale", "", token.AccessorID)
			s.must("PUT", "/v1/agent/token/"+kind, fmt.Sprintf(`{"Token": %q}`, token.SecretID))
		}
		s.must("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Port": 80}`, service))
		if previous != nil {
			s.must("PUT", "/v1/agent/service/deregister/"+previous.service, "")
		}
		delete(s.Settings["acl"].(object), "tokens")
		c.check(s.WriteConfig())
	}
	if previous != nil {
		c.ok(servers[0].ACL().TokenDelete(previous.token.AccessorID, nil))
		c.ok(servers[0].ACL().TokenDelete(previous.replicationToken.AccessorID, nil))
	}
	operator := servers[0].Operator()
	proccluster.Eventually(c, "the new key is installed", func() error { return operator.KeyringInstall(state.gossipKey, nil) })
	proccluster.Eventually(c, "the new key is the primary key", func() error { return operator.KeyringUse(state.gossipKey, nil) })
	proccluster.Eventually(c, "the old key is removed", func() error { return operator.KeyringRemove(c.gossipKey, nil) })
	c.gossipKey = state.gossipKey
	return state
}

func createToken(a *agent, policy string, local bool) *api.ACLToken {
	token, _, err := a.ACL().TokenCreate(&api.ACLToken{Local: local, Policies: []*api.ACLTokenPolicyLink{{Name: policy}}}, nil)
	a.c.check(err)
	return token
}

// verify checks the service, the default token and the keyrings. checkReplication covers the replication token.
func (state *agentState) verify(c *cluster, servers []*agent) {
	c.Helper()
	for _, s := range servers {
		s.awaitACLs()
		services, err := s.Agent().Services()
		if names := slices.Collect(maps.Keys(services)); err != nil || !slices.Equal(names, []string{state.service}) {
			c.Errorf("%s has the services %v, want %s: %v", s.Name, names, state.service, err)
		}
		proccluster.Eventually(c, "DNS has a valid default token on "+s.Name, func() error {
			reply, err := lookUpWeb(s)
			if err == nil && len(reply.Answer) == 0 {
				return fmt.Errorf("no records: %v", reply)
			}
			return err
		})
	}
	proccluster.Eventually(c, "every member has only the current gossip key", func() error {
		pools, err := servers[0].Operator().KeyringList(nil)
		for _, pool := range pools {
			if pool.NumNodes <= len(servers) || !maps.Equal(pool.Keys, map[string]int{state.gossipKey: pool.NumNodes}) {
				return fmt.Errorf("a pool has %+v", pool)
			}
		}
		return err
	})
}
