package preflight

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A noteCase is the verdict of a note on a fixture, with a part of its triggers or its error.
type noteCase struct {
	fixture fixture
	verdict Verdict
	text    string
}

func applies(f fixture, trigger string) noteCase { return noteCase{f, Applies, trigger} }
func unchecked(f fixture, err string) noteCase   { return noteCase{f, Unchecked, err} }
func manual(f fixture) noteCase                  { return noteCase{f, Manual, ""} }
func clean(f fixture) noteCase                   { return noteCase{f, NotApplicable, ""} }

func agentCases() map[string][]noteCase {
	const (
		looksClosed = `"ACLDefaultPolicy":"deny","ACLInitialManagementToken":"hidden"`
		public      = `"BindAddr":"0.0.0.0","AdvertiseAddrLAN":"203.0.113.5"`
		loopback    = `"BindAddr":"0.0.0.0","AdvertiseAddrLAN":"127.0.0.1"`
		grpc        = `"GRPCPort":8502,"TLS":{"GRPC":{"VerifyIncoming":true}},"GRPCTLSPort":`
		script      = `{"Check":{"CheckID":"disk"},"ChkType":{"ScriptArgs":["df"]}}`
		local       = "enable_local_script_checks = true\n"
	)
	unencrypted := func(address string) fixture {
		return fixture{"/v1/agent/self": fmt.Sprintf(`{"Stats":{"build":{"lictor":"0.12.0"}},"DebugConfig":{"AdvertiseAddrLAN":%q}}`, address)}
	}
	stored := func(hcl string) fixture { return fixture{storedCheck: script, configFile: hcl} }
	return map[string][]noteCase{
		"acl-enabled": {
			unchecked(withoutACLs(looksClosed), "acl.enabled"), clean(withoutACLs(looksClosed).with(files(""))), clean(onClient(looksClosed)),
			clean(withoutACLs(`"ACLDefaultPolicy":"deny"`)),
		},
		"public-address": {
			unchecked(withoutACLs(public), "advertise_addr"), clean(withoutACLs(public).with(files(""))), clean(fixture{debugConfig: public}),
			clean(onClient(public)), clean(withoutACLs(`"BindAddr":"0.0.0.0","AdvertiseAddrLAN":"10.0.0.1"`)),
		},
		"public-clients": {
			manual(unencrypted("203.0.113.5")), clean(unencrypted("10.0.0.1")), clean(onClient(public)),
		},
		"plaintext-grpc": {
			unchecked(onClient(grpc+"-1"), "ports.grpc_tls"), unchecked(withoutACLs(grpc+"8503"), "ports.grpc_tls"), clean(onClient(grpc + "8503")),
		},
		"family-address": {
			applies(files(`advertise_addr_ipv4 = "10.0.0.1"`), `advertise_addr_ipv4 = "10.0.0.1"`),
			applies(files(`server = true advertise_addr_wan_ipv4 = "10.0.0.1"`), "without advertise_addr_wan"),
			clean(files(`advertise_addr_ipv4 = "10.0.0.1" advertise_addr = "10.0.0.1"`)),
			clean(files(`advertise_addr_ipv4 = "127.0.0.1" advertise_addr_ipv6 = "fd00::1"`)),
			clean(files(`advertise_addr_ipv4 = "10.0.0.1" bind_addr = "0.0.0.0"`)),
			unchecked(onClient(`"BindAddr":"10.0.0.2","AdvertiseAddrLAN":"10.0.0.1"`), "-config-dir"),
			clean(onClient(`"BindAddr":"10.0.0.1","AdvertiseAddrLAN":"10.0.0.1","AdvertiseAddrWAN":"10.0.0.1"`)),
		},
		"ipv6-host": {
			applies(onClient(loopback).with(files(`bind_addr = "0.0.0.0"`)), "fd00::1"), manual(onClient(loopback)), clean(onClient(public)),
			clean(onClient(loopback).with(files(`bind_addr = "0.0.0.0" advertise_addr = "127.0.0.1"`))),
		},
		"utf-16":             {manual(nil), clean(files(""))},
		"backup-destination": {manual(nil), clean(files(""))},
		"line-ends": {
			applies(files("# ACLs\racl { enabled = true }\n"), "agent.hcl"), manual(nil),
			clean(files("# ACLs\r\nacl { enabled = true }\r\n")), clean(files("# one\r# two\r\nacl { enabled = true }")),
		},
		"finalization": {applies(fixture{"/v1/operator/upgrade": `{"Finalized":false}`}, "not finalized"), clean(nil)},
		"dropped-checks": {
			applies(files(`service { name = "web" check { ttl = "1m" } check { ttl = "2m" } }`), "web"), manual(nil),
			clean(files(`service { name = "web" checks = [{ ttl = "1m" }, { ttl = "2m" }] }`)),
		},
		"disabled-scripts": {
			applies(stored(local), `["disk"]`), applies(stored(""), "if a flag sets it"),
			manual(nil), clean(stored("enable_script_checks = true")),
			clean(stored(local + `check { id = "disk" name = "disk" args = ["df"] interval = "1m" }`)),
			clean(stored(local + `service { name = "web" check { id = "disk" args = ["df"] interval = "1m" } }`)),
			clean(fixture{configFile: "", storedCheck: `{"Check":{"CheckID":"_node_maintenance"},"ChkType":null}`}),
		},
	}
}

func aclCases() map[string][]noteCase {
	const lua = `"EnvoyExtensions":[{"Name":"builtin/lua"}]`
	allowing := fixture{debugConfig: `"ACLDefaultPolicy":"allow"`, "/v1/agent/members": members("1", "1")}
	rule := func(selector string) fixture {
		return fixture{"/v1/acl/binding-rules": fmt.Sprintf(`[{"ID":"1","AuthMethod":"sso","Selector":%q}]`, selector)}
	}
	return map[string][]noteCase{
		"wider-denies": {
			applies(policies(`key_prefix "app/secret/*" { policy = "deny" }`), `policy "p0"`), clean(policies(`key_prefix "app/secret/" { policy = "deny" }`)),
			unchecked(onClient(), "send the command to a server"), clean(withoutACLs()),
		},
		"literal-denies": {
			applies(policies(`key_prefix "app/*/secret" { policy = "deny" }`), `policy "p0"`), clean(policies(`key_prefix "app/*" { policy = "deny" }`)),
		},
		"policy-line-ends": {
			applies(policies("# admins\racl = \"write\"\n"), `["p0"]`), clean(policies("# admins\r\nacl = \"write\"\r\n")),
		},
		"client-acl-settings": {
			applies(onClient(), `"c1"`), applies(onClient(`"ACLsEnabled":true`).with(files(`acl { enabled = true }`)), `"c1"`), manual(nil),
			clean(onClient().with(files(`acl { enabled = false }`))), clean(onClient(`"ACLsEnabled":true,"ACLDefaultPolicy":"deny"`)),
			clean(withoutACLs()), clean(withoutACLs().with(onClient())),
		},
		"server-acl-settings": {
			applies(fixture{"/v1/agent/members": members("1", "0")}, `["s2"]`), clean(nil), clean(withoutACLs()),
			manual(allowing), clean(allowing.with(files(`acl { enabled = true default_policy = "allow" }`))),
		},
		"strict-service-defaults": {
			manual(entry("service-defaults", lua)), clean(entry("proxy-defaults", lua)), clean(entry("service-defaults", lua).with(withoutACLs())),
		},
		"missing-claims": {
			applies(rule(`value.email matches "@a$"`), `["sso/1"]`), clean(rule(`value.email == "a"`)),
			clean(rule(`value.email matches "@a$" or "email" not in value`)), clean(rule(`"email" in value and value.email matches "@a$"`)),
		},
		"auth-method-secrets": {manual(fixture{"/v1/acl/auth-methods": `[{"Type":"oidc"}]`}), clean(fixture{"/v1/acl/auth-methods": `[{"Type":"jwt"}]`})},
		"transaction-deletes": {manual(nil), clean(withoutACLs())},
		"strict-permissions":  overrideCases(),
	}
}

func overrideCases() []noteCase {
	const (
		listener   = `"Config":{"envoy_public_listener_json":"{}"}`
		identity   = `{"ServiceIdentities":[{"ServiceName":"web"}]}`
		withRole   = `{"ServiceIdentities":[{"ServiceName":"web"}],"Roles":[{"ID":"r"}]}`
		management = `{"Policies":[{"ID":"1"}]}`
	)
	base := sidecars(listener).with(policies(`mesh = "write"`, `acl = "write" mesh = "write" service_prefix "" { policy = "write" }`),
		fixture{"/v1/acl/roles": `[{"ID":"r","Policies":[{"ID":"0"}]}]`})
	tokens := func(all ...string) fixture {
		return base.with(fixture{"/v1/acl/tokens": "[" + strings.Join(append(all, management), ",") + "]"})
	}
	return []noteCase{
		applies(tokens(identity), `["web-sidecar-proxy"]`),
		applies(tokens(identity).with(files("")), `["web-sidecar-proxy"]`),
		unchecked(tokens(identity, withRole), `["web-sidecar-proxy"]`),
		manual(tokens(identity).with(onClient(`"ACLsEnabled":true`))),
		clean(tokens(withRole)),
		clean(tokens()),
		clean(tokens(identity).with(sidecars(""))),
		clean(tokens(identity).with(entry("proxy-defaults", listener))),
		clean(tokens(identity).with(files(`acl { enable_strict_permissions = false }`))),
		clean(tokens(identity).with(fixture{debugConfig: `"ACLDefaultPolicy":"allow"`})),
		clean(tokens(identity).with(withoutACLs())),
	}
}

const (
	allow      = `"Action":"allow"`
	deny       = `"Action":"deny"`
	publicOnly = `"Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/public/"}}]`
	closedList = `"Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/public/"}},{"Action":"deny","HTTP":{"PathPrefix":"/"}}]`
	openList   = `"Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/public/"}},{"Action":"allow","HTTP":{"PathPrefix":"/"}}]`
	webToAPI   = `["web => api"]`
)

func upstream(name, fields string) fixture {
	return sidecars(`"Upstreams":[{"DestinationName":"` + name + `"` + fields + `}]`)
}

func inheritedDenyCases() []noteCase {
	calls := upstream("api", "")
	const services = `"Services":[{"Name":"api"}]`
	return []noteCase{
		applies(calls, webToAPI),
		applies(calls.with(onClient()), webToAPI),
		applies(calls.with(withoutACLs(`"DefaultIntentionPolicy":"deny"`)), webToAPI),
		applies(calls.with(intentions("web api "+allow+`,"SourcePeer":"east"`, "db api "+allow)), webToAPI),
		applies(calls.with(onClient(), intentions("web api "+publicOnly)), "leave requests to the default: "+webToAPI),
		applies(sidecars("").with(gateway("ingress-gateway"), entry("ingress-gateway", `"Name":"gw","Listeners":[{`+services+`}]`)), `["gw => api"]`),
		applies(sidecars("").with(gateway("api-gateway"), entry("http-route", `"Parents":[{"Name":"gw"}],"Rules":[{`+services+`}]`)), `["gw => api"]`),
		applies(upstream("db", "").with(gateway("terminating-gateway"), entry("terminating-gateway", `"Name":"gw","Services":[{"Name":"db"}]`)), "web => db"),
		unchecked(sidecars(`"Mode":"transparent"`).with(onClient()), `the callers of ["api"]`),
		manual(sidecars(`"Mode":"transparent"`)),
		manual(calls.with(intentions("web api " + publicOnly))),
		clean(calls.with(onClient(), intentions("web api "+closedList))),
		clean(calls.with(intentions("web api " + allow))),
		clean(calls.with(intentions("web * " + deny))),
		clean(calls.with(intentions("* * " + deny))),
		clean(calls.with(withoutACLs())),
		clean(calls.with(onClient(`"DefaultIntentionPolicy":"allow"`))),
		clean(calls.with(onClient(), files(`default_intention_policy = "allow"`))),
		clean(calls.with(onClient(`"ACLsEnabled":true,"ACLDefaultPolicy":"deny"`))),
		clean(calls.with(onClient(), fixture{"/v1/connect/intentions/check": `{"Allowed":true}`})),
		clean(upstream("web", "")), // its proxy is on a server
		clean(upstream("api", `,"Datacenter":"dc2"`)),
		clean(upstream("api", `,"DestinationPeer":"east"`)),
	}
}

func meshCases() map[string][]noteCase {
	const leftover = `"ACLDefaultPolicy":"deny"`
	calls, open := upstream("api", ""), sidecars("").with(withoutACLs())
	provider := func(uri, tls string) fixture {
		return entry("jwt-provider", `"Name":"sso","JSONWebKeySet":{"Remote":{"URI":"`+uri+`","JWKSCluster":{"TLSCertificates":{`+tls+`}}}}`)
	}
	const trusted = `"TrustedCA":{"Filename":"ca.pem"}`
	roots := func(certificates int) fixture {
		chain := strings.Repeat(`-----BEGIN CERTIFICATE-----\n`, certificates)
		return sidecars("").with(fixture{"/v1/connect/ca/roots": `{"Roots":[{"ID":"r","RootCert":"` + chain + `"}]}`})
	}
	subset := func(expression, meta string) fixture {
		return entry("service-resolver", fmt.Sprintf(`"Name":"api","Subsets":{"v2":{"Filter":%q}}`, expression)).
			with(fixture{"/v1/health/connect/api": `[{"Node":{"Node":"c1"},"Service":{"ID":"a","Meta":{` + meta + `}}}]`})
	}
	path := func(regexp string) fixture {
		return entry("service-intentions", `"Name":"api","Sources":[{"Name":"web","Permissions":[{"Action":"deny","HTTP":{"PathRegex":"`+regexp+`"}}]}]`)
	}
	const badLua = `"EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Listener":"sideways"}}]`
	ingress := func(protocol string) fixture {
		return entry("ingress-gateway", `"Name":"gw","Listeners":[{"Protocol":"`+protocol+`","Services":[{"Name":"api"}]}]`)
	}
	allHTTP := entry("proxy-defaults", `"Config":{"protocol":"http"}`)
	withProxies := []noteCase{manual(sidecars("")), clean(nil)}
	return map[string][]noteCase{
		"servers-default-deny": inheritedDenyCases(),
		"default-deny-without-acls": {
			applies(calls.with(withoutACLs(leftover)), webToAPI), applies(calls.with(onClient(leftover)), webToAPI), clean(calls), clean(calls.with(withoutACLs())),
			clean(calls.with(withoutACLs(leftover), intentions("web api "+allow))), clean(calls.with(withoutACLs(leftover, `"DefaultIntentionPolicy":"allow"`))),
			clean(calls.with(withoutACLs(leftover), files(""))), clean(upstream("web", "").with(onClient(leftover))),
		},
		"allow-lists": {
			applies(open.with(intentions("web api "+publicOnly, "* * "+deny)), webToAPI), clean(open.with(intentions("web api " + publicOnly))),
			clean(open.with(intentions("web api "+closedList, "* * "+deny))), clean(open.with(intentions("web api "+openList, "* * "+deny))),
			clean(sidecars("").with(intentions("web api "+publicOnly, "* * "+deny))), clean(open.with(intentions("web db "+publicOnly, "* * "+deny))),
		},
		"subset-matches": {
			applies(subset(`Service.Meta.v matches "^2"`, ""), `["c1/a"]`), clean(subset(`Service.Meta.v matches "^2"`, `"v":"2.1"`)),
			clean(subset(`Service.Meta.v matches "^2" or "v" not in Service.Meta`, "")),
		},
		"jwks-host-name": {
			applies(provider("https://sso.test/keys", trusted), `["sso"]`), clean(provider("https://sso.test/keys", "")),
			clean(provider("http://sso.test/keys", trusted)), clean(fixture{version: "1.7.3", "/v1/config/jwt-provider": "invalid config entry kind"}),
		},
		"company-certificates": {applies(roots(2), `["r"]`), clean(roots(1))},
		"invalid-extensions": {
			applies(entry("service-defaults", `"Name":"api",`+badLua), `["service-defaults/api"]`), applies(sidecars(badLua), `["s1/web-sidecar-proxy"]`),
			clean(sidecars(`"EnvoyExtensions":[{"Name":"builtin/wasm"}]`)),
		},
		"ingress-tcp-listener": {
			applies(ingress("tcp").with(entry("service-defaults", `"Name":"api","Protocol":"http"`)), `["gw => api"]`),
			applies(ingress("tcp").with(allHTTP), `["gw => api"]`), clean(ingress("tcp")), clean(ingress("http").with(allHTTP)),
			clean(ingress("tcp").with(allHTTP, entry("service-defaults", `"Name":"api"`))),
		},
		"invalid-intentions": {applies(path("("), `the intentions of "api"`), clean(path("/a.*"))},
		"escaped-paths":      withProxies, "ipv6-redirect": withProxies, "envoy-metrics": withProxies, "restart-envoy": withProxies,
		"bootstrap-file": withProxies, "peer-chain": withProxies,
	}
}

func casesOf(id string) []noteCase {
	return slices.Concat(agentCases()[id], aclCases()[id], meshCases()[id])
}

func TestPredicates(t *testing.T) {
	for _, n := range Notes() {
		cases := casesOf(n.ID)
		if n.applies != nil && !slices.ContainsFunc(cases, func(c noteCase) bool { return c.verdict == NotApplicable }) {
			t.Errorf("%s needs a case to which it does not apply", n.ID)
		}
		for i, c := range cases {
			r := c.fixture.open(t, "").judge(n)
			if text := fmt.Sprint(r.Triggers, r.Err); r.Verdict != c.verdict || !strings.Contains(text, c.text) {
				t.Errorf("%s, case %d: got verdict %d with %s, want %d with %q", n.ID, i, r.Verdict, text, c.verdict, c.text)
			}
		}
	}
}

// A read that fails must never clear a note that applies.
func TestDeniedReadIsReported(t *testing.T) {
	for _, n := range Notes() {
		for i, c := range casesOf(n.ID) {
			k := c.fixture.open(t, "")
			if k.judge(n).Verdict != Applies {
				continue
			}
			for url := range k.responses {
				path, _, _ := strings.Cut(url, "?")
				if path != "/v1/agent/self" && c.fixture.open(t, path).judge(n).Verdict == NotApplicable {
					t.Errorf("%s, case %d: does not apply if %s is denied", n.ID, i, path)
				}
			}
		}
	}
}

func TestNotes(t *testing.T) {
	ids := map[string]bool{}
	for _, n := range Notes() {
		if ids[n.ID] || !strings.HasPrefix(n.Text, "If ") || (n.Impact == Blocking && n.applies == nil) {
			t.Errorf("%s needs its own ID, a first sentence that says whom it concerns, and a predicate if it blocks", n.ID)
		}
		ids[n.ID] = true
	}
}

func TestMigrationSkipsWhatConsulAlreadyDoes(t *testing.T) {
	k := upstream("api", "").with(withoutACLs(`"ACLDefaultPolicy":"deny"`)).open(t, "")
	if !slices.ContainsFunc(k.CheckUpgrade(), Result.Blocks) || slices.ContainsFunc(k.CheckMigration(), Result.Blocks) {
		t.Error("a default deny without ACLs must block only an upgrade")
	}
}

func TestReadsOfSingleObjectsAreLimited(t *testing.T) {
	k := policies(make([]string, maxObjectReads+1)...).open(t, "")
	if read, err := k.policies(); len(read) != maxObjectReads || err == nil {
		t.Errorf("read %d policies with the error %v, want %d and an error", len(read), err, maxObjectReads)
	}
}
