//go:build e2e && linux

package production

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
)

func TestWalkthroughHasAtMostTenCommands(t *testing.T) {
	sections := readPage(t, "production.md").Sections()
	end := slices.IndexFunc(sections, func(p *manual.Page) bool { return p.Heading == "Check that it works" })
	var commands []string
	for _, section := range sections[:max(end, 0)] {
		commands = append(commands, section.Commands()...)
	}
	if len(commands) == 0 || len(commands) > 10 {
		t.Errorf("the walkthrough has %d commands before its checks", len(commands))
	}
	for _, command := range commands {
		if strings.Contains(command, "\n") {
			t.Errorf("a step has several commands:\n%s", command)
		}
	}
}

// TestManual runs the pages for a cluster with enrollment.
func TestManual(t *testing.T) {
	s := startSite(t)
	t.Run("Prometheus", func(t *testing.T) { s.checkPrometheus(t, "ok", "unknown") })
	t.Run("Browser", s.checkBrowser)
	t.Run("ScheduledBackup", s.checkScheduledBackup)
	t.Run("HostCLI", s.checkHostCLI)
	t.Run("Tasks", func(t *testing.T) {
		s.addHosts(t, "10.0.0.4", "10.0.0.5", "10.0.0.6", "10.0.0.7", "10.0.0.8", namedClient, imageClient, newerClient)
		l := startLoad(t, s)
		upgrade := readTasks(t, upgradePage).without("Roll back") // TestEnrolledUpgrade runs that section
		slices.Concat(hostTasks(t, s), readTasks(t, "security.md"), rotationTasks(t, s), upgrade, backupTasks(t, s, l)).run(t, s, l)
		s.checkPrometheus(t, "ok")
	})
}

// The client agents that join during the tasks.
const (
	namedClient = "10.0.0.12"
	imageClient = "10.0.0.13"
	newerClient = "10.0.0.14" // joins after the snapshot
)

// hostTasks runs servers.md. The server that dies, and the one that leaves, is the leader.
func hostTasks(t *testing.T, s *site) tasks {
	all := readTasks(t, "servers.md")
	all.find(t, "Host names").before = func(t *testing.T) { s.install(t, namedClient) }
	all.find(t, "Images and autoscaling").before = func(t *testing.T) { s.install(t, imageClient) }
	replace := all.find(t, "Replace a server")
	replace.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.3").agent().Kill() }
	replace.after = func(t *testing.T) {
		readTasks(t, "servers.md", forHost("10.0.0.5")...).follow(t, s, "Add a server")
		s.checkVoters(t, "10.0.0.1", "10.0.0.2", "10.0.0.4", "10.0.0.5")
	}
	remove := all.find(t, "Remove a host")
	remove.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.2") }
	remove.after = func(t *testing.T) { s.setDNS(t, "10.0.0.1", "10.0.0.4", "10.0.0.5") }
	all.find(t, "Images and autoscaling").after = func(t *testing.T) {
		s.checkAgents(t, "10.0.0.1", "10.0.0.4", "10.0.0.5", clientAddr, namedClient, imageClient)
		s.admin(t, "curl -fsS --cacert $CONSUL_CACERT --resolve consul.service.consul:8501:10.0.0.5 https://consul.service.consul:8501/v1/status/leader")
	}
	return all
}

// forHost returns the pairs of old and new text that turn a page's steps for its new server into steps for the host at addr.
func forHost(addr string) []string {
	return []string{"10.0.0.4", addr, "server-4", hostName(addr)}
}

// rotationTasks runs rotation.md while a client agent is off.
func rotationTasks(t *testing.T, s *site) tasks {
	all := readTasks(t, "rotation.md")
	var agents []string
	var oldCA string
	all.find(t, "Gossip key").before = func(t *testing.T) {
		agents, oldCA = s.agents(t), s.admin(t, "cat $CONSUL_CACERT")
		s.hosts[namedClient].run(t, "systemctl stop lictor")
	}
	all.find(t, "Certificate authority").after = func(t *testing.T) {
		if strings.Contains(s.admin(t, "cat $CONSUL_CACERT"), oldCA) {
			t.Error("the old CA is still trusted")
		}
		s.hosts[namedClient].run(t, "systemctl start lictor")
		s.checkAgents(t, agents...)
		s.checkHostCLI(t)
	}
	return all
}

// backupTasks runs backup.md with a client agent that the snapshot lacks.
func backupTasks(t *testing.T, s *site, l *load) tasks {
	all := readTasks(t, "backup.md")
	clients := []string{clientAddr, namedClient, imageClient, newerClient}
	lost, rebuilt := []string{"10.0.0.1", "10.0.0.4", "10.0.0.5"}, []string{"10.0.0.6", "10.0.0.7", "10.0.0.8"}

	restore := all.find(t, "Restore a backup")
	restore.before = func(t *testing.T) {
		s.joinClient(t, newerClient, serversName) // with a join token that is older than the CA
		l.checkWrites(t)                          // a restore discards writes
	}
	restore.after = func(t *testing.T) { s.checkAgents(t, slices.Concat(lost, clients)...) }

	rebuild := all.find(t, "Rebuild from a snapshot")
	rebuild.before = func(t *testing.T) {
		s.hosts[clientAddr].run(t, "lictor cluster join 10.0.0.1") // the page's agent that knows only an old address
		l.stop()
		for _, addr := range lost {
			s.hosts[addr].agent().Kill()
		}
		s.setDNS(t, rebuilt...)
	}
	rebuild.after = func(t *testing.T) {
		s.readCredentials(t)
		s.checkAgents(t, slices.Concat(rebuilt, clients)...)
		s.checkHostCLI(t)
	}
	return all
}

// joinClient installs the package on a host, and joins it as in the walkthrough.
func (s *site) joinClient(t *testing.T, addr, server string) {
	s.install(t, addr)
	s.join(t, addr, "client", server)
}

func (s *site) install(t *testing.T, addr string) {
	s.admin(t, fmt.Sprintf("scp lictor_*_amd64.deb %[1]s:lictor.deb && ssh %[1]s sudo apt install -y ./lictor.deb", addr))
}

// join enrolls a host with the administrator's join token for role.
func (s *site) join(t *testing.T, addr, role, server string) {
	s.admin(t, fmt.Sprintf("ssh %s sudo lictor cluster join -token-file=- %s <lictor-admin/%s.token", addr, server, role))
}

// checkHostCLI checks that an ordinary user of an enrolled host needs only a token.
func (s *site) checkHostCLI(t *testing.T) {
	members := s.admin(t, "ssh "+clientAddr+" CONSUL_HTTP_TOKEN=$(cat lictor-admin/ui.token) setpriv --reuid nobody --regid nogroup --clear-groups lictor members")
	if !strings.Contains(members, "server-1") {
		t.Errorf("lictor members printed:\n%s", members)
	}
}
