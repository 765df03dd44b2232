//go:build e2e && linux

package production

import (
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// startPlainSite builds the cluster of plain-cluster.md, and returns the page's remaining tasks.
func startPlainSite(t *testing.T) (*site, tasks) {
	s, all := bootSite(t, proccluster.Binary()), readTasks(t, "plain-cluster.md")
	end := all.index(t, "Check that it works") + 1
	for _, task := range all[:end] {
		s.shell.RunPage(t, task.section)
	}
	return s, all[end:]
}

func TestPlainCluster(t *testing.T) {
	inParallel(t, func(t *testing.T) { startPlainSite(t) })
}

// startPlainLoad starts a load, for which the client agent must also listen on its host's address.
func startPlainLoad(t *testing.T, s *site) *load {
	s.hosts[clientAddr].run(t, `echo 'client_addr = "127.0.0.1 `+clientAddr+`"' >>/etc/lictor.d/agent.hcl; systemctl restart lictor`)
	s.checkAgents(t, "10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr)
	return startLoad(t, s)
}

// TestPlainTasks changes the servers of a plain cluster, restores a backup and rebuilds the cluster.
// The server that leaves, and the one that dies, is the leader.
func TestPlainTasks(t *testing.T) {
	s, all := startPlainSite(t)
	s.addHosts(t, "10.0.0.4", "10.0.0.5")
	l := startPlainLoad(t, s)
	checkServers := func(addrs ...string) func(*testing.T) {
		return func(t *testing.T) {
			s.checkVoters(t, addrs...)
			s.checkAgents(t, append(addrs, clientAddr)...)
		}
	}
	checkFinalServers := checkServers("10.0.0.1", "10.0.0.4", "10.0.0.5")

	all.find(t, "Add a server").after = checkServers("10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4")
	remove, replace := all.find(t, "Remove a server"), all.find(t, "Replace a server")
	remove.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.2") }
	remove.after = checkServers("10.0.0.1", "10.0.0.3", "10.0.0.4")
	replace.before = func(t *testing.T) { s.makeLeader(t, "10.0.0.3").agent().Kill() }
	replace.after = checkFinalServers

	var saved []string // a restore discards later writes
	backup := readTasks(t, "backup.md").only(t, "Save a snapshot", "Restore a backup")
	backup[0].before = func(t *testing.T) {
		if saved = l.acknowledged(); len(saved) == 0 {
			t.Fatal("no write was acknowledged")
		}
	}
	backup[1].before = l.checkWrites
	backup[1].after = func(t *testing.T) {
		checkFinalServers(t)
		l.checkKeys(t, saved)
	}
	all.find(t, "Back up and restore").after = s.checkScheduledBackup
	rebuild := all.index(t, "Rebuild from a snapshot")
	all[rebuild].before = func(*testing.T) { l.stop() }
	all[rebuild].after = backup[1].after
	slices.Concat(all[:rebuild], backup, all[rebuild:]).run(t, s, l)
}

// TestPlainUpgrade rolls a plain cluster back to the previous release, and upgrades it again.
func TestPlainUpgrade(t *testing.T) {
	s, _ := startPlainSite(t)
	l := startPlainLoad(t, s)
	slices.Concat(readTasks(t, "upgrade.md").only(t, "Prepare"), s.rollbackTasks(t)).run(t, s, l)
	s.checkBinary(t, proccluster.Binary())
	if len(l.acknowledged()) == 0 {
		t.Error("no write was acknowledged")
	}
	l.checkWrites(t)
}

// checkVoters waits until exactly these servers are in the Raft configuration, and all of them vote.
func (s *site) checkVoters(t *testing.T, addrs ...string) {
	proccluster.Eventually(t, "the servers are the voters", func() error {
		peers, _ := s.shell.Run(t, `lictor operator raft list-peers | awk 'NR > 1 { print $5 == "true" ? $3 : "nonvoter" }' | cut -d: -f1`)
		return sameElements(strings.Fields(peers), addrs)
	})
}
