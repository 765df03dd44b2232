package local

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

const setByServers, identifiesRow = "set by the servers", "identifies the rows that are compared"

func TestEveryFieldOfServiceIsSynced(t *testing.T) {
	c := fieldcheck.Conversion[catalog.Instance]{
		Opaque: true,
		Values: map[string]any{"EnableTagOverride": false},
		Dropped: map[string]string{
			"ID": identifiesRow, "Node": identifiesRow, "PeerName": setByServers, "CreateIndex": setByServers, "ModifyIndex": setByServers,
			"Connect.PeerMeta": "local services are never imported",
		},
	}
	local := c.Input()
	c.Convert = func(remote *catalog.Instance) any { return sameInstance(local, remote) }
	c.Run(t)
}

func TestEveryFieldOfCheckIsSynced(t *testing.T) {
	c := fieldcheck.Conversion[catalog.Check]{
		Opaque: true,
		Dropped: map[string]string{
			"CheckID": identifiesRow, "Node": identifiesRow, "PeerName": setByServers, "CreateIndex": setByServers, "ModifyIndex": setByServers,
			"ServiceName": setByServers, "ServiceTags": setByServers,
			"Output":     "compared separately, because check_update_interval defers it",
			"Definition": "agents do not write it",
		},
	}
	local := c.Input()
	c.Convert = func(remote *catalog.Check) any { return sameCheck(local, remote) }
	c.Run(t)
}
