//go:build e2e && linux

package production

import (
	"path/filepath"
	"slices"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const upgradePage = "upgrade.md"

// upgradeWithoutEnrollment returns the tasks of upgrade.md without the line that own-files.md and cluster-directory.md leave out.
func upgradeWithoutEnrollment(t *testing.T) tasks {
	return readTasks(t, upgradePage, "$ export CONSUL_HTTP_TOKEN=$(sudo lictor cluster recovery-token)\n", "")
}

// TestEnrolledUpgrade rolls a cluster with enrollment back to the previous release, and upgrades it again.
func TestEnrolledUpgrade(t *testing.T) {
	s := bootSite(t, proccluster.Binary())
	s.buildCluster(t)
	page := readTasks(t, upgradePage)
	s.runUpgrade(t, startLoad(t, s), slices.Concat(page.only(t, setUp), s.rollbackTasks(t, page, "Check", "Check each host", "Upgrade")))
}

// TestPlainUpgrade does the same with a plain cluster.
func TestPlainUpgrade(t *testing.T) {
	s := startPlainSite(t)
	s.runUpgrade(t, startPlainLoad(t, s), s.rollbackTasks(t, upgradeWithoutEnrollment(t), "Check", "Upgrade"))
}

// TestRollback upgrades a cluster directory that the previous release built, rolls it back and upgrades it again.
func TestRollback(t *testing.T) {
	s := startDirectorySite(t, proccluster.PreviousBinary())
	s.download(t, proccluster.Binary())
	page := upgradeWithoutEnrollment(t)
	s.runUpgrade(t, startLoad(t, s), slices.Concat(page.only(t, "Check", "Upgrade"), s.rollbackTasks(t, page, "Check", "Upgrade")))
}

// runUpgrade runs tasks that end with an upgrade, and checks that the load lost no write.
func (s *site) runUpgrade(t *testing.T, l *load, all tasks) {
	all.run(t, s, l)
	s.checkBinary(t, proccluster.Binary())
	if len(l.acknowledged()) == 0 {
		t.Error("no write was acknowledged")
	}
	l.checkWrites(t)
}

// rollbackTasks returns the page's task that rolls back to the previous release, followed by those with the given headings.
func (s *site) rollbackTasks(t *testing.T, page tasks, headings ...string) tasks {
	rollback := *page.find(t, "Roll back")
	rollback.before = func(t *testing.T) {
		s.checkBinary(t, proccluster.Binary())
		buildPackage(t, proccluster.PreviousBinary(), filepath.Join(s.dir, "previous"))
	}
	rollback.after = func(t *testing.T) { s.checkBinary(t, proccluster.PreviousBinary()) }
	return append(tasks{rollback}, page.only(t, headings...)...)
}
