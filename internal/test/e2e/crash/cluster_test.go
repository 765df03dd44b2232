//go:build e2e

package crash

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A cluster is a list of servers in one datacenter.
type cluster []*server

// newCluster returns three servers that are not started yet. They use dirs, if given, as their directories.
func newCluster(t testing.TB, dirs ...string) cluster {
	t.Helper()
	var servers cluster
	var join []string
	for i := range 3 {
		if len(dirs) == i {
			dirs = append(dirs, t.TempDir())
		}
		s := newServer(t, fmt.Sprint("s", i+1), dirs[i])
		servers, join = append(servers, s), append(join, s.Addr("serf_lan"))
	}
	for _, s := range servers {
		s.Set(map[string]any{"bootstrap_expect": 3, "retry_join": join})
	}
	return servers
}

// start starts all servers and waits until each accepts a write.
func (servers cluster) start(t testing.TB) {
	t.Helper()
	for _, s := range servers {
		proccluster.Must(t, s.Start())
	}
	for _, s := range servers {
		proccluster.Must(t, s.waitWritable())
	}
}

// leader waits up to 30 seconds until a server reports itself as the leader, and returns that server.
func (servers cluster) leader(t testing.TB) (leader *server) {
	t.Helper()
	proccluster.Must(t, proccluster.Poll(30*time.Second, func() error {
		for _, leader = range servers {
			if leader.IsLeader() {
				return nil
			}
		}
		return errors.New("no leader elected")
	}))
	return leader
}

// without returns all servers except s.
func (servers cluster) without(s *server) cluster {
	return slices.DeleteFunc(slices.Clone(servers), func(o *server) bool { return o == s })
}
