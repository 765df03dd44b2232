//go:build e2e && linux

package production

import (
	"fmt"
	"strings"

	"lictor/internal/test/kit/proccluster"
)

// patroniMember takes the member's name, its directory, and the ports of the REST API and of PostgreSQL. The primary demotes itself
// if it cannot reach Lictor for retry_timeout. The watchdog is off, because it would reset the machine.
const patroniMember = `
scope: postgres
name: %[1]s
restapi: {listen: "127.0.0.1:%[3]d", connect_address: "127.0.0.1:%[3]d"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: 40, loop_wait: 2, retry_timeout: 18}
  initdb: [no-sync, {auth: trust}]
postgresql:
  listen: 127.0.0.1:%[4]d
  connect_address: 127.0.0.1:%[4]d
  data_dir: %[2]s/%[1]s
  pgpass: %[2]s/%[1]s.pgpass
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  basebackup: [no-sync, {checkpoint: fast}]
  parameters: {unix_socket_directories: "", dynamic_shared_memory_type: mmap, fsync: "off"}
`

type patroniNode struct {
	daemon
	port int // of PostgreSQL
}

func testPatroni(h *programHost) {
	settings := h.settings("patroni.yaml")
	start := func(name string, index int, role string) patroniNode {
		h.Helper()
		config := h.write(name+".yaml", fmt.Sprintf(patroniMember, name, h.dir, 8008+index, 5432+index)+settings)
		node := patroniNode{h.start(name, "patroni", config), 5432 + index}
		h.awaitPassing("postgres", role, "postgres/"+name)
		return node
	}
	primary := start("first", 0, "primary")
	replica := start("second", 1, "replica")
	primary.execute(h, "CREATE TABLE events (id serial, name text); INSERT INTO events (name) VALUES ('before')")
	replica.awaitEvents(h, "before")

	h.retainsLock("service/postgres/leader")
	if strings.Contains(strings.ToLower(primary.Log()), "demot") {
		h.Error("the primary demoted itself")
	}
	h.awaitPassing("postgres", "primary", "postgres/first")
	primary.execute(h, "INSERT INTO events (name) VALUES ('after')")
	replica.awaitEvents(h, "before after")

	proccluster.Must(h, primary.crash())
	h.awaitPassing("postgres", "primary", "postgres/second")
	// The service has its tag as soon as the promotion is requested.
	replica.await(h, "SELECT pg_is_in_recovery()", "f")
	replica.execute(h, "INSERT INTO events (name) VALUES ('failover')")
	replica.awaitEvents(h, "before after failover")
}

func (n patroniNode) query(h *programHost, sql string) (string, error) {
	out, err := h.command("psql", "-XAtq", fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres", n.port), "-c", sql).Run()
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
	h.await(n.daemon, fmt.Sprintf("%q returns %q", sql, want), func() error {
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
