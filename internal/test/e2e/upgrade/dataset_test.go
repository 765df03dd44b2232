//go:build e2e

package upgrade

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"
)

const jwtPublicKey = `-----BEGIN PUBLIC KEY-----\nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEA4DSi0etJc02BDwI9T+ZaQ5gXuM8\nry2ugRm9qorHGUryksZdGjfAg1na5JUOAqO82j+ln2SNUulQ8hzhuhEOyg==\n-----END PUBLIC KEY-----\n`

// datasetWrites creates, updates and deletes every kind of object. "@" stands for the name of the dataset, $TOKEN for its token,
// and $ID for the ID in the latest response that had one.
var datasetWrites = [][2]string{
	{"PUT /v1/acl/policy", `{"Name": "@", "Rules": "key_prefix \"@/\" { policy = \"write\" }\nkey \"@/secret\" { policy = \"deny\" }\nnode_prefix \"\" { policy = \"read\" }"}`},
	{"PUT /v1/acl/role", `{"Name": "@", "Policies": [{"Name": "@"}], "NodeIdentities": [{"NodeName": "@", "Datacenter": "dc1"}]}`},
	{"PUT /v1/acl/token", `{"SecretID": "$TOKEN", "Description": "@", "Roles": [{"Name": "@"}], "ServiceIdentities": [{"ServiceName": "@-local"}]}`},
	{"PUT /v1/acl/auth-method", `{"Name": "@", "Type": "jwt", "MaxTokenTTL": "1h", "Config": {"JWTSupportedAlgs": ["ES256"], "BoundAudiences": ["@"],
		"ClaimMappings": {"sub": "user"}, "JWTValidationPubKeys": ["` + jwtPublicKey + `"]}}`},
	{"PUT /v1/acl/binding-rule", `{"AuthMethod": "@", "BindType": "role", "BindName": "@", "Selector": "value.user == app"}`},
	{"PUT /v1/acl/binding-rule", `{"AuthMethod": "@", "BindType": "service", "BindName": "@-deleted"}`},
	{"DELETE /v1/acl/binding-rule/$ID", ""},
	{"PUT /v1/acl/policy", `{"Name": "@-deleted"}`},
	{"DELETE /v1/acl/policy/$ID", ""},
	{"PUT /v1/acl/role", `{"Name": "@-deleted"}`},
	{"DELETE /v1/acl/role/$ID", ""},
	{"PUT /v1/acl/token", `{"Description": "@-deleted"}`},
	{"DELETE /v1/acl/token/$ID", ""},

	{"PUT /v1/catalog/register", `{"Node": "@", "Address": "192.0.2.1", "NodeMeta": {"rack": "@"}, "TaggedAddresses": {"wan": "192.0.2.2"},
		"Service": {"Service": "@-web", "Port": 80, "Tags": ["v1"], "Meta": {"a": "b"}, "Weights": {"Passing": 3, "Warning": 2}},
		"Checks": [{"CheckID": "disk", "Name": "disk", "Status": "passing"},
			{"CheckID": "web", "Name": "web", "ServiceID": "@-web", "Status": "warning", "Output": "slow"}]}`},
	{"PUT /v1/catalog/register", `{"Node": "@", "SkipNodeUpdate": true, "Service": {"Kind": "connect-proxy", "Service": "@-proxy", "Port": 81,
		"Proxy": {"DestinationServiceName": "@-web", "Config": {"n": 1}, "Upstreams": [{"DestinationName": "db", "LocalBindPort": 82}]}}}`},
	{"PUT /v1/coordinate/update", `{"Node": "@", "Coord": {"Vec": [0.1, 0, 0, 0, 0, 0, 0, 0], "Error": 1, "Height": 0.25}}`},
	{"PUT /v1/internal/service-virtual-ip", `{"Service": "@-web", "ManualVIPs": ["192.0.2.3"]}`},

	{"PUT /v1/config", `{"Kind": "service-defaults", "Name": "@-web", "Protocol": "http", "Meta": {"a": "b"}}`},
	{"PUT /v1/config", `{"Kind": "service-resolver", "Name": "@-web", "ConnectTimeout": "7s", "Subsets": {"v1": {"Filter": "v1 in Service.Tags"}}}`},
	{"PUT /v1/config", `{"Kind": "ingress-gateway", "Name": "@-ingress", "Listeners": [{"Port": 83, "Protocol": "http", "Services": [{"Name": "@-web"}]}]}`},
	{"PUT /v1/config", `{"Kind": "terminating-gateway", "Name": "@-egress", "Services": [{"Name": "@-external"}]}`},
	{"PUT /v1/connect/intentions/exact?source=app&destination=@-web", `{"Action": "allow"}`},
	{"PUT /v1/config", `{"Kind": "service-defaults", "Name": "@-deleted"}`},
	{"DELETE /v1/config/service-defaults/@-deleted", ""},
	{"PUT /v1/catalog/register", `{"Node": "@-deleted", "Address": "192.0.2.4", "Service": {"Service": "@-deleted", "Port": 84, "Connect": {"Native": true}}}`},
	{"PUT /v1/catalog/deregister", `{"Node": "@-deleted"}`},

	{"PUT /v1/kv/@/text", "overwritten"},
	{"PUT /v1/kv/@/text?flags=18446744073709551615", "grüße"},
	{"PUT /v1/kv/@/binary", "\x00\xff\r\n"},
	{"PUT /v1/kv/@/empty/", ""},
	{"PUT /v1/kv/@/secret?cas=0", "secret"},
	{"PUT /v1/kv/@/ttl?ttl=24h", "expires"},
	{"PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "@/txn", "Value": "dHhu"}}, {"KV": {"Verb": "set", "Key": "@/deleted"}}]`},
	{"DELETE /v1/kv/@/deleted", ""},

	{"PUT /v1/session/create", `{"Name": "@", "Node": "@", "NodeChecks": ["disk"], "TTL": "24h", "Behavior": "delete", "LockDelay": "3s"}`},
	{"PUT /v1/kv/@/lock?acquire=$ID", "held"},
	{"PUT /v1/session/create", `{"Node": "@", "NodeChecks": ["disk"]}`},
	{"PUT /v1/session/destroy/$ID", ""},
	{"POST /v1/query", `{"Name": "@", "Service": {"Service": "@-web", "Tags": ["v1"]}, "DNS": {"TTL": "9s"}}`},
	{"POST /v1/query", `{"Name": "@-deleted", "Service": {"Service": "@-web"}}`},
	{"DELETE /v1/query/$ID", ""},
}

// datasetReads pairs paths with a part of their response. They cover the secondary indexes, which snapshots do not hold.
var datasetReads = [][2]string{
	{"/v1/acl/policy/name/@", "@/secret"},
	{"/v1/acl/role/name/@", `"NodeName":"@"`},
	{"/v1/acl/auth-method/@", "BEGIN PUBLIC KEY"},
	{"/v1/acl/binding-rules?authmethod=@", `"BindName":"@"`},
	{"/v1/catalog/nodes?node-meta=rack:@", "192.0.2.2"},
	{"/v1/catalog/connect/@-web", "consul-virtual"},
	{"/v1/catalog/gateway-services/@-ingress", "@-web"},
	{"/v1/health/service/@-web?tag=v1", `"Output":"slow"`},
	{"/v1/discovery-chain/@-web", `"ConnectTimeout":"7s"`},
	{"/v1/connect/intentions/check?source=app&destination=@-web", `"Allowed":true`},
	{"/v1/kv/@/text", `"Flags":18446744073709551615`},
	{"/v1/kv/@/binary?raw", "\x00\xff\r\n"},
	{"/v1/kv/@/lock", `"Session":"`},
	{"/v1/session/node/@", `"Behavior":"delete"`},
	{"/v1/query/@/execute", "192.0.2.1"},
}

// A dataset is the name of one copy of the test data.
type dataset string

// token may write the dataset's keys except "secret", and the service "@-local".
func (d dataset) token() string {
	return fmt.Sprintf("%08x-0000-4000-8000-000000000002", crc32.ChecksumIEEE([]byte(d)))
}

func (d dataset) expand(text string) string {
	return strings.NewReplacer("@", string(d), "$TOKEN", d.token()).Replace(text)
}

func (d dataset) write(a *agent) {
	a.t.Helper()
	var id string
	for _, w := range datasetWrites {
		body := a.must(strings.ReplaceAll(d.expand(w[0]), "$ID", id), d.expand(w[1]))
		var created struct{ ID, AccessorID string }
		if json.Unmarshal([]byte(body), &created) == nil {
			id = cmp.Or(created.ID, created.AccessorID, id)
		}
	}
}

// verify checks that the agent serves the dataset and enforces its ACL policy.
func (d dataset) verify(a *agent) {
	a.t.Helper()
	for _, r := range datasetReads {
		a.waitFor(d.expand(r[0]), d.expand(r[1]))
	}
	for key, want := range map[string]int{"text": http.StatusOK, "deleted": http.StatusNotFound, "secret": http.StatusForbidden} {
		if r, err := a.try(d.token(), d.expand("GET /v1/kv/@/"+key), ""); r.Status != want {
			a.t.Errorf("%s: key %s/%s: status %d, want %d (%v)", a.Name, d, key, r.Status, want, err)
		}
	}
}
