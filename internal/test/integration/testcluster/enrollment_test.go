package testcluster

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/tlsconfig"
)

// runEnrolled is Run for a cluster that s1 creates, and that the other agents join from their configuration.
func runEnrolled(t *testing.T, servers, clients int, extra string, scenario func(c *enrolledCluster)) {
	t.Helper()
	Run(t, 0, 0, extra, func(plain *Cluster) {
		c := &enrolledCluster{Cluster: plain}
		c.found(c.newEnrolled("s1", true), c.newAuthority(), nil)
		for i := 2; i <= servers; i++ {
			c.joining(fmt.Sprintf("s%d", i), true).Start()
		}
		for i := 1; i <= clients; i++ {
			c.joining(fmt.Sprintf("c%d", i), false).Start()
		}
		c.WaitStable()
		c.Eventually("all servers vote", func() bool { return len(c.Voters()) == servers })
		scenario(c)
		c.Net.HealAll()
		c.WaitStable()
		c.checkReplicas()
	})
}

// newEnrolled adds an agent with an enrollment block, without starting it.
func (c *enrolledCluster) newEnrolled(name string, server bool) *Node {
	n := c.newNode(name, server, c.enrollmentConfig(name))
	n.RetryJoin = []string{}
	return n
}

func (c *enrolledCluster) defaultToken() string {
	return fmt.Sprintf("acl { tokens { default = %q } }", c.Founding.ManagementToken)
}

// found starts n as the first server of a cluster, from a snapshot unless that is nil.
func (c *enrolledCluster) found(n *Node, authority *enrollment.Authority, snapshot []byte) {
	c.Helper()
	f, err := enrollment.NewFounding(authority, n.Name)
	c.check(err)
	c.Founding = f
	n.hcl = append(n.hcl, c.defaultToken())
	if snapshot == nil {
		c.check(c.host(n).Found(f))
	} else {
		c.check(c.host(n).Rebuild(f, bytes.NewReader(snapshot)))
	}
	n.Start()
	c.Eventually("the founding record is consumed", func() bool { return c.host(n).Founding() == nil })
}

// joining adds an agent that has a join token and the leader's address, without starting it.
func (c *enrolledCluster) joining(name string, server bool) *Node {
	c.Helper()
	n := c.newEnrolled(name, server)
	n.hcl = append(n.hcl, c.defaultToken(), c.joinConfig(n, c.Leader().Addr))
	return n
}

func (c *enrolledCluster) operate(method, path, body string) {
	c.Helper()
	if r := c.Leader().requestWithin(5*time.Minute, method, "/v1/operator/cluster"+path, body); !r.OK() {
		c.Fatalf("%s %s %s: %d %s", method, path, body, r.Status, r.Body)
	}
}

func (c *enrolledCluster) rotateCA(steps ...string) {
	c.Helper()
	for _, step := range steps {
		c.operate("PUT", "/rotate-ca", fmt.Sprintf(`{"Step": %q}`, step))
	}
}

func (c *enrolledCluster) gauge(n *Node, name string) float64 {
	c.Helper()
	for line := range strings.Lines(n.Get("/v1/agent/metrics?format=prometheus&token=" + c.host(n).RecoveryToken())) {
		var value float64
		if _, err := fmt.Sscanf(line, "consul_agent_enrollment_"+name+" %g", &value); err == nil {
			return value
		}
	}
	c.Fatalf("%s has no gauge %s", n.Name, name)
	return 0
}

// awaitWorking waits until each running agent has current credentials that the servers accept.
func (c *enrolledCluster) awaitWorking() {
	c.Helper()
	c.WaitStable()
	for _, n := range c.Running() {
		n.PutWithRetry("from/"+n.Name, "x")
		c.Eventually(n.Name+" has the leader's keys and roots, and valid tokens", func() bool {
			own, leader := c.host(n), c.host(c.Leader())
			return slices.Equal(own.GossipKeys(), leader.GossipKeys()) && slices.Equal(own.Roots(), leader.Roots()) &&
				c.gauge(n, "renewal_overdue") == 0 && c.gauge(n, "cert_expiry") > 0 &&
				n.Request("GET", "/v1/acl/token/self?token="+n.Tokens.Agent(), "").OK() &&
				n.Request("GET", "/v1/acl/token/self?token="+n.Tokens.DNS(), "").OK()
		})
		published, err := os.ReadFile(filepath.Join(n.Cfg.Enrollment.PublicDir, "ca.pem"))
		if err != nil || string(published) != strings.Join(c.host(n).Roots(), "") {
			c.Errorf("%s has not published its roots: %v", n.Name, err)
		}
	}
}

// Security rule 8: failed renewals leave the credentials alone, and the metric reports them before the certificate expires.
func TestEnrolledAgentsRenew(t *testing.T) {
	runEnrolled(t, 1, 1, "", func(c *enrolledCluster) {
		s1, c1 := c.Node("s1"), c.Node("c1")
		c.check(s1.Reload())
		if strings.Contains(s1.log.String(), "requires a restart") {
			c.Error("the founder's reload asks for a restart")
		}
		c.Sleep(certLifetime)
		c.awaitWorking()
		token := c1.Tokens.Agent()
		c.Cut(c1)
		c.Eventually("the renewal is overdue", func() bool { return c.gauge(c1, "renewal_overdue") > 0 })
		if left := c.gauge(c1, "cert_expiry"); left < certLifetime.Seconds()/2-2 || c1.Tokens.Agent() != token {
			c.Errorf("%gs are left at the first report, or the token has changed", left)
		}
		c.Sleep(certLifetime)
		c.Heal()
		c.awaitWorking()
	})
}

func TestEnrolledClusterReturnsAfterItsCertificatesExpired(t *testing.T) {
	runEnrolled(t, 3, 1, "", func(c *enrolledCluster) {
		c.rotateCA("trust", "switch", "finish")
		c.awaitWorking()
		for _, n := range c.Running() {
			n.Kill()
		}
		c.Sleep(2 * certLifetime)
		c.Node("c1").Start()
		c.Node("s2").Start()
		c.Sleep(certLifetime + time.Minute) // s2 signs again, without a quorum
		c.Node("s3").Start()
		c.awaitWorking()
	})
}

func TestEnrolledAgentsCatchUpWithRotations(t *testing.T) {
	runEnrolled(t, 3, 2, "", func(c *enrolledCluster) {
		s3, c1, c2 := c.Node("s3"), c.Node("c1"), c.Node("c2")
		before := c.host(c1)
		s3.Kill()
		c1.Quit()
		c.Cut(c2)
		c.Eventually("three agents are gone", func() bool { return c.Leader().seesAlive(c.Running()[:2]) })
		c.operate("PUT", "/rotate-gossip-key", "")
		c.rotateCA("trust", "switch")
		c.operate("PUT", "/rotate-ca", `{"Step": "finish", "Force": true}`) // s3 is still a voter
		c.Heal()
		s3.Start()
		c1.Start()
		c.joining("c3", false).Start() // its join token pins the former CA
		c.awaitWorking()
		if after := c.host(c1); slices.Contains(after.GossipKeys(), before.GossipKeys()[0]) || slices.Contains(after.Roots(), before.Roots()[0]) {
			c.Error("c1 still has the former gossip key or root")
		}
	})
}

// A crash right after a keyring operation must not bring back the former keys.
func TestEnrolledAgentsSaveKeysBeforeTheyAcknowledge(t *testing.T) {
	runEnrolled(t, 1, 2, "", func(c *enrolledCluster) {
		old, key := c.Founding.GossipKey, base64.StdEncoding.EncodeToString(make([]byte, 32))
		for _, step := range []struct {
			method, key string
			want        []string
		}{{"POST", key, []string{old, key}}, {"PUT", key, []string{key, old}}, {"DELETE", old, []string{key}}} {
			if r := c.Leader().Request(step.method, "/v1/operator/keyring", fmt.Sprintf(`{"Key": %q}`, step.key)); !r.OK() {
				c.Fatalf("%s: %d %s", step.method, r.Status, r.Body)
			}
			for _, n := range c.Running() {
				if got := c.host(n).GossipKeys(); !slices.Equal(got, step.want) {
					c.Errorf("after %s, %s has saved %v, want %v", step.method, n.Name, got, step.want)
				}
			}
		}
	})
}

// A client and a server that missed a rotation can gossip with each other, so the client does not look isolated.
func TestEnrolledClientRejoinsWithItsNewKey(t *testing.T) {
	runEnrolled(t, 3, 1, "", func(c *enrolledCluster) {
		s3, c1 := c.Node("s3"), c.Node("c1")
		s3.Kill()
		c1.Quit()
		c.WaitStable()
		c.operate("PUT", "/rotate-gossip-key", "")
		for _, n := range c.Running() {
			c.Net.Cut(n.Addr, s3.Addr)
			c.Net.Cut(n.Addr, c1.Addr)
		}
		s3.Start()
		c1.Start()
		joined := func(name string) bool {
			return strings.Contains(c1.Get("/v1/agent/members?token="+c.host(c1).RecoveryToken()), `"`+name+`"`)
		}
		c.Eventually("c1 joins s3", func() bool { return joined("s3") })
		c.Heal()
		c.Eventually("c1 has the new key", func() bool { return c.host(c1).GossipKeys()[0] != c.Founding.GossipKey })
		if c.Sleep(time.Second); !joined("s2") {
			c.Error("c1 has not joined the other servers")
		}
	})
}

func TestServerThatMissedTheCASwitchRestoresTheQuorum(t *testing.T) {
	runEnrolled(t, 3, 0, "autopilot { cleanup_dead_servers = false }", func(c *enrolledCluster) {
		c.Node("s3").Kill()
		c.WaitStable()
		c.operate("PUT", "/rotate-gossip-key", "")
		c.rotateCA("trust", "switch")
		c.awaitWorking()
		c.Node("s1").Kill()
		c.Node("s3").Start()
		c.awaitWorking()
	})
}

func TestEnrolledClientFollowsReplacedServers(t *testing.T) {
	runEnrolled(t, 1, 1, "", func(c *enrolledCluster) {
		c.joining("s2", true).Start()
		c.joining("s3", true).Start()
		c.Eventually("all servers vote", func() bool { return len(c.Voters()) == 3 })
		c.Node("s1").Quit()
		c.WaitStable()
		c.Node("c1").Quit()
		c.Node("c1").Start()
		c.awaitWorking()
	})
}

func TestFounderBootstrapsOnce(t *testing.T) {
	runEnrolled(t, 1, 0, "", func(c *enrolledCluster) {
		s1 := c.Node("s1")
		s1.Put("a", "1")
		s1.Shutdown()
		raft := filepath.Join(s1.Cfg.DataDir(), "raft")
		c.check(os.Rename(raft, raft+".saved"))
		s1.Start()
		if c.Sleep(30 * time.Second); s1.IsLeader() {
			c.Fatal("the erased founder has created a second cluster")
		}
		s1.Shutdown()
		c.check(os.RemoveAll(raft))
		c.check(os.Rename(raft+".saved", raft))
		if s1.Settings = "enrollment { enabled = false }"; s1.tryStart() == nil {
			c.Fatal("the server started without enrollment and ACLs")
		}
		s1.Settings, s1.Addr = "", "10.0.0.99"
		s1.Start()
		c.awaitWorking()
		if got, err := s1.Value("a", ""); got != "1" {
			c.Errorf("a = %q, %v", got, err)
		}
	})
}

// Security rule 6: a removed agent does not enroll again by itself, although its name is free and it has a join token.
func TestRemovedAgentNeedsAnOperator(t *testing.T) {
	runEnrolled(t, 1, 1, "", func(c *enrolledCluster) {
		c1 := c.Node("c1")
		token := c1.Tokens.Agent()
		c1.Quit()
		c.operate("DELETE", "/host/c1?free", "")
		c1.Start()
		c.Sleep(30 * time.Second)
		if c1.Tokens.Agent() != token || c.gauge(c1, "renewal_overdue") == 0 {
			c.Fatal("the removed agent has enrolled again, or does not report the refusal")
		}
		c.check(c.host(c1).Join(c.Context(), c.Founding.ClientToken))
		c.awaitWorking()
	})
}

func TestEnrolledClientsFindRebuiltCluster(t *testing.T) {
	runEnrolled(t, 1, 1, "", func(c *enrolledCluster) {
		s1, c1 := c.Node("s1"), c.Node("c1")
		s1.Put("a", "1")
		backup := s1.Get("/v1/snapshot")
		c2 := c.joining("c2", false)
		c2.Start()
		c.check(os.Remove(c2.Cfg.Enrollment.TokenFile))
		if r := s1.Request("PUT", "/v1/snapshot", backup); !r.OK() {
			c.Fatalf("restore: %s", r.Body)
		}
		c.awaitWorking()
		s1.Kill()
		c.check(os.RemoveAll(s1.Cfg.DataDir()))
		s1.Addr = "10.0.0.99"
		c.found(s1, &c.Founding.Authority, []byte(backup))
		for _, n := range []*Node{c1, c2} {
			n.Settings = c.defaultToken() + ` enrollment { server_addresses = ["10.0.0.99"] }`
		}
		c.check(c.host(c1).Join(c.Context(), ""))
		c.check(c1.Reload())
		c.check(c2.Reload())
		c.awaitWorking()
		if got, err := c2.Value("a", ""); got != "1" || strings.Contains(c2.log.String(), "will return") {
			c.Errorf("a = %q, %v, or c2 waits for the lost cluster", got, err)
		}
	})
}

// Security rule 1: secrets stay out of logs and the agent's self-description, and saved ones honor encryption_at_rest.
func TestEnrollmentSecretsAreProtected(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "keys")
	key := func(b byte) string { return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{b}, 32)) + "\n" }
	if err := os.WriteFile(keyFile, []byte(key(1)), 0o600); err != nil {
		t.Fatal(err)
	}
	runEnrolled(t, 1, 1, fmt.Sprintf("encryption_at_rest { key_file = %q }", keyFile), func(c *enrolledCluster) {
		c.awaitWorking()
		c.check(os.WriteFile(keyFile, []byte(key(2)+key(1)), 0o600))
		for _, n := range slices.Backward(c.Running()) {
			if r := n.Request("PUT", "/v1/agent/at-rest/rotate", ""); !r.OK() {
				c.Fatalf("rotate: %d %s", r.Status, r.Body)
			}
			visible := n.log.String() + n.Get("/v1/agent/self")
			n.Shutdown()
			c.check(filepath.WalkDir(n.Cfg.DataDir(), func(path string, _ fs.DirEntry, err error) error {
				content, _ := os.ReadFile(path) // fails for directories
				visible += string(content)
				return err
			}))
			for _, secret := range []string{"PRIVATE KEY", c.Founding.GossipKey, c.Founding.ClientToken, n.Tokens.Agent(), n.Tokens.DNS()} {
				if strings.Contains(visible, secret) {
					c.Errorf("%s reveals %s", n.Name, secret)
				}
			}
		}
		c.Node("s1").Start()
		c.check(os.WriteFile(keyFile, []byte(key(2)), 0o600))
		c.Node("c1").Start()
	})
}

// addWithFiles starts an agent that has its certificate in files, as from lictor init.
func (c *enrolledCluster) addWithFiles(name, role string, ca tlsconfig.Pair) *Node {
	leaf := tlsconfig.AgentLeaf(role, "dc1", "consul")
	leaf.Valid = enrollment.MaxLifetime
	pair, err := tlsconfig.Issue(ca, leaf)
	c.check(err)
	file := func(suffix string, content []byte) string {
		path := filepath.Join(c.dir, name+suffix)
		c.check(os.WriteFile(path, content, 0o600))
		return path
	}
	return c.Add(name, role == "server", c.defaultToken(), fmt.Sprintf(`bootstrap = %t encrypt = %q
		acl { enabled = true default_policy = "deny" enable_token_persistence = true tokens { initial_management = %q } }
		tls { defaults { ca_file = %q cert_file = %q key_file = %q verify_incoming = true } internal_rpc { verify_server_hostname = true } }`,
		name == "s1", base64.StdEncoding.EncodeToString(make([]byte, 32)), c.Founding.ManagementToken,
		file(".ca", ca.Cert), file(".cert", pair.Cert), file(".key", pair.Key)))
}

func TestAgentsAdoptEnrollment(t *testing.T) {
	Run(t, 0, 0, "", func(plain *Cluster) {
		c := &enrolledCluster{plain, &enrollment.Founding{ManagementToken: "3fa85f64-5717-4562-b3fc-2c963f66afa6"}}
		ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: 5 * enrollment.MaxLifetime, Names: []string{"consul", "localhost"}})
		c.check(err)
		s1, s2, c1 := c.addWithFiles("s1", "server", ca), c.addWithFiles("s2", "server", ca), c.addWithFiles("c1", "client", ca)
		c.WaitStable()
		body, err := json.Marshal(enrollment.AdoptRequest{CACert: string(ca.Cert), CAKey: string(ca.Key)})
		c.check(err)
		c.operate("PUT", "/adopt", string(body))
		for _, n := range []*Node{c1, s2, s1} {
			var token struct{ SecretID string }
			created := s1.Request("PUT", "/v1/acl/token", fmt.Sprintf(`{"NodeIdentities": [{"NodeName": %q, "Datacenter": "dc1"}]}`, n.Name))
			c.check(json.Unmarshal([]byte(created.Body), &token))
			c.check(n.Tokens.Set("agent", token.SecretID))
			n.hcl = []string{c.enrollmentConfig(n.Name), c.defaultToken(), fmt.Sprintf("enrollment { server_addresses = [%q] }", s1.Addr)}
			c.check(c.host(n).Adopt(c.Context(), n.Cfg, ""))
			n.Shutdown()
			n.Start()
			c.WaitStable()
			n.PutWithRetry("a", "1")
		}
		c.operate("PUT", "/rotate-gossip-key", "")
		c.rotateCA("trust", "switch", "finish")
		c.awaitWorking()
	})
}
