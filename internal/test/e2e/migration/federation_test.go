//go:build e2e

package migration

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/test/kit/proccluster"
)

// A datacenter has servers of either product, and one agent through which the test uses it.
type datacenter struct {
	name      string
	servers   []*agent
	agent     *agent
	hasTokens bool // it is the primary, or replicates global tokens
}

func TestFederationSecondaryFirst(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	primary, secondary, load := startFederation(c)
	moveDatacenter(c, secondary, primary, load)
	checkFederation(c, "consul-primary", primary, secondary, addDatacenter(c, c.lictor, primary))
	checkOutdatedKeyIsRefused(c, primary)
	moveDatacenter(c, primary, secondary, load)
	checkReplication(c, "moved", primary, secondary)
	checkReplicated(c, "consul-primary", secondary)
}

func TestFederationPrimaryFirst(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	primary, secondary, load := startFederation(c)
	moveDatacenter(c, primary, secondary, load)
	checkFederation(c, "lictor-primary", primary, secondary, addDatacenter(c, c.consul, primary))
	moveDatacenter(c, secondary, primary, load)
	checkReplication(c, "moved", primary, secondary)
	checkReplicated(c, "lictor-primary", secondary)
}

// newFederatedServers configures servers with WAN gossip. They do not join the WAN by themselves.
func (c *cluster) newFederatedServers(dc *datacenter, names ...string) []*agent {
	servers := c.newServers(names...)
	for _, s := range servers {
		c.check(s.ReservePorts("serf_wan"))
		s.Settings["datacenter"], s.Settings["cert_file"], s.Settings["key_file"] = dc.name, dc.name+"-server-consul-0.pem", dc.name+"-server-consul-0-key.pem"
		s.Settings["performance"] = object{"raft_multiplier": 2}
		s.Settings["gossip_wan"] = object{"gossip_interval": "100ms", "probe_interval": "1s", "probe_timeout": "500ms", "suspicion_mult": 4}
		acls := s.Settings["acl"].(object)
		acls["enable_token_replication"], acls["tokens"].(object)["replication"] = dc.hasTokens && dc.name != "dc1", managementToken
	}
	return servers
}

// startDatacenter starts servers that federate with the primary, which is nil for the primary itself.
func startDatacenter(c *cluster, program string, dc, primary *datacenter, names ...string) {
	if primary != nil {
		c.run(c.consul, "tls", "cert", "create", "-server", "-dc="+dc.name)
	}
	dc.servers = c.newFederatedServers(dc, names...)
	for _, s := range dc.servers {
		if primary != nil {
			s.Settings["retry_join_wan"], s.Settings["retry_interval_wan"] = addrs(primary.servers, "serf_wan"), "1s"
		}
		s.start(program)
	}
	for _, s := range dc.servers {
		s.awaitACLs()
	}
	dc.agent = dc.servers[0]
}

// addDatacenter starts a new datacenter without token replication.
func addDatacenter(c *cluster, program string, primary *datacenter) *datacenter {
	dc := &datacenter{name: "dc3"}
	startDatacenter(c, program, dc, primary, "third")
	return dc
}

// startFederation starts two Consul datacenters with a client each. Each client writes to the other datacenter and reads from it.
func startFederation(c *cluster) (primary, secondary *datacenter, l *load) {
	primary, secondary = &datacenter{name: "dc1", hasTokens: true}, &datacenter{name: "dc2", hasTokens: true}
	startDatacenter(c, c.consul, primary, nil, "dc1-old1", "dc1-old2")
	createTokens(c, primary.agent)
	startDatacenter(c, c.consul, secondary, primary, "dc2-old1", "dc2-old2")
	for _, dc := range []*datacenter{primary, secondary} {
		dc.agent = c.newAgent(dc.name+"-client", "client")
		dc.agent.Settings["datacenter"] = dc.name
		dc.agent.useServers(dc.servers)
		dc.agent.start(c.consul)
	}
	for _, dc := range []*datacenter{primary, secondary} {
		dc.agent.awaitACLs()
		dc.agent.await("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`, "")
		proccluster.Eventually(c, "the service resolves in "+dc.name, resolver(dc.agent, 1))
	}
	checkReplication(c, "before", primary, secondary)
	l = startLoad(c, nil)
	for from, to := range map[*datacenter]*datacenter{primary: secondary, secondary: primary} {
		remote := *from.agent
		var err error
		remote.app, err = api.NewClient(&api.Config{Address: "http://" + remote.Addr("http"), Token: appToken, Datacenter: to.name})
		c.check(err)
		l.repeat("write to "+to.name, 50*time.Millisecond, l.writer(&remote))
		l.repeat("watch "+to.name, 50*time.Millisecond, l.watcher(&remote, 1))
		l.repeat("DNS of "+to.name, 100*time.Millisecond, remoteResolver(from.agent, "web.service."+to.name))
		l.remotes = append(l.remotes, &remote)
	}
	l.awaitProgress()
	return primary, secondary, l
}

func remoteResolver(a *agent, name string) func() error {
	return func() error {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".consul.", dns.TypeSRV), a.dnsAddr)
		switch {
		case err != nil:
			return err
		case reply.Rcode == dns.RcodeServerFailure:
			return errors.New("SERVFAIL")
		case len(reply.Answer) != 1:
			return fmt.Errorf("%w: %v", errWrong, reply)
		}
		return nil
	}
}

// moveDatacenter cuts one datacenter over to a new Lictor server.
func moveDatacenter(c *cluster, dc, other *datacenter, l *load) {
	old := dc.servers
	dc.servers = c.newFederatedServers(dc, dc.name+"-new")
	dc.servers[0].start(c.lictor, "-await-restore")
	proccluster.Eventually(c, "the check finds no blockers", func() error { // autopilot's report lags
		_, err := c.command(c.lictor, "migrate", "check", "-http-addr="+old[0].Addr("http"), "-config-file="+dc.servers[0].configFile()).Run()
		return err
	})
	c.Log("\n" + c.run(c.lictor, "migrate", "cutover", "-from="+httpAddrs(old), "-to="+httpAddrs(dc.servers), "-stop-command=./stop", "-state-dir=cutover-"+dc.name))
	c.Logf("longest pauses while %s moved: %s", dc.name, l.awaitProgress())
	l.verifyRemotes()
	checkReplicated(c, "before", dc)
	proccluster.Eventually(c, "the old servers have left the WAN pool in "+other.name, func() error {
		const left = 3
		members, err := other.servers[0].Agent().Members(true)
		for _, m := range members {
			if strings.HasPrefix(m.Name, dc.name+"-old") && m.Status != left {
				return fmt.Errorf("%s has status %d", m.Name, m.Status)
			}
		}
		return err
	})
}

// checkOutdatedKeyIsRefused gives a Lictor server the Consul servers' configuration after a key rotation.
func checkOutdatedKeyIsRefused(c *cluster, dc *datacenter) {
	target := c.newFederatedServers(dc, "outdated")[0]
	target.Settings["encrypt"] = firstGossipKey
	target.start(c.lictor, "-await-restore")
	defer target.stop()
	for _, args := range [][]string{
		{"migrate", "check", "-http-addr=" + dc.servers[0].Addr("http"), "-config-file=" + target.configFile()},
		{"migrate", "cutover", "-from=" + httpAddrs(dc.servers), "-to=" + target.Addr("http"), "-stop-command=false", "-state-dir=refused"},
	} {
		out, err := c.command(c.lictor, args...).Run()
		if err == nil || !strings.Contains(out, "cannot join the LAN gossip pool") || strings.Contains(out, "Stopping") {
			c.Fatalf("%v with an outdated gossip key: %v\n%s", args, err, out)
		}
	}
}

// verifyRemotes checks that every acknowledged write is in the datacenter that it was sent to.
func (l *load) verifyRemotes() {
	l.mu.Lock()
	acknowledged := slices.Clone(l.acknowledged)
	l.mu.Unlock()
	var stored []string
	for _, a := range l.remotes {
		proccluster.Eventually(l.c, "a read succeeds through "+a.Name, func() error {
			keys, _, err := a.app.KV().Keys("app/data/"+a.Name+"/", "", &api.QueryOptions{RequireConsistent: true})
			stored = append(stored, keys...)
			return err
		})
	}
	for _, key := range acknowledged {
		if !slices.Contains(stored, key) {
			l.c.Fatalf("acknowledged write %s is lost", key)
		}
	}
	l.c.Logf("%d acknowledged writes are intact", len(acknowledged))
}

// checkReplication writes global data through the secondary, and waits until it comes back. It also deletes some.
func checkReplication(c *cluster, name string, primary, secondary *datacenter) {
	a := secondary.agent
	a.await("PUT", "/v1/config", fmt.Sprintf(`{"Kind": "service-defaults", "Name": "%s-deleted"}`, name), "")
	a.await("GET", "/v1/config/service-defaults/"+name+"-deleted", "", name)
	a.must("DELETE", "/v1/config/service-defaults/"+name+"-deleted", "")
	a.must("PUT", "/v1/config", fmt.Sprintf(`{"Kind": "service-defaults", "Name": %q, "Protocol": "http"}`, name))
	a.must("POST", "/v1/connect/intentions", fmt.Sprintf(`{"SourceName": %q, "DestinationName": "web", "Action": "allow"}`, name))
	a.must("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": "key \"%s\" { policy = \"write\" }"}`, name, name))
	a.must("PUT", "/v1/acl/role", fmt.Sprintf(`{"Name": %q, "Policies": [{"Name": %q}]}`, name, name))
	token, _, err := a.ACL().TokenCreate(&api.ACLToken{Description: name, Roles: []*api.ACLTokenRoleLink{{Name: name}}}, nil)
	c.check(err)
	checkReplicated(c, name, primary)
	checkReplicated(c, name, secondary)
	proccluster.Eventually(c, "the new token works in "+secondary.name, func() error {
		_, err := a.KV().Put(&api.KVPair{Key: name}, &api.WriteOptions{Token: token.SecretID})
		return err
	})
	if _, err := a.KV().Put(&api.KVPair{Key: "other"}, &api.WriteOptions{Token: token.SecretID}); err == nil || !strings.Contains(err.Error(), "403") {
		c.Errorf("a write without permission in %s: %v", secondary.name, err)
	}
}

// checkReplicated waits until a datacenter has what checkReplication wrote.
func checkReplicated(c *cluster, name string, dc *datacenter) {
	c.Helper()
	paths := []string{"config/service-defaults", "connect/intentions", "acl/policies", "acl/roles"}
	if dc.hasTokens {
		paths = append(paths, "acl/tokens")
	}
	for _, path := range paths {
		dc.agent.await("GET", "/v1/"+path, "", `"`+name+`"`)
	}
	if entries := dc.agent.must("GET", "/v1/config/service-defaults", ""); strings.Contains(entries, name+"-deleted") {
		c.Errorf("%s keeps a deleted entry: %s", dc.name, entries)
	}
}

// checkFederation uses each feature between a primary and secondaries of the other product.
func checkFederation(c *cluster, name string, primary, secondary, third *datacenter) {
	checkReplication(c, name, primary, secondary)
	checkReplication(c, name+"-third", primary, third)
	local, _, err := primary.agent.ACL().TokenCreate(&api.ACLToken{Local: true, Policies: []*api.ACLTokenPolicyLink{{Name: "global-management"}}}, nil)
	c.check(err)
	if third.agent.isLictor() { // Consul 1.7.3 accepts such a token
		if _, err := third.agent.KV().Put(&api.KVPair{Key: "k"}, &api.WriteOptions{Token: local.SecretID}); err == nil || !strings.Contains(err.Error(), "ACL not found") {
			c.Errorf("the primary's local token in %s: %v", third.name, err)
		}
	}
	for from, to := range map[*datacenter]*datacenter{primary: secondary, secondary: primary} {
		only := "only-" + to.name
		to.agent.must("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"Name": %q, "Port": 1}`, only))
		from.agent.must("POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Service": {"Service": %q, "Failover": {"NearestN": 2}}}`, only, only))
		from.agent.await("GET", "/v1/query/"+only+"/execute", "", `"Service":"`+only+`","Tags"`)
		proccluster.Eventually(c, "an event reaches "+to.name, func() error {
			from.agent.must("PUT", "/v1/event/fire/"+only+"?dc="+to.name, "")
			events, _, err := to.agent.Event().List(only, nil)
			if len(events) == 0 {
				return cmp.Or(err, errors.New("no event"))
			}
			return nil
		})
		from.agent.await("GET", "/v1/coordinate/datacenters", "", `"Datacenter":"`+to.name+`"`)
		from.agent.must("GET", "/v1/coordinate/nodes?dc="+to.name, "")
	}
	checkKeyring(c, primary, third)
	for _, dc := range []*datacenter{secondary, third} {
		checkTrustDomain(c, primary, dc)
	}
}

func (a *agent) isLictor() bool {
	return strings.Contains(a.must("GET", "/v1/agent/self", ""), `"lictor"`)
}

// checkKeyring installs a key from each datacenter, and expects it in the WAN pool and in three LAN pools. Then it
// rotates to the last key, which outdates encrypt in the configuration of every running agent.
func checkKeyring(c *cluster, datacenters ...*datacenter) {
	var replaced []string
	for i, dc := range datacenters {
		key := strings.Repeat(string(rune('B'+i)), 42) + "A="
		replaced, c.gossipKey = append(replaced, c.gossipKey), key
		proccluster.Eventually(c, "a key can be read from "+dc.name, func() error { // until gossip has dropped the stopped servers
			err := dc.servers[0].Operator().KeyringInstall(key, nil)
			if err != nil {
				return err
			}
			pools, err := dc.servers[0].Operator().KeyringList(nil)
			if err == nil && (len(pools) != 4 || slices.ContainsFunc(pools, func(p *api.KeyringResponse) bool { return p.Keys[key] != p.NumNodes })) {
				return fmt.Errorf("%d pools, of which some may lack the key", len(pools))
			}
			return err
		})
	}
	operator := datacenters[0].servers[0].Operator()
	proccluster.Eventually(c, "the new key is the primary key", func() error { return operator.KeyringUse(c.gossipKey, nil) })
	for _, key := range replaced {
		proccluster.Eventually(c, "a key is removed", func() error { return operator.KeyringRemove(key, nil) })
	}
}

// checkTrustDomain verifies a secondary's leaf certificate with the primary's root.
func checkTrustDomain(c *cluster, primary, secondary *datacenter) {
	roots, _, err := primary.agent.Connect().CARoots(nil)
	c.check(err)
	proccluster.Eventually(c, "a certificate is signed in "+secondary.name, func() error {
		leaf, _, err := secondary.agent.Agent().ConnectCALeaf("web", nil)
		if err != nil {
			return err
		}
		chain, err := tlsconfig.Parse([]byte(leaf.CertPEM))
		c.check(err)
		options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
		options.Roots.AppendCertsFromPEM([]byte(roots.Roots[0].RootCertPEM))
		options.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
		if _, err = chain[0].Verify(options); err == nil && chain[0].URIs[0].Host != roots.TrustDomain {
			return fmt.Errorf("the certificate is for %s", chain[0].URIs[0])
		}
		return err
	})
}
