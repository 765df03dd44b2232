//go:build e2e

package chaos

import (
	"context"
	"encoding/json"
	"path/filepath"
	"testing"

	"lictor/internal/test/kit/movedclock"
	"lictor/internal/test/kit/proccluster"
)

// An agent runs the binary on one host.
type agent struct {
	*proccluster.Agent
	*host
	clock *movedclock.Clock // nil means the system clock
	proxy *proxy            // in front of the RPC port; may be nil
}

// newHostAgent returns an agent that runs on h, and keeps its log and data under dir.
func newHostAgent(t *testing.T, h *host, dir string) *agent {
	t.Helper()
	a, err := proccluster.OpenAgent(h.name, filepath.Join(dir, h.name))
	proccluster.Must(t, err)
	a.Close() // releases the reserved ports, which an agent in another namespace does not need
	a.Ports = map[string]int{"dns": -1, "serf_wan": -1, "grpc": -1, "grpc_tls": -1}
	a.Wrapper = enter(h.namespace)
	proccluster.Supervise(t, a.Process)
	return &agent{Agent: a, host: h}
}

// newAgent configures an agent. Small WAL segments and frequent snapshots make a short run exercise segment rotation and log
// compaction.
func (c *cluster) newAgent(t *testing.T, h *host, overrides map[string]any) *agent {
	t.Helper()
	a := newHostAgent(t, h, c.dir)
	a.URL, a.HTTP = "http://"+h.address+":8500", c.http
	a.Set(map[string]any{
		"bind_addr": h.address, "client_addr": "0.0.0.0", "log_level": "DEBUG", "retry_interval": "500ms",
		"performance":   map[string]any{"raft_multiplier": 1, "rpc_hold_timeout": "2s"},
		"raft_logstore": map[string]any{"wal": map[string]any{"segment_size_mb": 1}}, "raft_snapshot_threshold": 1500,
		"raft_snapshot_interval": "1s", "raft_trailing_logs": 500,
	})
	a.Set(overrides)
	return a
}

// request sends a request without a deadline of its own. See API.Do for the results.
func (a *agent) request(method, path, body string) (proccluster.Response, error) {
	return a.Do(context.Background(), method, path, body)
}

func (a *agent) get(path string, into any) error { return a.Call("GET", path, nil, into) }

// stat returns one statistic from /v1/agent/self.
func (a *agent) stat(ctx context.Context, group, name string) (string, error) {
	r, err := a.Do(ctx, "GET", "/v1/agent/self", "")
	if err != nil {
		return "", err
	}
	var self struct{ Stats map[string]map[string]string }
	err = json.Unmarshal([]byte(r.Body), &self)
	return self.Stats[group][name], err
}
