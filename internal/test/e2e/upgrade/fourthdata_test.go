//go:build e2e

package upgrade

// fourthFeatureWrites use the server features of 0.4.0, except Vault.
var fourthFeatureWrites = [][2]string{
	{"POST /v1/query", `{"Name": "@-if-", "Template": {"Type": "name_prefix_match"},
		"Service": {"Service": "${name.suffix == \"a\" ? \"chosen\" : \"other\"}"}}`},
	{"PUT /v1/agent/service/register", `{"Name": "@-override", "Address": "192.0.2.9", "Port": 92, "Tags": ["own"], "EnableTagOverride": true,
		"Check": {"TTL": "` + century + `", "Status": "passing"}}`},
}

// fourthFeatureReads pairs paths with a part of their response.
var fourthFeatureReads = [][2]string{
	{"/v1/query/@-if-a/explain", `"Service":"chosen"`},
	{"/v1/health/service/@-override", `"EnableTagOverride":true`},
}

// writeFourthFeatures adds a query template with a condition, and a cluster registration with EnableTagOverride, to a dataset.
func (d dataset) writeFourthFeatures(server *agent) {
	server.t.Helper()
	for _, w := range fourthFeatureWrites {
		server.must(d.expand(w[0]), d.expand(w[1]))
	}
	d.verifyFourthFeatures(server)
}

// verifyFourthFeatures checks that a server serves what writeFourthFeatures wrote, and reports the features.
func (d dataset) verifyFourthFeatures(server *agent) {
	server.t.Helper()
	for _, r := range fourthFeatureReads {
		server.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
	for _, feature := range []string{"kv-bounds", "query-conditions", "registrations"} {
		server.waitFor(upgradeStatus, `{"Name":"`+feature+`","Release":"0.4.0"}`)
	}
}
