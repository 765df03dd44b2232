//go:build e2e

package migration

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// retired is a retry_join list at which no agent listens.
var retired = []string{"127.0.0.1:1"}

// TestOutdatedClusterSettings cuts over with settings that an established Consul cluster runs with, but that form no new cluster.
func TestOutdatedClusterSettings(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		settings  []object // of each server, instead of bootstrap_expect and retry_join
		joins     bool     // retry_join stays
		emptyDirs bool
	}{
		"unequal bootstrap_expect": {settings: []object{{"bootstrap_expect": 2}, {"bootstrap_expect": 3}, {"bootstrap_expect": 5}}},
		"high bootstrap_expect":    {settings: []object{{"bootstrap_expect": 3}, {"bootstrap_expect": 3}}, joins: true},
		"low bootstrap_expect":     {settings: []object{{"bootstrap_expect": 2}, {"bootstrap_expect": 2}, {"bootstrap_expect": 2}}, joins: true},
		"retired retry_join":       {settings: []object{{"bootstrap_expect": 2, "retry_join": retired}, {"bootstrap_expect": 2, "retry_join": retired}}},
		"one bootstrap":            {settings: []object{{}, {"bootstrap": true}, {}}},
		"no settings":              {settings: []object{{}, {}}, emptyDirs: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			servers := startAndReconfigure(c, tc.settings, tc.joins)
			c.check(cutOverInPlace(c, servers, func(s *agent, prompt []string) bool {
				if tc.emptyDirs {
					s.Settings["data_dir"] = c.path(s.Name + "-lictor")
				}
				s.start(c.lictor, "-await-restore", prompt[len(prompt)-1]) // -node-id
				return true
			}))
			for _, s := range servers {
				s.await("GET", "/v1/kv/before?raw", "", "saved")
				s.await("PUT", "/v1/kv/after", s.Name, "true")
			}
		})
	}
}

func TestSeveralBootstrapServersAreRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	servers := startAndReconfigure(c, []object{{"bootstrap": true}, {"bootstrap_expect": 1}}, true)
	const want = "would each form a cluster of their own"
	proccluster.Eventually(c, "the servers have joined each other", func() error { return servers[0].Agent().Join(servers[1].Addr("serf_lan"), false) })
	if out, err := servers[0].migrateCheck(); err == nil || !strings.Contains(out, want) {
		t.Errorf("migrate check: %v\n%s", err, out)
	}
	out, err := c.command(c.lictor, "migrate", "cutover", "-in-place", "-from="+httpAddrs(servers), "-stop-command=false").Run()
	if err == nil || !strings.Contains(out, want) || strings.Contains(out, "Stopping") {
		t.Errorf("migrate cutover: %v\n%s", err, out)
	}
}

// startAndReconfigure forms a Consul cluster, and then restarts one server at a time with other settings.
func startAndReconfigure(c *cluster, settings []object, keepRetryJoin bool) []*agent {
	servers := c.newServers([]string{"old1", "old2", "old3"}[:len(settings)]...)
	for _, s := range servers {
		s.Settings["performance"] = object{"raft_multiplier": 2}
	}
	restartConsul(c, servers)
	createTokens(c, servers[0])
	servers[0].must("PUT", "/v1/kv/before", "saved")
	for i, s := range servers {
		s.stop()
		if delete(s.Settings, "bootstrap_expect"); !keepRetryJoin {
			delete(s.Settings, "retry_join")
		}
		for key, value := range settings[i] {
			s.Settings[key] = value
		}
		restartConsul(c, []*agent{s})
	}
	for _, s := range servers {
		s.await("PUT", "/v1/kv/restarted", s.Name, "true")
	}
	return servers
}
