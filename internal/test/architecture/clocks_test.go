package architecture

import (
	"regexp"
	"testing"
)

// dated are the files that make numbers of moments or moments of numbers, with the reason why they may.
var dated = map[string]string{
	"kv/history/service.go":                   "the age of a revision must survive restarts and leader changes",
	"kv/revision/retention.go":                "it formats the time in a log entry",
	"raftstore/node.go":                       "a KV revision shows the wall-clock time of its write",
	"raftstore/storage/store.go":              "it is hashed to identify a log entry",
	"internal/acl/timestamp.go":               "the end of a token is a moment by contract",
	"internal/acl/store/types.go":             "the end of a token is a moment by contract",
	"internal/consulwire/autoconfig_proto.go": "certificate validity is wall-clock time",
	"httpapi/listener/tls.go":                 "a deadline that is over for good",
	"agent/info.go":                           "it is shown",
	"agent/local/format.go":                   "it outlives the process, and counts for a TTL at most",
	"agent/local/ttl.go":                      "it outlives the process",
	"internal/logging/rotated.go":             "it is a name",
	"internal/snapshot/backup/backup.go":      "it outlives the process, and the future counts as now",
	"internal/auth/jwt/mapping.go":            "a login's claims are moments by contract",
	"cmd/lictor/command/snapshot/snapshot.go": "it is a name",
	"dnsserver/nodes.go":                      "it is the serial number of a zone",
	"health/h2ping.go":                        "a deadline that is over for good",
	"health/udp.go":                           "a deadline that is over for good",
	"httpapi/ui/directory.go":                 "it is a name",
}

var dating = regexp.MustCompile(`\.Unix(Nano|Milli|Micro)?\(\)|\btime\.Unix(Milli|Micro)?\(`)

// A moment that is a number has lost the monotonic clock: what is measured with it is wrong when the machine's clock is set. So
// what is measured within a process is kept as a time.Time, or as the time since one.
func TestClocksAreNotBelieved(t *testing.T) {
	checkFiles(t, dating.MatchString, dated, "makes a number of a moment, or a moment of a number, and so believes the machine's clock: keep a time.Time, or the time since one")
}
