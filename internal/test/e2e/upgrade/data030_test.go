//go:build e2e

package upgrade

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/test/kit/proccluster"
)

// configOf030 is the server configuration that writeFeaturesOf030 needs.
var configOf030 = object{"cluster_registration": object{"enabled": true}, "health_history": object{"max_age": century}}

// featureWritesOf030 use the server features of 0.3.0.
var featureWritesOf030 = [][2]string{
	{"PUT /v1/operator/quota/@-keys", `{"KeyPrefix": "@/held/", "MaxKeys": 50, "MaxBytes": 5000}`},
	{"PUT /v1/operator/quota/@-instances", `{"ServicePrefix": "@-cluster", "MaxInstances": 5, "Mode": "report"}`},
	{"PUT /v1/operator/quota/@-deleted", `{"KeyPrefix": "@/other/", "MaxKeys": 1}`},
	{"DELETE /v1/operator/quota/@-deleted", ""},

	{"PUT /v1/kv-history/settings/@/held/", `{"MaxAge": "` + century + `"}`},
	{"PUT /v1/kv/@/held/kept", "kept"},
	{"PUT /v1/kv/@/held/tree/a", "a"},
	{"PUT /v1/kv/@/held/tree/b", "b"},
	{"DELETE /v1/kv/@/held/tree/?recurse", ""},

	{"PUT /v1/agent/service/register", `{"Name": "@-cluster", "Address": "192.0.2.7", "Port": 90, "Check": {"TTL": "` + century + `"}}`},
	{"PUT /v1/agent/check/update/service:@-cluster", `{"Status": "warning", "Output": "cluster output"}`},

	{"PUT /v1/catalog/register", `{"Node": "@-drained", "Address": "192.0.2.8",
		"Check": {"Name": "thresholds", "Definition": {"TCP": "192.0.2.8:91", "Interval": "1h", "FailuresBeforeCritical": 4}}}`},
	{"PUT /v1/catalog/maintenance/@-drained?enable=true&reason=drained+by+@", ""},
}

// featureReadsOf030 pairs paths with a part of their response.
var featureReadsOf030 = [][2]string{
	{"/v1/operator/quota/@-keys", `"Keys":1,`},
	{"/v1/operator/quota/@-instances", `"Instances":1,`},
	{"/v1/kv-history/deleted/@/held/", "@/held/tree/b"},
	{"/v1/agent/service/@-cluster", "192.0.2.7"},
	{"/v1/health/service/@-cluster", `"Node":"_cluster"`},
	{"/v1/health/node/@-drained", `"FailuresBeforeCritical":4`},
	{"/v1/health/node/@-drained", "drained by @"},
	{"/v1/health/history?service=@-cluster&type=transition", `"To":"warning","Output":"cluster output"`},
	{"/v1/health/history?node=@-drained&check=flapping&type=register", `"To":"passing"`},
}

// writeFeaturesOf030 adds quotas, a held delete, a cluster registration, a drained node and health history to a dataset.
func (d dataset) writeFeaturesOf030(server *agent) {
	server.t.Helper()
	for _, w := range featureWritesOf030 {
		server.must(d.expand(w[0]), d.expand(w[1]))
	}
	const flaps = 22 // enough for a row in health-history-series
	for i := range flaps {
		status := []string{"passing", "critical"}[i%2]
		server.must("PUT /v1/catalog/register", d.expand(`{"Node": "@-drained", "SkipNodeUpdate": true, "Check": {"Name": "flapping", "Status": "`+status+`"}}`))
	}
	d.verifyFeaturesOf030(server)
}

// verifyFeaturesOf030 checks that a server serves what writeFeaturesOf030 wrote.
func (d dataset) verifyFeaturesOf030(server *agent) {
	server.t.Helper()
	for _, r := range featureReadsOf030 {
		server.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
}

// extendHolds makes the held KV revisions of a server last a century instead of a day.
func extendHolds(server *agent) {
	t := server.t
	editState(server, func(state []byte) []byte {
		rest := state
		skip := func() []byte {
			start := rest
			var err error
			rest, err = msgp.Skip(rest)
			proccluster.Must(t, err)
			return start[:len(start)-len(rest)]
		}
		edited := append(bytes.Clone(skip()), skip()...) // magic and version
		for len(rest) > 1 {                              // up to the end marker
			table, row := skip(), skip()
			if bytes.Equal(table, msgp.AppendString(nil, "kv-history")) {
				fields, _, err := msgp.ReadMapStrIntfBytes(row, nil)
				proccluster.Must(t, err)
				if strings.Contains(revisionKey(fields), "/held/tree/") {
					fields["Since"] = time.Now().AddDate(100, 0, 0).UnixNano()
					row, err = msgp.AppendMapStrIntf(nil, fields)
					proccluster.Must(t, err)
				}
			}
			edited = append(append(edited, table...), row...)
		}
		return append(edited, rest...)
	})
}

func revisionKey(row object) string { return row["Revision"].(object)["Key"].(string) }

// withoutHolds drops the fields that change when the holds under a KV history prefix end. Unless extendHolds has edited them,
// which it cannot do in a log, that happens a day after a fixture was generated.
func (all tables) withoutHolds(prefix string) tables {
	for _, row := range slices.Concat(all["kv-history"], all["kv-history-usage"]) {
		if row["Prefix"] != prefix {
			continue
		}
		for _, field := range []string{"Pinned", "Overwritten", "Class", "HeldBytes"} {
			delete(row, field)
		}
		if row["Bounded"] == true { // from 0.4.0 on, the totals include the overhead of held revisions
			maps.DeleteFunc(row, func(field string, _ any) bool { return strings.HasSuffix(field, "Bytes") })
		}
	}
	return all
}
