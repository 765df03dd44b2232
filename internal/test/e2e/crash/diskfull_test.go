//go:build e2e

package crash

import (
	"context"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// restartIfExited starts the server again if its process has exited.
func (s *server) restartIfExited(t *testing.T) {
	t.Helper()
	if !s.Running() {
		t.Logf("%s exited: %s", s.Name, s.LatestLog())
		s.allowExit()
		proccluster.Must(t, s.Start())
	}
}

// allowExit accepts that a stopped server exited by itself, as it does on some disk errors. A panic still fails the test.
func (s *server) allowExit() { _, _ = s.Wait(0) }

// newSmallCluster returns three servers on small disks.
func newSmallCluster(t *testing.T) cluster {
	t.Helper()
	return newCluster(t, proccluster.SmallDisk(t, "24m"), proccluster.SmallDisk(t, "24m"), proccluster.SmallDisk(t, "24m"))
}

// TestLeaderWithFullDisk fills the leader's disk under load. Another server must take over, and the old leader must log the cause
// and catch up once space is freed.
func TestLeaderWithFullDisk(t *testing.T) {
	servers := newSmallCluster(t)
	w := runLeaderDiskFailure(t, servers, func(s *server) string { return s.dir }, func(s *server) { s.restartIfExited(t) })
	t.Logf("%d writes in %d keys", w.sent, len(w.counters))
}

// runLeaderDiskFailure fills the leader's fillDir under load and waits for another server to take over. It then frees the space,
// calls repair and verifies every acknowledged write.
func runLeaderDiskFailure(t *testing.T, servers cluster, fillDir func(*server) string, repair func(*server)) *workload {
	t.Helper()
	servers.start(t)
	w := &workload{servers: servers}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	time.Sleep(time.Second)

	victim := servers.leader(t)
	free := proccluster.FillDisk(t, fillDir(victim))
	others := servers.without(victim)
	start := time.Now()
	others.leader(t)
	elapsed := time.Since(start)
	a := <-w.nextAck()
	t.Logf("new leader elected %s after the disk of %s began to fail; first write accepted after %s", elapsed.Round(time.Millisecond), victim.Name,
		a.end.Sub(start).Round(time.Millisecond))
	time.Sleep(3 * time.Second)
	w.verify(t, others)
	free()
	repair(victim)
	time.Sleep(time.Second)
	cancel()
	<-done
	w.verify(t, servers)
	victim.Kill()
	checkDiskErrorLogged(t, victim)
	return w
}

const (
	noSpace  = "no space left on device"
	readOnly = "read-only file system" // the kernel remounts a file system read-only when its metadata writes fail
)

// checkDiskErrorLogged checks that a stopped server logged the disk error.
func checkDiskErrorLogged(t *testing.T, s *server) {
	t.Helper()
	if log := s.Log(); !strings.Contains(log, noSpace) && !strings.Contains(log, readOnly) {
		t.Errorf("%s did not log the disk error", s.Name)
	}
}

// TestAllDisksFull fills the disk of every server. No acknowledged write may be lost, and writes must resume once space is freed.
func TestAllDisksFull(t *testing.T) {
	servers := newSmallCluster(t)
	servers.start(t)
	w := &workload{servers: servers}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	time.Sleep(time.Second)

	var frees []func()
	for _, s := range servers {
		frees = append(frees, proccluster.FillDisk(t, s.dir))
	}
	time.Sleep(6 * time.Second)
	if servers[0].Put("large", strings.Repeat("x", 500<<10)) == nil {
		t.Error("a write of 500 kB was acknowledged although all disks are full")
	}
	for i, s := range servers {
		frees[i]()
		s.restartIfExited(t)
	}
	start := time.Now()
	select {
	case <-w.nextAck():
		t.Logf("a write is accepted %s after space was freed", time.Since(start).Round(time.Millisecond))
	case <-time.After(30 * time.Second):
		t.Error("no write was accepted within 30 s after space was freed")
	}
	cancel()
	<-done
	w.verify(t, servers)
	reported := 0
	for _, s := range servers {
		s.Kill()
		if strings.Contains(s.Log(), noSpace) {
			reported++
		}
	}
	if reported == 0 {
		t.Error("no server logged the disk error")
	}
}
