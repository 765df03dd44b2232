//go:build e2e

package crash

import (
	"context"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// TestSingleServerWithFullDisk fills the disk of a single server. The server must not acknowledge a write that it has not
// persisted, and must recover once space is freed.
func TestSingleServerWithFullDisk(t *testing.T) {
	s := newServer(t, "server", proccluster.SmallDisk(t, "24m"))
	runSingleServerDiskFailure(t, s, s.dir, func() { s.restartIfExited(t) })
}

// TestSingleServerWithFsyncFailure makes fsync fail on a single server, then remounts the disk to drop the page cache and restarts
// the server. No replica can hide a lost write.
func TestSingleServerWithFsyncFailure(t *testing.T) {
	disk := proccluster.NewFaultyDisk(t)
	s := newServer(t, "server", disk.Dir)
	runSingleServerDiskFailure(t, s, disk.BackingDir, func() { s.restartFromDisk(t, disk) })
}

// runSingleServerDiskFailure fills fillDir while s is under load, frees the space, calls repair and verifies every acknowledged
// write.
func runSingleServerDiskFailure(t *testing.T, s *server, fillDir string, repair func()) {
	t.Helper()
	cluster{s}.start(t)
	w := &workload{servers: cluster{s}}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	time.Sleep(time.Second)
	free := proccluster.FillDisk(t, fillDir)
	time.Sleep(4 * time.Second)
	free()
	repair()
	start := time.Now()
	proccluster.Must(t, s.waitWritable())
	t.Logf("a write is accepted %s after space was freed", time.Since(start).Round(time.Millisecond))
	cancel()
	<-done
	w.verify(t, w.servers)
	s.Kill()
	checkDiskErrorLogged(t, s)
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}
