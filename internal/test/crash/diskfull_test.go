//go:build crash

package crash

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"
)

// restartIfExited starts the server again if its process has exited.
func (s *server) restartIfExited(t *testing.T) {
	t.Helper()
	select {
	case <-s.exited:
		t.Logf("%s exited: %s", s.name, s.log)
		s.start(t)
	default:
	}
}

// TestLeaderWithFullDisk fills the leader's disk under load. Another server must take over, and the old leader must log the cause
// and catch up once space is freed.
func TestLeaderWithFullDisk(t *testing.T) {
	servers := newCluster(t, smallDisk(t, "24m"), smallDisk(t, "24m"), smallDisk(t, "24m"))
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
	fillCtx, stop := context.WithCancel(ctx)
	fillDone := make(chan struct{})
	go func() { fillDisk(fillCtx, t, fillDir(victim)); close(fillDone) }() // stops when fillCtx is canceled
	others := servers.without(victim)
	start := time.Now()
	for !others[0].isLeader() && !others[1].isLeader() {
		if time.Since(start) > 30*time.Second {
			t.Fatalf("no failover after the leader's disk failed: %s", victim.log)
		}
		time.Sleep(5 * time.Millisecond)
	}
	elapsed := time.Since(start)
	a := <-w.nextAck()
	t.Logf("new leader elected %s after the disk of %s began to fail; first write accepted after %s", elapsed.Round(time.Millisecond), victim.name,
		a.end.Sub(start).Round(time.Millisecond))
	time.Sleep(3 * time.Second)
	w.verify(t, others)
	stop()
	<-fillDone
	freeSpace(t, fillDir(victim))
	repair(victim)
	time.Sleep(time.Second)
	cancel()
	<-done
	w.verify(t, servers)
	victim.kill()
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
	if logs := s.allLogs(); !strings.Contains(logs, noSpace) && !strings.Contains(logs, readOnly) {
		t.Errorf("%s did not log the disk error: %s", s.name, s.allLogs())
	}
}

// TestAllDisksFull fills the disk of every server. No acknowledged write may be lost, and writes must resume once space is freed.
func TestAllDisksFull(t *testing.T) {
	servers := newCluster(t, smallDisk(t, "24m"), smallDisk(t, "24m"), smallDisk(t, "24m"))
	servers.start(t)
	w := &workload{servers: servers}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { w.run(ctx); close(done) }() // stops when ctx is canceled
	time.Sleep(time.Second)

	fillCtx, stop := context.WithCancel(ctx)
	fillDone := make(chan struct{}, len(servers))
	for _, s := range servers {
		go func() { fillDisk(fillCtx, t, s.dir); fillDone <- struct{}{} }() // stops when fillCtx is canceled
	}
	time.Sleep(6 * time.Second)
	if status, body, err := servers[0].request("PUT", "/v1/kv/large", strings.Repeat("x", 500<<10)); err == nil && status == http.StatusOK {
		t.Errorf("a write of 500 kB was acknowledged although all disks are full: %s", body)
	}
	stop()
	for range servers {
		<-fillDone
	}
	for _, s := range servers {
		freeSpace(t, s.dir)
		s.restartIfExited(t)
	}
	start := time.Now()
	select {
	case <-w.nextAck():
		t.Logf("a write is accepted %s after space was freed", time.Since(start).Round(time.Millisecond))
	case <-time.After(30 * time.Second):
		for _, s := range servers {
			t.Logf("%s: %s", s.name, s.log)
		}
		t.Error("no write was accepted within 30 s after space was freed")
	}
	cancel()
	<-done
	w.verify(t, servers)
	reported := 0
	for _, s := range servers {
		s.kill()
		if strings.Contains(s.allLogs(), noSpace) {
			reported++
		}
	}
	if reported == 0 {
		t.Error("no server logged the disk error")
	}
}
