//go:build e2e && linux

package production

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const ownFilesPage = "own-files.md"

// startPlainSite builds the cluster of plain-cluster.md.
func startPlainSite(t *testing.T) *site {
	s := bootSite(t, proccluster.Binary())
	s.shell.RunPage(t, readPage(t, "plain-cluster.md"))
	return s
}

func TestPlainCluster(t *testing.T) {
	inParallel(t, func(t *testing.T) { startPlainSite(t) })
}

// startPlainSiteWithACLs builds that cluster with default deny and a gossip key, each in its own file.
// As in guides/acl.md, the agents' tokens are only in their data directories. Each configure function can add files to a host.
func startPlainSiteWithACLs(t *testing.T, configure ...func(s *site, addr string)) *site {
	s, page := bootSite(t, proccluster.Binary()), readTasks(t, "plain-cluster.md")
	agents := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr}
	s.shell.RunPage(t, page.find(t, "Install").section)
	key := s.admin(t, "lictor keygen")
	for _, addr := range agents {
		s.hosts[addr].run(t, `cd /etc/lictor.d
			echo 'acl { enabled = true, default_policy = "deny", enable_token_persistence = true }' >acl.hcl
			echo 'encrypt = "`+key+`"' >gossip.hcl
			echo 'autopilot { server_stabilization_time = "1s" }' >quick.hcl`)
		for _, addFiles := range configure {
			addFiles(s, addr)
		}
	}
	s.hosts[clientAddr].run(t, `echo 'client_addr = "127.0.0.1 `+clientAddr+`"' >/etc/lictor.d/load.hcl`)
	s.shell.RunPage(t, page.find(t, "Start the servers").section)
	s.shell.RunPage(t, page.find(t, "Start a client agent").section)

	s.admin(t, "export CONSUL_HTTP_ADDR=10.0.0.1:8500")
	s.await(t, "curl -fsS $CONSUL_HTTP_ADDR/v1/agent/ready")
	s.await(t, "management=$(lictor acl bootstrap -format=json | jq -er .SecretID)")
	s.admin(t, "export CONSUL_HTTP_TOKEN=$management")
	s.readCredentials(t)
	for _, addr := range agents {
		for name, grant := range map[string]string{"agent": "-node-identity=" + hostName(addr) + ":dc1", "dns": "-templated-policy=builtin/dns"} {
			secret := s.admin(t, "lictor acl token create -format=json "+grant+" | jq -er .SecretID")
			s.await(t, "lictor acl set-agent-token -http-addr="+addr+":8500 "+name+" "+secret)
		}
	}
	s.checkAgents(t, agents...)
	return s
}

// TestPlainClusterWithACLs rotates the gossip key and an application's token, and then runs the tasks of TestPlainTasks.
func TestPlainClusterWithACLs(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		s := startPlainSiteWithACLs(t)
		l := startLoad(t, s)
		rotation := readTasks(t, ownFilesPage).only(t, "Rotate the gossip key")
		const listKeys = "curl -fsS -H \"X-Consul-Token: $CONSUL_HTTP_TOKEN\" $CONSUL_HTTP_ADDR/v1/operator/keyring | jq -r '[.[].Keys | keys[]] | unique[]'"
		oldKey := s.admin(t, listKeys)
		rotation[0].after = func(t *testing.T) {
			if keys := strings.Fields(s.admin(t, listKeys)); len(keys) != 1 || keys[0] == oldKey {
				t.Fatalf("the agents have the keys %q, and had %q", keys, oldKey)
			}
			s.replaceApplicationToken(t)
		}
		slices.Concat(rotation, plainTasks(t, s, l)).run(t, s, l)
		for _, addr := range s.agents(t) {
			if status := s.admin(t, "curl -s -o /dev/null -w '%{http_code}' "+addr+":8500/v1/kv/drill/message"); status != "403" {
				t.Errorf("%s answers a read without a token with %s", addr, status)
			}
		}
	})
}

// TestOwnFilesAdoption gives a cluster certificates from an offline CA, and follows migrating-enrollment.md under load.
func TestOwnFilesAdoption(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		s := startPlainSiteWithACLs(t, func(s *site, addr string) {
			role, _, _ := strings.Cut(hostName(addr), "-")
			if addr == "10.0.0.1" {
				readTasks(t, ownFilesPage).follow(t, s, "Keep the CA key offline")
			} else {
				s.admin(t, "lictor tls cert create -"+role+" -dc=dc1 -additional-ipaddress="+addr)
			}
			s.hosts[addr].run(t, fmt.Sprintf(`cd /etc/lictor.d
				install -m 640 -g lictor %[1]s/consul-agent-ca.pem %[1]s/dc1-%[2]s-consul-0.pem %[1]s/dc1-%[2]s-consul-0-key.pem .
				rm %[1]s/dc1-*.pem
				echo 'ports { https = 8501 }
				tls {
					defaults { ca_file = "'$PWD'/consul-agent-ca.pem", cert_file = "'$PWD'/dc1-%[2]s-consul-0.pem", key_file = "'$PWD'/dc1-%[2]s-consul-0-key.pem" }
					internal_rpc { verify_incoming = true, verify_outgoing = true, verify_server_hostname = true }
				}' >tls.hcl`, s.dir, role))
		})
		s.admin(t, "export CONSUL_HTTP_ADDR=https://10.0.0.1:8501 CONSUL_CACERT=$PWD/consul-agent-ca.pem")
		s.readCredentials(t)
		s.hostSetup = "export CONSUL_HTTP_TOKEN=" + s.token + "\n"
		l := startLoad(t, s)
		adopt := readTasks(t, "migrating-enrollment.md", "/etc/consul.d", "/etc/lictor.d")
		adopt[0].inPlace = true
		adopt.run(t, s, l)
		l.checkWrites(t)
		rotation := readTasks(t, "rotation.md", serversName, "10.0.0.1").only(t, setUp, "Gossip key")
		rotation.run(t, s, startLoad(t, s))
		s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr)
	})
}

// replaceApplicationToken follows rotation.md.
func (s *site) replaceApplicationToken(t *testing.T) {
	const register = "lictor services register -http-addr=" + clientAddr + ":8500 -name=web -token=$(jq -r .SecretID web.json)"
	old := s.admin(t, "lictor acl token create -service-identity=web -format=json | tee web.json | jq -er .AccessorID")
	s.await(t, register)
	s.admin(t, "lictor acl token clone -accessor-id="+old+" -format=json >web.json")
	s.await(t, register)
	s.admin(t, "lictor acl token delete -accessor-id="+old)
	s.await(t, "lictor catalog services | grep -x web")
}

// startPlainLoad starts a load, for which the client agent must also listen on its host's address.
func startPlainLoad(t *testing.T, s *site) *load {
	s.hosts[clientAddr].run(t, `echo 'client_addr = "127.0.0.1 `+clientAddr+`"' >>/etc/lictor.d/agent.hcl; systemctl restart lictor`)
	s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr)
	return startLoad(t, s)
}

func TestPlainTasks(t *testing.T) {
	s := startPlainSite(t)
	l := startPlainLoad(t, s)
	slices.Concat(readTasks(t, ownFilesPage).only(t, setUp), plainTasks(t, s, l)).run(t, s, l)
}

// plainTasks change the servers of a plain cluster, restore a backup and rebuild the cluster.
// The server that dies, and the one that leaves, is the leader.
func plainTasks(t *testing.T, s *site, l *load) tasks {
	s.addHosts(t, "10.0.0.4", "10.0.0.5")
	checkServers := func(addrs ...string) func(*testing.T) {
		return func(t *testing.T) {
			s.checkVoters(t, addrs...)
			s.checkAgents(t, append(addrs, clientAddr)...)
		}
	}
	checkFinalServers := checkServers("10.0.0.1", "10.0.0.4", "10.0.0.5")

	giveTokens := func(t *testing.T, addrs ...string) {
		for _, addr := range addrs {
			if s.token != "" {
				readTasks(t, ownFilesPage, forHost(addr)...).follow(t, s, "Give a host its tokens")
			}
		}
	}

	page := readTasks(t, ownFilesPage)
	hosts := page.only(t, "Add a server", "Replace a server", "Remove a host")
	add, replace, remove := &hosts[0], &hosts[1], &hosts[2]
	add.after = func(t *testing.T) {
		giveTokens(t, "10.0.0.4")
		checkServers("10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4")(t)
	}
	replace.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.3").agent().Kill() }
	replace.after = func(t *testing.T) {
		readTasks(t, ownFilesPage, forHost("10.0.0.5")...).follow(t, s, "Add a server")
		giveTokens(t, "10.0.0.5")
		checkServers("10.0.0.1", "10.0.0.2", "10.0.0.4", "10.0.0.5")(t)
	}
	remove.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.2") }
	remove.after = checkFinalServers

	var saved []string // a restore discards later writes
	backups := slices.Concat(page.only(t, "Scheduled backups"), readTasks(t, "backup.md").only(t, "Save a snapshot", "Restore a backup"),
		page.only(t, "Rebuild from a snapshot"))
	backups.find(t, "Scheduled backups").after = s.checkScheduledBackup
	backups.find(t, "Save a snapshot").before = func(t *testing.T) {
		if saved = l.acknowledged(); len(saved) == 0 {
			t.Fatal("no write was acknowledged")
		}
	}
	restore, rebuild := backups.find(t, "Restore a backup"), backups.find(t, "Rebuild from a snapshot")
	restore.before = l.checkWrites
	restore.after = func(t *testing.T) {
		checkFinalServers(t)
		l.checkKeys(t, saved)
	}
	rebuild.before = func(*testing.T) { l.stop() }
	rebuild.after = func(t *testing.T) {
		giveTokens(t, "10.0.0.1", "10.0.0.4", "10.0.0.5")
		restore.after(t)
	}
	return slices.Concat(hosts, backups)
}

// checkVoters waits until exactly these servers are in the Raft configuration, and all of them vote.
func (s *site) checkVoters(t *testing.T, addrs ...string) {
	proccluster.Eventually(t, "the servers are the voters", func() error {
		peers, _ := s.shell.Run(t, `lictor operator raft list-peers | awk 'NR > 1 { print $5 == "true" ? $3 : "nonvoter" }' | cut -d: -f1`)
		return sameElements(strings.Fields(peers), addrs)
	})
}
