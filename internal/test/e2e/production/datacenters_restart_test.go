//go:build e2e && linux

package production

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/test/kit/proccluster"
)

// TestDatacentersRestartWithoutPrimary restarts all agents of a secondary at once, while its primary does not respond.
func TestDatacentersRestartWithoutPrimary(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		servers := []string{dc2, "10.1.0.2", "10.1.0.3"}
		agents := append([]string{dc2Client}, servers...)
		f := startFederation(t, "", agents...)
		f.addDatacenter(t, dc2)
		f.enroll(t, dc2, "server", servers[1:]...)
		f.enroll(t, dc2, "client", dc2Client)
		f.awaitHealthy(t, dc1, dc2Client)

		const started = "the job started"
		job := proccluster.StartDaemon(t, "lictor lock", f.command(dc2Client, "lock", "job", "echo "+started+"; exec sleep infinity"))
		proccluster.Must(t, job.WaitLog(started))
		holder := f.lockHolder(t)
		f.cutOff(1, true)
		f.kill(dc1)

		step(t, "Servers", func(t *testing.T) {
			if failures := f.restartUnderLoad(t, servers); len(failures) > 0 {
				t.Errorf("%d writes failed, the first with: %v", len(failures), failures[0])
			}
			if now := f.lockHolder(t); now != holder || !job.Running() {
				t.Errorf("the lock changed from %s to %s. The job printed:\n%s", holder, now, job.LogTail())
			}
		})
		proccluster.Must(t, job.Crash()) // it keeps its lock only if its own agent is back within 3 s

		step(t, "AllAgents", func(t *testing.T) {
			for _, err := range f.restartUnderLoad(t, agents) {
				if statusCode(err) != 0 { // only a connection to the client agent may fail
					t.Errorf("a write failed: %v", err)
				}
			}
		})
	})
}

// lockHolder describes the lock of the job. The result changes if the lock is released, even if the same session acquires it again.
func (f *federation) lockHolder(t *testing.T) string {
	t.Helper()
	var entries []struct {
		Session   string
		LockIndex uint64
	}
	proccluster.Must(t, f.call(dc2Client, "GET", "/v1/kv/job/.lock", nil, &entries))
	return fmt.Sprintf("%+v", entries)
}

// restartUnderLoad restarts agents of dc2 at once while its client agent writes new keys. It fails the test if an acknowledged write
// is lost, and returns the errors of the others.
func (f *federation) restartUnderLoad(t *testing.T, addrs []string) (failures []error) {
	restarted := make(chan struct{})
	var written []string
	var writer sync.WaitGroup
	write := func() {
		key := fmt.Sprint("load/", time.Now().UnixNano())
		if err := f.call(dc2Client, "PUT", "/v1/kv/"+key, "value", nil); err != nil {
			failures = append(failures, err)
		} else {
			written = append(written, key)
		}
	}
	writer.Go(func() {
		for ticks := time.Tick(50 * time.Millisecond); !retry.Closed(restarted); <-ticks {
			write()
		}
	})
	stop := sync.OnceFunc(func() { close(restarted); writer.Wait() })
	defer stop()
	start := time.Now()
	f.restart(t, addrs...)
	t.Logf("%d agents restarted in %.1f s", len(addrs), time.Since(start).Seconds())
	f.awaitSpareServer(t, dc2)
	stop()

	t.Logf("%d writes were acknowledged, and %d failed", len(written), len(failures))
	var stored []string
	proccluster.Must(t, f.call(dc2Client, "GET", "/v1/kv/load/?keys&consistent", nil, &stored))
	if lost := slices.DeleteFunc(written, func(key string) bool { return slices.Contains(stored, key) }); len(lost) > 0 {
		t.Errorf("acknowledged writes are lost: %q", lost)
	}
	return failures
}
