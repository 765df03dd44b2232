//go:build e2e

package crash

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A server is an agent with small WAL segments and frequent snapshots, so that a short run covers segment rotation and log
// compaction. CRASH_LOG sets its log level.
type server struct {
	*proccluster.Agent
	dir     string // holds the data directory
	keyFile string // at-rest key file, if any
}

func newServer(t testing.TB, name, dir string) *server {
	t.Helper()
	s := &server{dir: dir}
	s.Agent = proccluster.NewAgent(t, name, map[string]any{
		"server": true, "bootstrap_expect": 1, "data_dir": s.dataDir(), "performance": map[string]any{"raft_multiplier": 1},
		"raft_logstore": map[string]any{"wal": map[string]any{"segment_size_mb": 1}}, "raft_snapshot_threshold": 1500,
		"raft_snapshot_interval": "200ms", "raft_trailing_logs": 500, "log_level": cmp.Or(os.Getenv("CRASH_LOG"), "WARN"),
	})
	s.HTTP.Timeout = 10 * time.Second
	return s
}

func (s *server) dataDir() string { return filepath.Join(s.dir, "data") }

// useKeyFile enables encryption at rest, unless path is empty.
func (s *server) useKeyFile(path string) {
	if s.keyFile = path; path != "" {
		s.Settings["encryption_at_rest"] = map[string]any{"key_file": path}
	}
}

// waitWritable waits up to 30 seconds until the server accepts a write. An error includes the server's log.
func (s *server) waitWritable() error {
	return s.Await(30*time.Second, func() error { return s.Put("ready", "1") })
}

// get decodes the JSON response for path into out. A 404 leaves out unchanged.
func (s *server) get(t *testing.T, path string, out any) {
	t.Helper()
	if err := s.Call("GET", path, nil, out); !notFound(err) {
		proccluster.Must(t, err)
	}
}

func notFound(err error) bool {
	response, ok := errors.AsType[*proccluster.StatusError](err)
	return ok && response.Status == http.StatusNotFound
}
