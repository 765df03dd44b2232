//go:build bench && linux

package latency

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// mostKeys is the largest delete under KV history that servers accept.
const mostKeys = 50_000

// BenchmarkDelete times a recursive delete of keys that have KV history, and its rollback.
func BenchmarkDelete(b *testing.B) {
	for _, keys := range []int{20_000, mostKeys} {
		b.Run(fmt.Sprint(keys, "-keys"), func(b *testing.B) {
			c := startCluster(b, proccluster.Binary())
			a, leader, follower := c.Client(0), c.Leader(), c.Follower()
			timeCommand(b, a, "kv", "import", importFile(b, keys))
			timeCommand(b, a, "kv", "history-config", "enable", "service-")
			if keys == mostKeys {
				checkRefusal(b, a)
			}
			proccluster.Must(b, a.Put("marker", ""))
			var marker []struct{ ModifyIndex uint64 }
			proccluster.Must(b, a.Call("GET", "/v1/kv/marker", nil, &marker))
			measure := func(args ...string) func(*testing.B) {
				return func(b *testing.B) {
					before := leader.Usage().CPU
					stop := writeMeanwhile(b, follower)
					defer stop()
					release := lockMeanwhile(b, a)
					defer release()
					benchCommand(b, a, args...)
					b.ReportMetric((leader.Usage().CPU - before).Seconds(), "leader-cpu-s")
					if !leader.IsLeader() {
						b.Error("the leader has changed")
					}
				}
			}
			b.Run("delete", measure("kv", "delete", "-recurse", "service-"))
			b.Run("rollback", measure("kv", "rollback", "-recurse", "-yes", fmt.Sprint("-to=", marker[0].ModifyIndex), "service-"))
		})
	}
}

// checkRefusal checks that both kinds of recursive delete are refused with one key more than mostKeys.
func checkRefusal(b *testing.B, a *proccluster.Agent) {
	proccluster.Must(b, a.Put("service-extra", ""))
	for _, err := range []error{
		a.Call("DELETE", "/v1/kv/service-?recurse", nil, nil),
		a.Call("PUT", "/v1/txn", `[{"KV": {"Verb": "delete-tree", "Key": "service-"}}]`, nil),
	} {
		if refusal, ok := errors.AsType[*proccluster.StatusError](err); !ok || refusal.Status != http.StatusBadRequest {
			b.Fatalf("deleting %d keys: got %v, want status 400", mostKeys+1, err)
		}
	}
	proccluster.Must(b, a.Call("DELETE", "/v1/kv/service-extra", nil, nil))
}

// writeMeanwhile writes another key ten times a second until stop, which reports the slowest write. No write may fail.
func writeMeanwhile(b *testing.B, a *proccluster.Agent) (stop func()) {
	stopped, result := make(chan struct{}), make(chan time.Duration)
	go func() {
		var slowest time.Duration
		for {
			start := time.Now()
			if err := a.Put("bystander", start.String()); err != nil {
				b.Error(err)
			}
			slowest = max(slowest, time.Since(start))
			select {
			case <-time.After(100 * time.Millisecond):
			case <-stopped:
				result <- slowest
				return
			}
		}
	}()
	return func() {
		close(stopped)
		b.ReportMetric((<-result).Seconds(), "slowest-write-s")
	}
}

// lockMeanwhile runs a job under "lictor lock" until release, which fails if the job has ended.
func lockMeanwhile(b *testing.B, a *proccluster.Agent) (release func()) {
	cmd := a.CLI("lock", "job", "echo held && exec sleep 3600").Cmd(b.Context())
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	proccluster.Must(b, err)
	proccluster.Must(b, cmd.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	proccluster.Must(b, err)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	return func() {
		select {
		case err := <-ended:
			b.Errorf("the lock was lost: %v\n%s", err, &stderr)
		case <-time.After(2 * time.Second): // a lost lock ends its job sooner
			proccluster.Must(b, cmd.Process.Signal(syscall.SIGTERM))
			<-ended
		}
	}
}
