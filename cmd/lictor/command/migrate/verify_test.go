package migrate

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/schema"
	"lictor/internal/session"
	"lictor/kv"
	"lictor/raftstore"
)

func TestEveryTableIsComparedOrExempt(t *testing.T) {
	exempt := []string{"tombstones", "forgotten-tombstones", "coordinates", "free-virtual-ips", "acl-begun", "backup", "kv-replication", "cluster", "maintenance-requests",
		"connect-ca-root-use", "kv-history", "kv-history-settings", "kv-history-usage", "server-features", "finalized-releases", "required-releases",
		"health-history", "health-history-status", "health-history-groups", "health-history-series", "replication-origins",
		"enrollment", "enrollment-hosts", "enrollment-tokens", "enrollment-removals",
		"peerings", "peering-secrets", "peering-identity", "peer-services", "peer-meshes", "peer-mesh-services", "peering-routes",
		"cluster-checks", "cluster-digests", "quotas", "quota-keys", "quota-instances"}
	for _, table := range schema.Tables() {
		if _, compared := objectKinds[table.Name()]; compared == slices.Contains(exempt, table.Name()) {
			t.Errorf("table %s must be either in objectKinds or exempt", table.Name())
		}
	}
}

// Lictor restored Consul's index 100 at index 101.
func TestLaterWritesAreNotLostData(t *testing.T) {
	for name, tc := range map[string]struct {
		table                         string
		consul, lictor                uint64 // ModifyIndex, which also stands for the content; 0 if absent
		tableIndex, tombstone, reaped uint64
		want                          string
	}{
		"same":                  {table: "kvs", consul: 50, lictor: 50, want: resultSame},
		"updated":               {table: "kvs", consul: 50, lictor: 110, want: resultLater},
		"created":               {table: "kvs", lictor: 110, want: resultLater},
		"deleted":               {table: "kvs", consul: 50, tombstone: 110, want: resultLater},
		"old tombstone":         {table: "kvs", consul: 50, tombstone: 40, tableIndex: 110, want: resultLost},
		"reaped tombstone":      {table: "kvs", consul: 50, reaped: 110, want: resultUnconfirmed},
		"stale value":           {table: "kvs", consul: 50, lictor: 40, tableIndex: 110, want: resultLost},
		"lost deletion":         {table: "kvs", lictor: 40, want: resultLost},
		"unfenced write":        {table: "kvs", consul: 101, lictor: 110, want: resultLost},
		"missing session":       {table: "sessions", consul: 50, tableIndex: 100, want: resultLost},
		"ended session":         {table: "sessions", consul: 50, tableIndex: 110, want: resultUnconfirmed},
		"unfenced registration": {table: "nodes", consul: 105, tableIndex: 110, want: resultLost},
	} {
		objects := func(index uint64) map[objectID]object {
			if index == 0 {
				return map[objectID]object{}
			}
			return map[objectID]object{{tc.table, "a"}: {modified: index, digest: [32]byte{byte(index)}}}
		}
		report := compareInventories(&inventory{objects: objects(tc.consul), imported: &raftstore.Imported{}}, &inventory{
			objects: objects(tc.lictor), tombstones: map[string]uint64{"a": tc.tombstone}, reaped: tc.reaped,
			indexes: map[string]uint64{"restored": 101, "autopilot-config": 100, tc.table: tc.tableIndex},
		})
		if report.total(tc.want) != 1 {
			t.Errorf("%s: got %v, want %s", name, report.Counts, tc.want)
		}
	}
}

// Lictor restored Consul's index 100 at index 101, and has written to every table since.
func TestMissingObjectsInWrittenTables(t *testing.T) {
	node := tableRow{"nodes", &catalog.Node{Node: "n1"}}
	service := func(id string) tableRow {
		return tableRow{"services", &catalog.Instance{Node: "n1", ID: id, Service: id}}
	}
	check := tableRow{"checks", &catalog.Check{Node: "n1", CheckID: "c", Status: "passing"}}
	entry := tableRow{"config-entries", &configentry.Entry{Kind: "service-router", Name: "web", Text: "{}"}}
	owner := tableRow{"sessions", &session.Session{ID: "s", Node: "n1"}}
	token := func(expires time.Time) tableRow {
		return tableRow{"acl-tokens", &aclstore.Token{SecretID: "t", ExpirationTime: acl.TimestampOf(expires)}}
	}
	for name, tc := range map[string]struct {
		kept, missing []tableRow
		indexes       map[string]uint64
		exitCode      int
	}{
		"node":                      {missing: []tableRow{node}, exitCode: exitUnconfirmed},
		"retired server":            {missing: []tableRow{node, service("consul"), check, owner}},
		"service of a kept server":  {kept: []tableRow{node, service("consul")}, missing: []tableRow{service("web")}, exitCode: exitUnconfirmed},
		"service of a changed node": {missing: []tableRow{service("web")}, indexes: map[string]uint64{"node-services/n1": 110}, exitCode: exitUnconfirmed},
		"service of a quiet node":   {missing: []tableRow{service("web")}, indexes: map[string]uint64{"node-services/n1": 90}, exitCode: exitFindings},
		"instance of quiet service": {missing: []tableRow{service("web")}, indexes: map[string]uint64{"service/web": 90}, exitCode: exitFindings},
		"check of a quiet node":     {missing: []tableRow{check}, indexes: map[string]uint64{"node-checks/n1": 90}, exitCode: exitFindings},
		"entry of a changed kind":   {missing: []tableRow{entry}, indexes: map[string]uint64{"config-entries/service-router": 110}, exitCode: exitUnconfirmed},
		"entry of a quiet kind":     {missing: []tableRow{entry}, indexes: map[string]uint64{"config-entries/service-router": 90}, exitCode: exitFindings},
		"session":                   {missing: []tableRow{owner}, exitCode: exitUnconfirmed},
		"session with a lock":       {kept: []tableRow{{"kvs", &kv.Entry{Key: "k", Session: "s"}}}, missing: []tableRow{owner}, exitCode: exitFindings},
		"expired token":             {missing: []tableRow{token(time.Now().Add(-time.Hour))}},
		"unexpired token":           {missing: []tableRow{token(time.Now().Add(time.Hour))}, exitCode: exitUnconfirmed},
	} {
		consul, lictor := inventoryOf(t, slices.Concat(tc.kept, tc.missing)...), inventoryOf(t, tc.kept...)
		consul.imported = &raftstore.Imported{}
		lictor.indexes["restored"], lictor.indexes["imported"] = 101, 100
		for table := range objectKinds {
			lictor.indexes[table] = 110
		}
		maps.Copy(lictor.indexes, tc.indexes)
		summary, code := compareInventories(consul, lictor).verdict()
		if code != tc.exitCode || strings.Contains(summary, "No lost data") != (code == 0) {
			t.Errorf("%s: %q with exit code %d, want %d", name, summary, code, tc.exitCode)
		}
	}
}
