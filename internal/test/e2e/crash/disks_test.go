//go:build e2e

package crash

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// newFaultyCluster returns three servers on faulty disks, and the disks by server directory.
func newFaultyCluster(t *testing.T) (servers cluster, disks map[string]proccluster.FaultyDisk) {
	t.Helper()
	disks = map[string]proccluster.FaultyDisk{}
	var dirs []string
	for range 3 {
		d := proccluster.NewFaultyDisk(t)
		disks[d.Dir] = d
		dirs = append(dirs, d.Dir)
	}
	return newCluster(t, dirs...), disks
}

// restartFromDisk kills the server, drops the page cache of its disk and starts the server again.
func (s *server) restartFromDisk(t *testing.T, disk proccluster.FaultyDisk) {
	t.Helper()
	s.Kill()
	s.allowExit()
	disk.Remount(t)
	proccluster.Must(t, s.Start())
}

// TestFollowerWithFsyncFailure makes a follower's fsync fail for a few seconds under light load. The follower must catch up without
// a restart.
func TestFollowerWithFsyncFailure(t *testing.T) {
	servers, disks := newFaultyCluster(t)
	servers.start(t)
	leader := servers.leader(t)
	follower := servers.without(leader)[0]
	w := &workload{servers: servers}
	c := w.newCounter(0)
	write := func(d time.Duration) {
		for start := time.Now(); time.Since(start) < d; time.Sleep(20 * time.Millisecond) {
			c.sent++
			if leader.Put(c.key, fmt.Sprintf("%d %s", c.sent, strings.Repeat("x", 5000))) == nil {
				c.acked = c.sent
			}
		}
	}
	write(time.Second)
	free := proccluster.FillDisk(t, disks[follower.dir].BackingDir)
	write(4 * time.Second) // fsync fails throughout
	free()
	write(time.Second)
	w.verify(t, cluster{follower})
	t.Logf("%d writes", c.sent)
}

// TestLeaderWithFsyncFailure makes the leader's fsync fail under load. It then remounts the disk to drop the cached pages that were
// never written, so the server restarts from the data that is really on disk.
func TestLeaderWithFsyncFailure(t *testing.T) {
	servers, disks := newFaultyCluster(t)
	w := runLeaderDiskFailure(t, servers,
		func(s *server) string { return disks[s.dir].BackingDir },
		func(s *server) { s.restartFromDisk(t, disks[s.dir]) })
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}
