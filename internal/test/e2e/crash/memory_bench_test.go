//go:build e2e

package crash

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// The benchmarks in this file measure one operation each, whatever b.N is: see `make bench SUITE=memory`.

// Small values are the worst case for a delete, because the tombstones take nearly as much memory as the keys.
const smallValue = 8 // bytes

// The most keys that one request may delete.
const largestDelete, largestDeleteWithHistory = 250_000, 50_000

func BenchmarkMemoryOfMillionKeys(b *testing.B) {
	s, snapshot := startForMemory(b, "wal"), writeConsulSnapshot(b, million, smallValue)
	use := s.measure(b, func() { s.restore(b, snapshot) })
	use.check(b, "restore into an empty server", use.limit())
	use = s.measure(b, func() { s.restore(b, snapshot) })
	use.check(b, "restore into a running server", use.restoreLimit())
	use = s.measure(b, func() { s.restart(b) })
	use.check(b, "restart from a snapshot", use.limit())
}

func BenchmarkMemoryOfDelete(b *testing.B) {
	s := startWithKeys(b, largestDelete)
	s.measureDelete(b, func() { s.mustRequest(b, "DELETE", "/v1/kv/app/?recurse", "") })
}

func BenchmarkMemoryOfTransaction(b *testing.B) {
	s := startWithKeys(b, largestDelete)
	s.measureDelete(b, func() { s.mustRequest(b, "PUT", "/v1/txn", `[{"KV": {"Verb": "delete-tree", "Key": "app/"}}]`) })
}

func BenchmarkMemoryWithHistory(b *testing.B) {
	s := startWithKeys(b, largestDeleteWithHistory)
	s.mustRequest(b, "PUT", "/v1/kv-history/settings/app/", "{}")
	s.measureDelete(b, func() { s.mustRequest(b, "DELETE", "/v1/kv/app/?recurse", "") })
	use := s.measure(b, func() { s.mustRequest(b, "DELETE", "/v1/kv-history/revisions/app/?recurse", "") })
	use.check(b, "purge", use.limit())
}

func BenchmarkMemoryWithWatchers(b *testing.B) {
	s := startWithKeys(b, largestDelete)
	var watchers sync.WaitGroup
	for _, query := range []string{"recurse", "keys"} {
		path := "/v1/kv/app/?" + query
		index := s.watch(b, path)
		s.watch(b, path+"&wait=1ms&index="+index) // the result is cached before the first measurement
		for range 10 {
			watchers.Go(func() { s.watch(b, path+"&index="+index) })
		}
	}
	s.measureDelete(b, func() {
		s.mustRequest(b, "DELETE", "/v1/kv/app/?recurse", "")
		watchers.Wait()
	})
}

func BenchmarkMemoryOfLargeLog(b *testing.B) {
	for _, backend := range []string{"wal", "boltdb"} {
		b.Run(backend, func(b *testing.B) {
			s := startForMemory(b, backend)
			s.writeLargeLog(b)
			use := s.measure(b, func() { s.restart(b) })
			use.check(b, "restart", use.limit())
		})
	}
}

func BenchmarkMemoryOfFollower(b *testing.B) {
	servers := newCluster(b)
	for _, s := range servers {
		s.configureForMemory("wal")
	}
	servers.start(b)
	leader, follower := servers.leader(b), servers[0]
	if follower == leader {
		follower = servers[1]
	}
	var sender memoryUse
	receiver := follower.measure(b, func() {
		follower.Kill()
		leader.writeLargeLog(b)
		sender = leader.measure(b, func() { follower.restart(b) })
	})
	sender.check(b, "leader sends the log", sender.limit())
	receiver.check(b, "follower catches up", receiver.limit())
	use := follower.measure(b, func() { follower.restart(b) })
	use.check(b, "follower restarts", use.limit())
}

// configureForMemory selects the default Raft settings, under which these benchmarks cause no automatic snapshot.
func (s *server) configureForMemory(backend string) {
	s.HTTP.Timeout = 5 * time.Minute
	s.Set(map[string]any{"enable_debug": true, "raft_logstore": map[string]any{"backend": backend}, "raft_snapshot_threshold": 16384,
		"raft_snapshot_interval": "30s", "raft_trailing_logs": 10240, "performance": map[string]any{"raft_multiplier": 5}})
}

func startForMemory(b *testing.B, backend string) *server {
	s := newServer(b, "server", b.TempDir())
	s.configureForMemory(backend)
	cluster{s}.start(b)
	return s
}

// startWithKeys starts a server with keys under app/. It restarts it, so that no garbage of the import is resident.
func startWithKeys(b *testing.B, keys int) *server {
	s := startForMemory(b, "wal")
	s.restore(b, writeConsulSnapshot(b, keys, smallValue))
	s.restart(b)
	return s
}

// measureDelete checks a delete of app/, and a restart that replays it. Both start from the state with the keys.
func (s *server) measureDelete(b *testing.B, remove func()) {
	use := s.measure(b, remove)
	use.check(b, "delete", use.limit())
	replay := s.measure(b, func() { s.restart(b) })
	replay.before = use.before
	replay.check(b, "replay of the delete", replay.limit())
	if err := s.Call("GET", "/v1/kv/app/?keys&separator=/", nil, nil); !notFound(err) {
		b.Errorf("listing the deleted keys: got %v, want status 404", err)
	}
}

// writeLargeLog overwrites one key with 550 MB in all.
func (s *server) writeLargeLog(b *testing.B) {
	value := strings.Repeat("v", 500_000)
	for i := range 1100 {
		s.mustRequest(b, "PUT", "/v1/kv/state", fmt.Sprint(i, value))
	}
}

// restart kills and starts the server, and waits until it has applied the whole log. Only then does it pass the readiness check.
func (s *server) restart(b *testing.B) {
	proccluster.Must(b, s.Restart())
	proccluster.Must(b, s.Await(s.HTTP.Timeout, func() error { return s.Call("GET", "/v1/agent/ready", nil, nil) }))
}

// watch sends a query and returns the index of its result. It may run in any goroutine.
func (s *server) watch(b *testing.B, path string) string {
	response, err := s.HTTP.Get(s.URL + path)
	if err != nil {
		b.Error(err)
		return ""
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		b.Error(err)
	}
	return response.Header.Get("X-Consul-Index")
}

func (s *server) mustRequest(b *testing.B, method, path, body string) {
	b.Helper()
	proccluster.Must(b, s.Call(method, path, body, nil))
}
