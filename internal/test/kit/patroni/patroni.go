// Package patroni configures the members of a Patroni cluster on loopback.
package patroni

import "fmt"

// LeaderKey is the KV key that the primary locks.
const LeaderKey = "service/postgres/leader"

// The watchdog is off, because it would reset the machine.
const config = `
scope: postgres
name: %[1]s
restapi: {listen: "127.0.0.1:%[3]d", connect_address: "127.0.0.1:%[3]d"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {%[5]s}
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

// A Member is one Patroni process with its PostgreSQL server, in the scope "postgres".
type Member struct {
	Name  string
	Index int // counts from 0, and selects the ports
}

// Port returns the port of PostgreSQL.
func (m Member) Port() int { return 5432 + m.Index }

// Config returns the member's YAML file without the consul section. The member stores its data below dir. timing overrides
// Patroni's defaults, as in "ttl: 40, loop_wait: 2".
func (m Member) Config(dir, timing string) string {
	return fmt.Sprintf(config, m.Name, dir, 8008+m.Index, m.Port(), timing)
}

// QueryArgs returns the arguments with which psql runs sql on the member and prints only the rows.
func (m Member) QueryArgs(sql string) []string {
	return []string{"-XAtq", fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres", m.Port()), "-c", sql}
}
