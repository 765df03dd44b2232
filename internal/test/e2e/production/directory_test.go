//go:build e2e && linux

package production

import (
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const directoryPage = "cluster-directory.md"

// startDirectorySite builds a cluster with binary's lictor init.
func startDirectorySite(t *testing.T, binary string) *site {
	s := bootSite(t, binary)
	s.shell.RunPage(t, readTasks(t, directoryPage).find(t, "Build the cluster").section)
	s.readCredentials(t)
	s.hostSetup = "export CONSUL_HTTP_ADDR=https://127.0.0.1:8501 CONSUL_CACERT=" + s.caFile + " CONSUL_HTTP_TOKEN=" + s.token + "\n"
	return s
}

// TestDirectory runs the pages for a cluster directory.
func TestDirectory(t *testing.T) {
	s := startDirectorySite(t, proccluster.Binary())
	t.Run("ScheduledBackup", s.checkScheduledBackup)
	s.addHosts(t, "10.0.0.4", "10.0.0.5", "10.0.0.12")
	l := startLoad(t, s)

	page := readTasks(t, directoryPage)
	hosts := page.only(t, "Add a server", "Replace a server", "Remove a host")
	hosts.find(t, "Add a server").after = func(t *testing.T) {
		s.admin(t, "lictor init add -client -address=10.0.0.12 && lictor init tokens && install_agent 10.0.0.12 && push")
		s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", clientAddr, "10.0.0.12")
	}
	// The server that dies, and the one that leaves, is the leader.
	hosts.find(t, "Replace a server").before = func(t *testing.T) { s.makeLeader(t, "10.0.0.3").agent().Kill() }
	hosts.find(t, "Remove a host").before = func(t *testing.T) {
		s.admin(t, "lictor leave -http-addr=https://10.0.0.12:8501 && ssh 10.0.0.12 sudo systemctl disable --now lictor && lictor init remove 10.0.0.12")
		s.makeLeader(t, "10.0.0.2")
	}

	backups := slices.Concat(readTasks(t, "backup.md").only(t, "Save a snapshot"), page.only(t, "Restore a backup", "Rebuild from a snapshot"))
	backups.find(t, "Restore a backup").before = func(t *testing.T) {
		s.checkBinary(t, proccluster.Binary())
		l.checkWrites(t) // a restore discards writes
		s.admin(t, "lictor kv delete drill/message")
	}
	backups.find(t, "Restore a backup").after = func(t *testing.T) { s.admin(t, "lictor kv get drill/message") }
	rebuild := backups.find(t, "Rebuild from a snapshot")
	rebuild.before = func(*testing.T) { l.stop() }
	rebuild.after = func(t *testing.T) {
		s.hosts[clientAddr].run(t, "systemctl restart lictor")
		s.await(t, "lictor kv get -http-addr=https://"+clientAddr+":8501 drill/message")
		s.checkAgents(t, "10.0.0.1", "10.0.0.4", "10.0.0.5", clientAddr)
	}

	// The cluster starts with the current build, so the upgrade changes no binary.
	upgrade := upgradeWithoutEnrollment(t).only(t, "Check", "Upgrade")
	rotations := page.only(t, "Renew the certificates", "Rotate the gossip key", "Rotate the CA")
	slices.Concat(hosts, rotations, upgrade, backups).run(t, s, l)
	t.Run("Prometheus", func(t *testing.T) { s.checkPrometheus(t, "ok") })
}

// TestAdoption upgrades a cluster that the previous release built, and adopts enrollment while a lock is held on the client agent.
// The rotations then show that no agent still uses the directory's certificate or gossip key.
func TestAdoption(t *testing.T) {
	s := startDirectorySite(t, proccluster.PreviousBinary())
	s.addHosts(t, newerClient)
	s.download(t, proccluster.Binary())
	l := startLoad(t, s)

	adopt := readTasks(t, directoryPage).find(t, "Adopt enrollment")
	adopt.inPlace = true
	var session struct{ ID string }
	adopt.before = func(t *testing.T) {
		s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr)
		proccluster.Must(t, s.api(t, clientAddr).Call("PUT", "/v1/session/create", nil, &session))
		s.admin(t, "lictor kv put -acquire -session="+session.ID+" lock held")
	}
	append(upgradeWithoutEnrollment(t).only(t, "Check", "Upgrade"), *adopt).run(t, s, l)
	l.checkWrites(t)

	s.admin(t, "rm -r lictor-cluster")
	s.readCredentials(t)
	s.hostSetup = ""
	readTasks(t, "rotation.md", serversName, "10.0.0.1").run(t, s, startLoad(t, s))
	s.admin(t, "lictor kv get -detailed lock | grep "+session.ID)
	s.hosts[clientAddr].run(t, "systemctl restart lictor")
	s.joinClient(t, newerClient, "10.0.0.1")
	s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr, newerClient)
	s.checkHostCLI(t)
	s.checkPrometheus(t, "ok", "unknown")
}
