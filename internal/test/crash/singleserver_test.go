//go:build crash

package crash

import (
	"context"
	"testing"
	"time"
)

// TestSingleServerWithFullDisk fills the disk of a single server. The server must not acknowledge a write that it has not
// persisted, and must recover once space is freed.
func TestSingleServerWithFullDisk(t *testing.T) {
	s := newServer(t)
	s.dir = smallDisk(t, "24m")
	runSingleServerDiskFailure(t, s, s.dir, func() { s.restartIfExited(t) })
}

// TestSingleServerWithFsyncFailure makes fsync fail on a single server, then remounts the disk to drop the page cache and restarts
// the server. No replica can hide a lost write.
func TestSingleServerWithFsyncFailure(t *testing.T) {
	b := newFaultyDisk(t)
	s := newServer(t)
	s.dir = b.dir
	runSingleServerDiskFailure(t, s, b.backingDir, func() {
		s.kill()
		runCommand(t, "umount", b.dir)
		b.mount(t)
		s.start(t)
	})
}

// runSingleServerDiskFailure fills fillDir while s is under load, frees the space, calls repair and verifies every acknowledged
// write.
func runSingleServerDiskFailure(t *testing.T, s *server, fillDir string, repair func()) {
	t.Helper()
	s.start(t)
	t.Cleanup(s.kill)
	if _, err := s.waitReady(time.Now()); err != nil {
		t.Fatal(err)
	}
	w := &workload{servers: cluster{s}}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	time.Sleep(time.Second)
	fillCtx, stop := context.WithCancel(ctx)
	fillDone := make(chan struct{})
	go func() { fillDisk(fillCtx, t, fillDir); close(fillDone) }() // stops when fillCtx is canceled
	time.Sleep(4 * time.Second)
	stop()
	<-fillDone
	freeSpace(t, fillDir)
	repair()
	start := time.Now()
	if _, err := s.waitReady(start); err != nil {
		t.Fatalf("%v: %s", err, s.log)
	}
	t.Logf("a write is accepted %s after space was freed", time.Since(start).Round(time.Millisecond))
	cancel()
	<-done
	w.verify(t, w.servers)
	s.kill()
	checkDiskErrorLogged(t, s)
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}
