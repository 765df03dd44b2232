package upgrade

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/internal/apiclient"
)

// A fixture is an agent of 0.3.0 in a datacenter that uses no feature, with changes.
type fixture struct {
	settings string // fields that replace those of DebugConfig
	files    string // HCL; "" means that no files are given
	routes   routes
}

// routes maps "PATH", "PATH?wan" or "PATH FILTER" to the body of the response.
type routes map[string]string

func selfOf(version, settings string) string {
	return `{"Config":{"Datacenter":"dc1","NodeName":"s1","Version":"1.21.4"},"Member":{"Tags":{"build":"1.21.4:aaaaaaaa"}},` +
		`"Stats":{"build":{"lictor":"` + version + `"}},"DebugConfig":{"Datacenter":"dc1","ServerMode":true,"ACLsEnabled":true,"PeeringEnabled":true,` +
		`"ACLDefaultPolicy":"deny","BindAddr":"::","RequestLimitsMode":"disabled","ConnectCAProvider":"consul",` + cmp.Or(settings, `"PidFile":""`) + `}}`
}

func (f fixture) body(path string, query url.Values) string {
	key := strings.TrimSpace(path + " " + query.Get("filter"))
	if query.Has("wan") {
		key += "?wan"
	}
	empty := routes{
		"/v1/agent/self": selfOf("0.3.0-dev", f.settings), "/v1/catalog/services": `{}`, "/v1/catalog/datacenters": `["dc1"]`,
		"/v1/operator/server-checks": `{}`, "/v1/operator/upgrade": `{"Release":"0.4.0","Finalized":true}`,
		"/v1/operator/autopilot/state": `{"Healthy":true,"FailureTolerance":1}`,
	}
	return cmp.Or(f.routes[key], empty[path], `[]`)
}

// open connects to the fixture. With denied, every read but that of the agent's own settings fails. It counts those reads.
func (f fixture) open(t *testing.T, denied bool) (k *cluster, reads *int) {
	t.Helper()
	reads = new(int)
	k, err := connect(func(path string, query url.Values) ([]byte, error) {
		if path != "/v1/agent/self" {
			if *reads++; denied {
				return nil, &apiclient.Status{Code: http.StatusForbidden, Text: "Permission denied"}
			}
		}
		return []byte(f.body(path, query)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if f.files != "" {
		loaded, err := config.Load(config.Options{DataDir: t.TempDir(), Fragments: []string{`bind_addr = "127.0.0.1"`, f.files}})
		if err != nil {
			t.Fatal(err)
		}
		if err := k.useFiles(loaded.Config); err != nil {
			t.Fatal(err)
		}
	}
	return k, reads
}

func route(key, body string) fixture { return fixture{routes: routes{key: body}} }

func setting(fields string) fixture { return fixture{settings: fields} }

func files(hcl string) fixture { return fixture{files: hcl} }

func (f fixture) with(key, body string) fixture {
	merged := routes{key: body}
	for k, v := range f.routes {
		merged[k] = v
	}
	f.routes = merged
	return f
}

func (f fixture) withService(filter string) fixture {
	return f.with("/v1/catalog/services "+filter, `{"web":[]}`)
}

func policy(rules string) fixture {
	text, _ := json.Marshal(rules)
	return route("/v1/acl/policies", `[{"ID":"1"}]`).with("/v1/acl/policy/1", `{"Name":"app","Rules":`+string(text)+`}`)
}

func entry(kind, fields string) fixture {
	return route("/v1/config/"+kind, `[{"Name":"web",`+fields+`}]`)
}

func extensionOf(name, arguments string) string {
	return `"EnvoyExtensions":[{"Name":"builtin/` + name + `","Required":true,"Arguments":{` + arguments + `}}]`
}

func invalidPatch(direction string) string {
	return extensionOf("property-override", `"Patches":[{"ResourceFilter":{"ResourceType":"cluster","TrafficDirection":"`+direction+`"}}]`)
}

func proxyWithExtension(field string) fixture {
	return fixture{}.withService(hasExtensions).with("/v1/catalog/service/web "+hasExtensions, `[{"Node":"n1","ServiceID":"p","ServiceProxy":{`+field+`}}]`)
}

func quotaWith(fields string) fixture {
	return route("/v1/operator/quota", `[{"Name":"team",`+fields+`}]`)
}

func checkWith(filter, fields string) fixture {
	return route("/v1/health/state/any "+filter, `[{"Node":"n1","CheckID":"c",`+fields+`}]`)
}

func jwtMethod(fields string) fixture {
	return files(`server = true`).with("/v1/acl/auth-methods", `[{"Name":"ci","Type":"jwt"}]`).
		with("/v1/acl/auth-method/ci", `{"Name":"ci","Config":{`+fields+`}}`)
}

func autoConfig(more string) fixture {
	f := files(`server = true`)
	f.files += "\nauto_config { authorization { enabled = true static { jwks_url = \"https://example.com/\" " + more + " } } }" +
		"\ntls { defaults { cert_file = \"a\" key_file = \"b\" } }"
	return f
}

type noteCase struct {
	ids     string  // of the notes, separated by spaces
	trigger string  // part of the trigger of applies
	applies fixture // makes the notes apply
	similar fixture // does not
}

func noteCases() []noteCase {
	lua := extensionOf("lua", `"Listener":"inbound","Script":"--"`)
	const (
		members  = "/v1/agent/members"
		nodes    = "/v1/catalog/nodes"
		defaults = "/v1/config/proxy-defaults"
	)
	none := fixture{}
	sidecars := none.withService(isSidecar)
	federated := route("/v1/catalog/datacenters", `["dc1","dc2"]`)
	remote := func(build string) fixture {
		return federated.with(members+"?wan", `[{"Name":"r.dc2","Status":1,"Tags":{"dc":"dc2","build":"`+build+`"}}]`)
	}
	tagged := func(address string) fixture {
		return none.withService(hasLANAddress).with("/v1/catalog/service/web "+hasLANAddress,
			`[{"Node":"n1","ServiceID":"w","ServiceAddress":"10.0.0.1","ServiceTaggedAddresses":{"lan_ipv4":{"Address":"`+address+`"}}}]`)
	}
	proxied := func(protocol string) fixture {
		return sidecars.with("/v1/catalog/service/web "+isSidecar, `[{"Node":"n1","ServiceID":"p","ServiceProxy":{"Config":{"protocol":"`+protocol+`"}}}]`)
	}
	bootstrap := func(address string) fixture {
		return setting(`"ConfigEntryBootstrap":[{"kind":"proxy-defaults","name":"global","config":{"bind_address":"` + address + `"}}]`)
	}
	bind := func(address string) fixture {
		return route(defaults, `[{"Kind":"proxy-defaults","Name":"global","Hash":1,"Config":{"bind_address":"`+address+`"}}]`)
	}
	const peerings, peer = "/v1/peerings", `[{"Name":"partner"}]`
	return []noteCase{
		{"grpc-ports", "8503", setting(`"GRPCTLSPort":8503`), setting(`"GRPCTLSPort":-1`)},
		{"grpc-ports", "8502", files(`ports { grpc = 8502 }`), fixture{settings: `"GRPCPort":8502`, files: `server = false`}},
		{"policy-keywords", "app", policy(`Key_Prefix "" { policy = "read" }`), policy(`key_prefix "App/Service" { policy = "read" }`)},
		{"policy-keywords", "app", policy(`operator = "Write"`), policy(`operator = "write"`)},
		{"policy-keywords", "app", policy(`{"Operator": "write"}`), policy(`{"key": {"Web": {"policy": "write"}}}`)},
		{"bound-audiences", "ci", jwtMethod(`"BoundAudiences":[]`), jwtMethod(`"BoundAudiences":["a"]`)},
		{"bound-audiences", "ci", jwtMethod(``), jwtMethod(`"OIDCDiscoveryURL":"https://example.com"`)},
		{"bound-audiences", "auto_config", autoConfig(``), autoConfig(`bound_audiences = ["a"]`)},
		{"docker-checks", "n1/c", checkWith(hasDockerType, `"Type":"docker"`), none},
		{"shared-ca-root settings-must-agree", "dc2", federated, none},
		{"shared-ca-root", "dc0", setting(`"PrimaryDatacenter":"dc0"`), setting(`"PrimaryDatacenter":"dc1"`)},
		{"bootstrap-entries", "entry 0", bootstrap("10.0.0.999"), bootstrap("10.0.0.1")},
		{"expose-checks", "web", none.withService(exposesChecks), sidecars},
		{"terminating-gateway-ips", "out", route("/v1/config/terminating-gateway", `[{"Name":"out"}]`), none},

		{"listen-ipv6", "0.0.0.0", setting(`"BindAddr":"0.0.0.0"`), setting(`"BindAddr":"10.0.0.1"`)},
		{"source-address", "10.0.0.1", setting(`"BindAddr":"10.0.0.1"`), setting(`"BindAddr":"0.0.0.0"`)},
		{"recovery-token", "not set", setting(`"ServerMode":false`), setting(`"ServerMode":false,"ACLAgentRecoveryToken":"hidden"`)},
		{"recovery-token", "c1", route(members, `[{"Name":"c1","Status":1}]`), route(members, `[{"Name":"c1","Status":3}]`)},
		{"catalog-node-read", "app", policy(`service "a" { policy = "read" }`), policy(`service "a" { policy = "read" } node_prefix "" { policy = "read" }`)},
		{"catalog-node-read", "app", policy(`node "a" { policy = "deny" }`), policy(`key "a" { policy = "read" }`)},
		{"deny-imported", "app", policy(`service "a" { policy = "deny" }`).with(peerings, peer), policy(`service "a" { policy = "deny" }`)},
		{"deny-imported", "partner", policy(`node "a" { policy = "deny" }`).with(peerings, peer), policy(`key "a" { policy = "deny" }`).with(peerings, peer)},
		{"lan-addresses", "n1", route(nodes, `[{"Node":"n1","Address":"10.0.0.1","TaggedAddresses":{"lan_ipv4":"10.0.0.2"}}]`),
			route(nodes, `[{"Node":"n1","Address":"10.0.0.1","TaggedAddresses":{"lan_ipv4":"10.0.0.1","lan_ipv6":"fd00::1"}}]`)},
		{"lan-addresses", "n1/w", tagged("10.0.0.2"), tagged("10.0.0.1")},
		{"kv-history-limits rollback-live-keys held-overwrites", "app/", route("/v1/kv-history/settings", `[{"Prefix":"app/"}]`), none},
		{"proxy-defaults-listener", "global", bind("10.0.0.999"), bind("10.0.0.1")},

		{"settings-must-agree", "kv_replication", setting(`"KVReplication":[{"Datacenter":"dc2"}]`), none},
		{"settings-must-agree", "snapshot_agent", none.withService(`ServiceName == "consul-snapshot"`), none},
		{"settings-must-agree", "snapshot_agent", files(`server = true snapshot_agent { local_storage { path = "/backups" } }`), files(`server = true`)},
		{"finalize-0.4.0", "not finalized", route("/v1/operator/upgrade", `{"Release":"0.3.0","Finalized":true}`), none},
		{"finalize-0.4.0", "not finalized", route("/v1/operator/upgrade", `{"Release":"0.5.0"}`), none},
		{"finalize-0.4.0", "not finalized", route("/v1/operator/upgrade", `{"Release":"0.7.0","Pending":["txn-cleanup"]}`),
			route("/v1/operator/upgrade", `{"Release":"0.7.0"}`)},
		{"h2ping-tls", "n1/c", checkWith(mayBeH2PING, `"Definition":{"H2PING":"a:1"}`), checkWith(mayBeH2PING, `"Definition":{"H2PING":"a:1","H2PingUseTLS":true}`)},
		{"external-check-timeout external-check-cidrs", "s2", route("/v1/operator/server-checks", `{"Servers":[{"Name":"s2"}]}`), none},
		{"check-url-credentials", "n1/c", checkWith(mayShowURLSecret, `"Output":"HTTP GET http://a/?token=x: 200 OK"`),
			checkWith(mayShowURLSecret, `"Output":"HTTP GET http://a/?verbose=1: 200 OK"`)},
		{"check-url-credentials", "n1/c", checkWith(mayShowURLSecret, `"Output":"Get \"http://u:p@a/\": refused"`), none},
		{"dns-weights", "use_weights", files(`dns_config { use_weights = true }`).withService(isWeighted), files(`dns_config { use_weights = true }`)},
		{"dns-weights", "web", files(`dns_config { use_weights = true }`).withService(isWeighted),
			files(`dns_config { use_weights = true a_record_limit = 2 }`).withService(isWeighted)},
		{"singleton-watch-retries", "n1", route("/v1/session/list", `[{"Name":"Singleton watch","Node":"n1"}]`), route("/v1/session/list", `[{"Name":"a"}]`)},
		{"cluster-registration-move cluster-registration-agents cluster-registration-restore", "web", none.withService(isClusterRegistered), none},
		{"cluster-registration-move", "cluster_registration", files(`cluster_registration { enabled = true }`), files(`server = true`)},
		{"quota-wildcard", "team", quotaWith(`"KeyPrefix":"a/*"`), quotaWith(`"KeyPrefix":"a/"`)},
		{"retry-after", "team", quotaWith(`"MaxReadRate":1`), quotaWith(`"MaxKeys":1`)},
		{"retry-after", "request_limits", setting(`"RequestLimitsMode":"enforcing"`), setting(`"RequestLimitsMode":"permissive"`)},
		{"write-rates", "team", quotaWith(`"MaxWriteRate":1`), quotaWith(`"MaxReadRate":1`)},
		{"write-rates", "write rate", setting(`"RequestLimitsMode":"enforcing","RequestLimitsWriteRate":5`), setting(`"RequestLimitsWriteRate":5`)},
		{"default-token-quota", "team", quotaWith(`"MaxReadRate":1`), quotaWith(`"MaxReadRate":1,"AccessorID":"a"`)},
		{"quota-tombstones", "team", quotaWith(`"MaxBytes":1`), quotaWith(`"MaxKeys":1`)},
		{"strict-permissions", "ACLs", none, setting(`"ACLsEnabled":false`)},
		{"strict-permissions", "ACLs", files(`acl { enabled = true }`), files(`acl { enabled = true enable_strict_permissions = true }`)},
		{"builtin-proxy-protocol", "db", sidecars.with("/v1/config/service-defaults", `[{"Name":"db","Protocol":"grpc"}]`),
			route("/v1/config/service-defaults", `[{"Name":"db","Protocol":"grpc"}]`)},
		{"builtin-proxy-protocol", "global", sidecars.with(defaults, `[{"Name":"global","Config":{"Protocol":"http"}}]`),
			sidecars.with(defaults, `[{"Name":"global","Config":{"protocol":"tcp"}}]`)},
		{"builtin-proxy-protocol builtin-proxy-limits", "n1/p", proxied("http"), proxied("tcp")},
		{"builtin-proxy-settings builtin-proxy-metadata", "web", sidecars, none},
		{"ca-settings", "vault", setting(`"ConnectCAProvider":"vault"`), none},
		{"ca-settings", "ca_config", files(`connect { ca_config { private_key = "a" } }`), files(`connect { ca_config { leaf_cert_ttl = "72h" } }`)},
		{"consul-secondaries", "r.dc2", remote("1.16.0:12345678"), remote("1.21.4:835bec73")},
		{"agent-file-links", "/run/pid", setting(`"PidFile":"/run/pid"`), none},
		{"agent-file-links", "/var/log/l", setting(`"LogFilePath":"/var/log/l"`), none},

		{"denied-paths", "web", entry("service-intentions", `"Sources":[{"Permissions":[{"HTTP":{"PathPrefix":"/admin"}}]}]`),
			entry("service-intentions", `"Sources":[{"Permissions":[{"HTTP":{"Methods":["GET"]}}]}]`)},
		{"mesh-default-deny", "without ACLs", setting(`"ACLsEnabled":false`).withService(isSidecar), sidecars},
		{"mesh-default-deny", "web", setting(`"ACLsEnabled":false`).withService(isSidecar),
			setting(`"ACLsEnabled":false,"DefaultIntentionPolicy":"deny"`).withService(isSidecar)},
		{"jwks-ca-provider jwks-timeout upstream-tls13", "web",
			entry("jwt-provider", `"JSONWebKeySet":{"Remote":{"JWKSCluster":{"TLSCertificates":{"CaCertificateProviderInstance":{}}}}}`),
			entry("jwt-provider", `"JSONWebKeySet":{"Local":{"Filename":"keys"}}`)},
		{"upstream-tls13", "web", entry("terminating-gateway", `"Services":[{"CAFile":"ca.pem"}]`), entry("terminating-gateway", `"Services":[{"CAFile":""}]`)},
		{"envoy-extensions", "web", entry("service-defaults", lua), entry("service-defaults", extensionOf("wasm", `"ListenerType":"outbound"`))},
		{"envoy-extensions", "web", entry("proxy-defaults", lua), entry("proxy-defaults", extensionOf("lua", `"Listener":"outbound"`))},
		{"envoy-extensions", "web", entry("service-defaults", extensionOf("ext-authz", `"ListenerType":"outbound"`)),
			entry("service-defaults", extensionOf("ext-authz", `"ListenerType":"inbound"`))},
		{"envoy-extensions", "web", entry("service-defaults", invalidPatch("outbound")), entry("service-defaults", invalidPatch("inbound"))},
		{"envoy-extensions", "n1/p", proxyWithExtension(lua), proxyWithExtension(extensionOf("wasm", ""))},
		{"lua-forged-header", "web", entry("service-defaults", lua), entry("service-defaults", extensionOf("ext-authz", ""))},
		{"peer-mesh", "partner", route(peerings, peer), fixture{}},
		{"authorizer-service", "n1/p", proxyWithExtension(extensionOf("ext-authz", "")), proxyWithExtension(lua)},
		{"gateway-failover", "web", entry("service-resolver", `"Failover":{"*":{}}`), entry("service-resolver", `"Failover":null`)},

		{"policy-syntax", "app", policy(`{"key": {"a": {"policy": "read"}} "operator": "read"}`), policy(`{"key": {"a": {"policy": "read"}}, "operator": "read"}`)},
	}
}

func predicates() map[string]predicate {
	all := map[string]predicate{}
	for _, s := range steps() {
		for _, a := range s.areas {
			for _, n := range a.notes {
				if n.applies != nil {
					all[n.id] = n.applies
				}
			}
		}
	}
	return all
}

func TestPredicates(t *testing.T) {
	all, untested := predicates(), predicates()
	for _, c := range noteCases() {
		for id := range strings.FieldsSeq(c.ids) {
			delete(untested, id)
			t.Run(id, func(t *testing.T) {
				k, _ := c.applies.open(t, false)
				if triggers, err := all[id](k); err != nil || !strings.Contains(fmt.Sprint(triggers), c.trigger) {
					t.Errorf("got the triggers %q (%v), want one with %q", triggers, err, c.trigger)
				}
				k, _ = c.similar.open(t, false)
				if triggers, err := all[id](k); err != nil || len(triggers) > 0 {
					t.Errorf("the note applies to the similar case: %q (%v)", triggers, err)
				}
				k, reads := c.applies.open(t, true)
				if _, err := all[id](k); *reads > 0 && err == nil {
					t.Error("a denied read was not reported")
				}
			})
		}
	}
	for id := range untested {
		t.Errorf("%s has no case", id)
	}
}

func TestKeysThatTheAgentDoesNotShowAreUnchecked(t *testing.T) {
	for id, f := range map[string]fixture{
		"dns-weights": fixture{}.withService(isWeighted), "ca-settings": setting(`"ConnectCAConfig":"hidden"`), "bound-audiences": {},
	} {
		k, _ := f.open(t, false)
		if triggers, err := predicates()[id](k); len(triggers) > 0 || err == nil || !strings.Contains(err.Error(), "-config-dir") {
			t.Errorf("%s: got the triggers %q and the error %v, want advice to pass the files", id, triggers, err)
		}
	}
}

func TestCheckWithoutOutputIsUnchecked(t *testing.T) {
	k, _ := checkWith(mayShowURLSecret, `"Type":"http"`).open(t, false)
	if triggers, err := hasSecretInCheckURL(k); len(triggers) > 0 || err == nil || !strings.Contains(err.Error(), "n1/c") {
		t.Errorf("got the triggers %q and the error %v, want an error that names the check", triggers, err)
	}
}

func TestReadsOfSingleObjectsAreLimited(t *testing.T) {
	var list []string
	for i := range 10 * maxObjectReads {
		list = append(list, fmt.Sprintf(`{"ID":"%d"}`, i))
	}
	f := route("/v1/acl/policies", "["+strings.Join(list, ",")+"]")
	for i := range list {
		f.routes[fmt.Sprint("/v1/acl/policy/", i)] = `{}`
	}
	k, reads := f.open(t, false)
	for _, id := range []string{"policy-syntax", "policy-keywords"} {
		if _, err := predicates()[id](k); err == nil {
			t.Errorf("%s: the unread policies were not reported", id)
		}
	}
	if *reads != 1+maxObjectReads {
		t.Errorf("sent %d requests, want %d", *reads, 1+maxObjectReads)
	}
}
