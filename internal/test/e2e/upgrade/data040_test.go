//go:build e2e

package upgrade

// featureWritesOf040 use the server features of 0.4.0, except Vault.
var featureWritesOf040 = [][2]string{
	{"POST /v1/query", `{"Name": "@-if-", "Template": {"Type": "name_prefix_match"},
		"Service": {"Service": "${name.suffix == \"a\" ? \"chosen\" : \"other\"}"}}`},
	{"PUT /v1/agent/service/register", `{"Name": "@-override", "Address": "192.0.2.9", "Port": 92, "Tags": ["own"], "EnableTagOverride": true,
		"Check": {"TTL": "` + century + `", "Status": "passing"}}`},
}

// featureReadsOf040 pairs paths with a part of their response.
var featureReadsOf040 = [][2]string{
	{"/v1/query/@-if-a/explain", `"Service":"chosen"`},
	{"/v1/health/service/@-override", `"EnableTagOverride":true`},
}

// writeFeaturesOf040 adds a query template with a condition, and a cluster registration with EnableTagOverride, to a dataset.
func (d dataset) writeFeaturesOf040(server *agent) {
	server.t.Helper()
	for _, w := range featureWritesOf040 {
		server.must(d.expand(w[0]), d.expand(w[1]))
	}
	d.verifyFeaturesOf040(server)
}

// verifyFeaturesOf040 checks that a server serves what writeFeaturesOf040 wrote.
func (d dataset) verifyFeaturesOf040(server *agent) {
	server.t.Helper()
	for _, r := range featureReadsOf040 {
		server.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
}
