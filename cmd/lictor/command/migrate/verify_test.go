package migrate

import (
	"slices"
	"testing"

	"lictor/internal/schema"
	"lictor/raftstore"
)

func TestEveryTableIsComparedOrExempt(t *testing.T) {
	exempt := []string{"tombstones", "forgotten-tombstones", "coordinates", "free-virtual-ips", "acl-begun", "backup", "kv-replication", "cluster",
		"kv-history", "kv-history-settings", "kv-history-usage", "server-features",
		"peerings", "peering-secrets", "peering-identity", "peer-services"}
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
		"expired session":       {table: "sessions", consul: 50, tableIndex: 110, want: resultUnconfirmed},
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
