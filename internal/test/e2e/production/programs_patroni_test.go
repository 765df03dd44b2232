//go:build e2e && linux

package production

import (
	"fmt"
	"strings"

	"lictor/internal/test/kit/patroni"
	"lictor/internal/test/kit/proccluster"
)

// The primary demotes itself if it cannot reach Lictor for retry_timeout.
const patroniTiming = "ttl: 40, loop_wait: 2, retry_timeout: 18"

type patroniNode struct {
	proccluster.Daemon
	member patroni.Member
}

func testPatroni(h *programHost) {
	settings := h.settings("patroni.yaml")
	start := func(name string, index int, role string) patroniNode {
		h.Helper()
		member := patroni.Member{Name: name, Index: index}
		config := h.write(name+".yaml", member.Config(h.dir, patroniTiming)+settings)
		node := patroniNode{h.start(name, "patroni", config), member}
		h.awaitPassing("postgres", role, "postgres/"+name)
		return node
	}
	primary := start("first", 0, "primary")
	replica := start("second", 1, "replica")
	primary.execute(h, "CREATE TABLE events (id serial, name text); INSERT INTO events (name) VALUES ('before')")
	replica.awaitEvents(h, "before")

	h.retainsLock(patroni.LeaderKey)
	if strings.Contains(strings.ToLower(primary.Log()), "demot") {
		h.Error("the primary demoted itself")
	}
	h.awaitPassing("postgres", "primary", "postgres/first")
	primary.execute(h, "INSERT INTO events (name) VALUES ('after')")
	replica.awaitEvents(h, "before after")

	proccluster.Must(h, primary.Crash())
	h.awaitPassing("postgres", "primary", "postgres/second")
	// The service has its tag as soon as the promotion is requested.
	replica.await(h, "SELECT pg_is_in_recovery()", "f")
	replica.execute(h, "INSERT INTO events (name) VALUES ('failover')")
	replica.awaitEvents(h, "before after failover")
}

func (n patroniNode) query(h *programHost, sql string) (string, error) {
	out, err := h.command("psql", n.member.QueryArgs(sql)...).Run()
	return strings.TrimSpace(out), err
}

func (n patroniNode) execute(h *programHost, sql string) {
	h.Helper()
	_, err := n.query(h, sql)
	proccluster.Must(h, err)
}

// await waits until a query has a result.
func (n patroniNode) await(h *programHost, sql, want string) {
	h.Helper()
	h.await(n.Daemon, fmt.Sprintf("%q returns %q", sql, want), func() error {
		got, err := n.query(h, sql)
		if err == nil && got != want {
			return fmt.Errorf("it returns %q", got)
		}
		return err
	})
}

func (n patroniNode) awaitEvents(h *programHost, names string) {
	h.Helper()
	n.await(h, "SELECT string_agg(name, ' ' ORDER BY id) FROM events", names)
}
