package architecture

import (
	"regexp"
	"testing"
)

// unixTimeAllowed lists the files that may convert to or from Unix time, each with its reason.
var unixTimeAllowed = map[string]string{
	"catalog/timeline/list.go":                "converts the timestamp stored in a log entry",
	"catalog/timeline/prune.go":               "the age of an event must survive restarts and leader changes",
	"catalog/timeline/service.go":             "the age of an event must survive restarts and leader changes",
	"kv/history/service.go":                   "the age of a revision must survive restarts and leader changes",
	"kv/revision/retention.go":                "converts the timestamp stored in a log entry",
	"raftstore/carry.go":                      "a health event shows the wall-clock time of a restore",
	"raftstore/node.go":                       "a KV revision shows the wall-clock time of its write",
	"raftstore/origin.go":                     "the age of a restore must survive restarts and leader changes",
	"gossip/history.go":                       "the last contact with a former cluster is persisted across restarts",
	"raftstore/storage/store.go":              "the timestamp is hashed to identify a log entry",
	"internal/acl/timestamp.go":               "the API defines token expiration as wall-clock time",
	"internal/acl/store/types.go":             "the API defines token expiration as wall-clock time",
	"internal/consulwire/autoconfig_proto.go": "certificate validity is wall-clock time",
	"httpapi/listener/tls.go":                 "sets a deadline in the past to interrupt I/O",
	"httpapi/kvundo.go":                       "a KV rollback compares its target with the stored times of revisions",
	"kv/history/plan.go":                      "a KV rollback compares its target with the stored times of revisions",
	"kv/revision/past.go":                     "a KV rollback compares its target with the stored times of revisions",
	"kv/revision/hold.go":                     "the timestamp is only displayed",
	"agent/datadir/tokens.go":                 "another process wrote the timestamp into a name",
	"agent/info.go":                           "the timestamp is only displayed",
	"agent/local/format.go":                   "the expiry is persisted across restarts, and capped at one TTL",
	"agent/local/ttl.go":                      "the expiry is persisted across restarts",
	"internal/foundation/logging/rotated.go":  "the timestamp is part of a name",
	"internal/snapshot/backup/backup.go":      "the timestamp is persisted across restarts; a future one makes a backup due",
	"internal/enrollment/authority.go":        "certificate validity is wall-clock time",
	"internal/auth/jwt/mapping.go":            "JWT claims are wall-clock times",
	"cmd/lictor/command/snapshot/snapshot.go": "the timestamp is part of a name",
	"cmd/lictor/command/kv/savedtree.go":      "the timestamp is only displayed",
	"dnsserver/nodes.go":                      "the timestamp is the SOA serial number",
	"health/h2ping.go":                        "sets a deadline in the past to interrupt I/O",
	"health/udp.go":                           "sets a deadline in the past to interrupt I/O",
	"httpapi/ui/directory.go":                 "the timestamp is part of a name",
}

var unixTimeConversion = regexp.MustCompile(`\.Unix(Nano|Milli|Micro)?\(\)|\btime\.Unix(Milli|Micro)?\(`)

// A Unix timestamp has no monotonic clock reading, so a duration computed from it is wrong if the system clock is stepped. Code
// that measures time within a process must keep a time.Time, or a duration since one.
func TestUnixTimeIsRestricted(t *testing.T) {
	checkFiles(t, unixTimeConversion.MatchString, unixTimeAllowed, "converts to or from Unix time, which drops the monotonic clock: keep a time.Time, or a duration since one")
}
