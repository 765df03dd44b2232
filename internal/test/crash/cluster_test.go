//go:build crash

package crash

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"
)

// A cluster is a list of servers in one datacenter.
type cluster []*server

// newCluster returns three servers that are not started yet. They use dirs, if given, as their directories.
func newCluster(t testing.TB, dirs ...string) cluster {
	t.Helper()
	var servers cluster
	var join []string
	for i := range 3 {
		s := newServer(t)
		s.name = fmt.Sprintf("s%d", i+1)
		if len(dirs) > 0 {
			s.dir = dirs[i]
		}
		servers = append(servers, s)
		join = append(join, fmt.Sprintf("127.0.0.1:%d", s.ports[2]))
	}
	for _, s := range servers {
		s.join = join
	}
	return servers
}

// start starts all servers and waits until each accepts a write.
func (servers cluster) start(t testing.TB) {
	t.Helper()
	for _, s := range servers {
		s.start(t)
		t.Cleanup(s.kill)
	}
	for _, s := range servers {
		if _, err := s.waitReady(time.Now()); err != nil {
			for _, other := range servers {
				t.Logf("%s: %s", other.name, other.log)
			}
			t.Fatal(s.name, err)
		}
	}
}

// leader waits until a server reports itself as the leader, and returns that server.
func (servers cluster) leader(t testing.TB) *server {
	t.Helper()
	for start := time.Now(); time.Since(start) < 30*time.Second; time.Sleep(5 * time.Millisecond) {
		for _, s := range servers {
			if s.isLeader() {
				return s
			}
		}
	}
	for _, s := range servers {
		t.Logf("%s: %s", s.name, s.log)
	}
	t.Fatal("no leader elected")
	return nil
}

// isLeader reports whether the server considers itself the leader.
func (s *server) isLeader() bool {
	status, body, err := s.request("GET", "/v1/status/leader", "")
	return err == nil && status == http.StatusOK && string(body) == fmt.Sprintf("\"127.0.0.1:%d\"", s.ports[4])
}

// without returns all servers except s.
func (servers cluster) without(s *server) cluster {
	return slices.DeleteFunc(slices.Clone(servers), func(o *server) bool { return o == s })
}
