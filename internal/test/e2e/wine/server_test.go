//go:build e2e

package wine

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A server is a persistent server with the data directory C:\NAME.
type server struct {
	agent
	process process
	name    string
}

// configureServer writes the configuration of a server. Its log is short, so that a server that falls behind needs a snapshot.
func (w prefix) configureServer(t *testing.T, name, extra string) *server {
	return &server{name: name, agent: w.configure(t, name, `server = true
retry_interval = "1s"
raft_trailing_logs = 5
performance { raft_multiplier = 2 }
autopilot { cleanup_dead_servers = false, server_stabilization_time = "1s" }
`+extra)}
}

func (s *server) args() []string {
	return []string{exe, "agent", `-config-file=C:\` + s.name + ".hcl", `-data-dir=C:\` + s.name}
}

func (w prefix) startServer(t *testing.T, name, extra string) *server {
	s := w.configureServer(t, name, extra)
	s.process = w.start(t, s.args()...)
	return s
}

func (s *server) restart(t *testing.T) {
	t.Helper()
	s.process.Kill()
	// Wine 8 can keep the socket of a killed process open. The datagram is meant to end a read that is pending on it.
	for _, addr := range []string{s.serf, s.dns} {
		proccluster.Must(t, proccluster.Poll(timeout, func() error {
			l, err := net.ListenPacket("udp", addr)
			if err == nil {
				return l.Close()
			}
			t.Logf("waiting for Wine to release %s", addr)
			if conn, err := net.Dial("udp", addr); err == nil {
				_, _ = conn.Write([]byte{0}) // the next poll shows the result
				_ = conn.Close()
			}
			return err
		}))
	}
	proccluster.Must(t, s.process.Start())
}

// write repeats a KV write until the cluster acknowledges it.
func (s *server) write(t *testing.T, key, value string) {
	t.Helper()
	proccluster.Must(t, s.process.Await(timeout, func() error { return s.Put(key, value) }))
}

// snapshot makes this server take a Raft snapshot and truncate its log. A follower does not forward the request.
func (s *server) snapshot(t *testing.T) {
	t.Helper()
	proccluster.Must(t, s.process.Await(timeout, func() error { return s.Call(http.MethodGet, "/v1/snapshot", nil, nil) }))
}

// installedSnapshots counts the snapshots that this server has received from a leader.
func (s *server) installedSnapshots() int {
	return strings.Count(s.process.Log(), "Installed remote snapshot")
}

// expectSnapshotAfter waits until this server has received more than count snapshots. Raft logs each after it has restored the keys.
func (s *server) expectSnapshotAfter(t *testing.T, count int) {
	t.Helper()
	proccluster.Must(t, s.process.Await(timeout, func() error {
		if s.installedSnapshots() <= count {
			return fmt.Errorf("%s did not catch up from a snapshot", s.name)
		}
		return nil
	}))
}

// awaitLeader returns the leader once all servers are voters.
func awaitLeader(t *testing.T, servers ...*server) (leader *server) {
	t.Helper()
	proccluster.Must(t, proccluster.Poll(timeout, func() error {
		var config struct {
			Servers []struct {
				Node          string
				Leader, Voter bool
			}
		}
		err := servers[0].Call(http.MethodGet, "/v1/operator/raft/configuration", nil, &config)
		leader = nil
		voters := 0
		for _, peer := range config.Servers {
			if i := slices.IndexFunc(servers, func(s *server) bool { return s.name == peer.Node }); i >= 0 && peer.Voter {
				voters++
				if peer.Leader {
					leader = servers[i]
				}
			}
		}
		if leader == nil || voters != len(servers) {
			return errors.Join(err, fmt.Errorf("want a leader among %d voters, got %+v", len(servers), config.Servers))
		}
		return nil
	}))
	return leader
}

// A writer writes new keys through each server, and records those that were acknowledged.
type writer struct {
	stop func() // waits for the writes in flight

	mu    sync.Mutex // guards acked
	acked []string
}

func startWriter(t *testing.T, servers []*server) *writer {
	var group sync.WaitGroup
	done := make(chan struct{})
	w := &writer{stop: sync.OnceFunc(func() { close(done); group.Wait() })}
	t.Cleanup(w.stop)
	for _, s := range servers {
		group.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				case <-time.After(10 * time.Millisecond):
				}
				if key := fmt.Sprintf("load/%s/%d", s.name, i); s.Put(key, "value") == nil {
					w.mu.Lock()
					w.acked = append(w.acked, key)
					w.mu.Unlock()
				}
			}
		})
	}
	return w
}

func (w *writer) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// awaitProgress waits for more writes than the servers keep in their logs after a snapshot.
func (w *writer) awaitProgress(t *testing.T) {
	t.Helper()
	want := len(w.keys()) + 20
	proccluster.Must(t, proccluster.Poll(timeout, proccluster.True(func() bool { return len(w.keys()) >= want })))
}

// expectKeys waits until a server's own replica has all keys.
func (s *server) expectKeys(t *testing.T, keys []string) {
	t.Helper()
	proccluster.Must(t, s.process.Await(timeout, func() error {
		var stored []string
		if err := s.Call(http.MethodGet, "/v1/kv/?keys&stale", nil, &stored); err != nil {
			return err
		}
		for _, key := range keys {
			if _, found := slices.BinarySearch(stored, key); !found {
				return fmt.Errorf("the acknowledged key %s is missing", key)
			}
		}
		return nil
	}))
}

func testKills(t *testing.T, w prefix) {
	servers := []*server{w.startServer(t, "kills1", "bootstrap_expect = 3")}
	for _, name := range []string{"kills2", "kills3"} {
		servers = append(servers, w.startServer(t, name, fmt.Sprintf("bootstrap_expect = 3, retry_join = [%q]", servers[0].serf)))
	}
	awaitLeader(t, servers...)
	load := startWriter(t, servers)
	for range 3 {
		load.awaitProgress(t)
		leader := awaitLeader(t, servers...)
		leader.process.Kill()
		load.awaitProgress(t)
		for _, s := range servers {
			if s != leader { // either survivor may lead
				s.snapshot(t)
			}
		}
		before := leader.installedSnapshots()
		leader.restart(t)
		leader.expectKeys(t, load.keys())
		leader.expectSnapshotAfter(t, before)
	}

	load.awaitProgress(t)
	for _, s := range servers {
		s.process.Kill()
	}
	for _, s := range servers {
		s.restart(t)
	}
	load.awaitProgress(t)
	load.stop()
	for _, s := range servers {
		s.expectKeys(t, load.keys())
	}
	w.start(t, exe, "operator", "verify", servers[0].flag()).expect(t, 0, "")
	t.Logf("%d writes were acknowledged", len(load.keys()))
}

// testMixed replicates and restores in both directions between Windows and Linux, and then recovers without the Linux server.
func testMixed(t *testing.T, w prefix) {
	windows := w.startServer(t, "mixed-windows", "bootstrap_expect = 1")
	windows.write(t, "key", "saved")
	w.start(t, exe, "snapshot", "save", windows.flag(), `C:\mixed.snap`).expect(t, 0, "Saved")
	linux := w.configureServer(t, "mixed-linux", fmt.Sprintf("retry_join = [%q]", windows.serf))
	linux.process = start(t, proccluster.Command{Path: proccluster.Binary(),
		Args: []string{"agent", "-config-file=" + w.path(linux.name+".hcl"), "-data-dir=" + w.path(linux.name)}})

	for _, leader := range []*server{windows, linux} {
		for deadline := time.Now().Add(timeout); awaitLeader(t, windows, linux) != leader; {
			err := windows.Call(http.MethodPost, "/v1/operator/raft/transfer-leader", nil, nil)
			if time.Now().After(deadline) {
				t.Fatalf("%s did not become the leader: %v", leader.name, err)
			}
		}
		for _, s := range []*server{windows, linux} {
			s.write(t, "key", "changed by "+s.name)
			windows.await(t, "kv/key?raw&stale", s.name)
			linux.await(t, "kv/key?raw&stale", s.name)
		}
		w.start(t, exe, "snapshot", "restore", windows.flag(), `C:\mixed.snap`).expect(t, 0, "Restored")
		windows.await(t, "kv/key?raw&stale", "saved")
		linux.await(t, "kv/key?raw&stale", "saved")
	}

	windows.write(t, "key", "before recovery")
	linux.process.Kill()
	windows.process.Kill()
	id := strings.TrimSpace(w.read(windows.name + "/node-id"))
	w.write(t, windows.name+"/raft/peers.json", fmt.Sprintf(`[{"id": %q, "address": %q}]`, id, windows.rpc))
	windows.restart(t)
	windows.write(t, "recovered", "")
	windows.await(t, "kv/key?raw", "before recovery")
	if w.read(windows.name+"/raft/peers.json") != "" {
		t.Error("peers.json is still there, so the next start would repeat the recovery")
	}

	windows.process.Kill()
	w.start(t, exe, "operator", "raft", "recover", "-yes", `-data-dir=C:\`+windows.name, "-server="+id+"="+windows.rpc).expect(t, 0, "")
	windows.restart(t)
	windows.await(t, "kv/key?raw", "before recovery")
}

func testEncryption(t *testing.T, w prefix) {
	oldKey, newKey := proccluster.Run(t, proccluster.Binary(), "keygen"), proccluster.Run(t, proccluster.Binary(), "keygen")
	w.write(t, "at-rest.keys", oldKey)
	s := w.startServer(t, "encrypted", `bootstrap_expect = 1, encryption_at_rest { key_file = "C:/at-rest.keys" }`)
	s.write(t, "snapshot", "secret in the snapshot")
	w.start(t, exe, "snapshot", "save", s.flag(), `C:\encrypted.snap`).expect(t, 0, "Saved")
	w.start(t, exe, "snapshot", "restore", s.flag(), `C:\encrypted.snap`).expect(t, 0, "Restored")

	w.write(t, "at-rest.keys", newKey+"\n"+oldKey)
	w.start(t, exe, "operator", "at-rest", "rotate", s.flag()).expect(t, 0, "")
	s.write(t, "log", "secret in the log")
	w.write(t, "at-rest.keys", newKey)
	s.restart(t)
	s.await(t, "kv/snapshot?raw", "secret in the snapshot")
	s.await(t, "kv/log?raw", "secret in the log")

	s.process.Kill()
	proccluster.Must(t, filepath.WalkDir(w.path(s.name), func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if strings.Contains(string(content), "secret in the") {
			t.Errorf("%s holds plaintext", path)
		}
		return err
	}))
}

// testStorage covers the refusal of the WAL and the deletion of old snapshots.
func testStorage(t *testing.T, w prefix) {
	const refusal = `the "wal" log store does not work on Windows`
	s := w.configureServer(t, "storage", "bootstrap_expect = 1")
	w.write(t, "wal.hcl", `raft_logstore { backend = "wal" }`)
	w.start(t, append(s.args(), `-config-file=C:\wal.hcl`)...).expect(t, 1, refusal)
	s.process = w.start(t, s.args()...) // removing the setting is enough
	s.write(t, "key", "value")

	// A snapshot that is open when it is reaped loses only its metadata.
	snapshots := s.name + "/raft/snapshots/"
	proccluster.Must(t, os.Mkdir(w.path(snapshots+"1-1-1"), 0o755))
	w.write(t, snapshots+"1-1-1/state.bin", "data")
	for i := range 4 {
		s.write(t, "key", fmt.Sprint(i))
		s.snapshot(t)
	}
	if entries, err := os.ReadDir(w.path(snapshots)); err != nil || len(entries) != 2 {
		t.Errorf("snapshots on disk: %v, %v; want the latest two", entries, err)
	}

	// A directory from Linux needs one start with BoltDB there.
	moved := w.configureServer(t, "moved", "bootstrap_expect = 1")
	runOnLinux := func(backend string) {
		moved.process = start(t, proccluster.Command{Path: proccluster.Binary(), Args: []string{"agent", "-config-file=" + w.path("moved.hcl"),
			"-data-dir=" + w.path("moved"), fmt.Sprintf("-hcl=raft_logstore { backend = %q }", backend)}})
		moved.write(t, backend, "from Linux")
		moved.process.Kill()
	}
	runOnLinux("wal")
	w.start(t, moved.args()...).expect(t, 1, refusal)
	runOnLinux("boltdb")
	w.start(t, moved.args()...)
	moved.await(t, "kv/wal?raw", "from Linux")
}

// testServerService expects a server that runs as a service to keep its data when it is stopped.
func testServerService(t *testing.T, w prefix) {
	s := w.configureServer(t, "daemon", "bootstrap_expect = 1")
	w.start(t, "sc", "create", s.name, "binPath=", strings.Join(s.args(), " ")).expect(t, 0, "")
	stop := func() {
		w.start(t, "sc", "stop", s.name).expect(t, 0, "")
		await(t, "processes=0", func() string { return fmt.Sprint("processes=", countProcesses(`C:\daemon.hcl`)) })
	}
	w.start(t, "sc", "start", s.name).expect(t, 0, "")
	proccluster.Must(t, proccluster.Poll(timeout, func() error { return s.Put("key", "persisted") }))
	stop()
	w.start(t, "sc", "start", s.name).expect(t, 0, "")
	s.await(t, "kv/key?raw", "persisted")
	stop()
}
