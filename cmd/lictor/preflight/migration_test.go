package preflight

import (
	"fmt"
	"maps"
	"strings"
)

// migrationCases has the cases of each migration note, by its ID.
func migrationCases() map[string][]noteCase {
	all := sharedCases()
	maps.Copy(all, agentCases())
	maps.Copy(all, aclCases())
	maps.Copy(all, meshCases())
	maps.Copy(all, programCases())
	return all
}

func agentCases() map[string][]noteCase {
	const (
		looksClosed = `"ACLDefaultPolicy":"deny"`
		script      = `{"Check":{"CheckID":"disk"},"ChkType":{"ScriptArgs":["df"]}}`
		local       = "enable_local_script_checks = true\n"
	)
	stored := func(hcl string) fixture { return fixture{storedCheck: script, configFile: hcl} }
	return map[string][]noteCase{
		"acl-enabled": {
			unchecked(withoutACLs(looksClosed), "acl.enabled"), clean(withoutACLs(looksClosed).with(files(""))), clean(onClient(looksClosed)),
		},
		"line-ends": {
			applies(files("# ACLs\racl { enabled = true }\n"), "agent.hcl"), unchecked(nil, "-config-dir"),
			clean(files("# ACLs\r\nacl { enabled = true }\r\n")), clean(files("# one\r# two\r\nacl { enabled = true }")),
		},
		"dropped-checks": {
			applies(files(`service { name = "web" check { ttl = "1m" } check { ttl = "2m" } }`), "web"), unchecked(nil, "-config-dir"),
			clean(files(`service { name = "web" checks = [{ ttl = "1m" }, { ttl = "2m" }] }`)),
		},
		"disabled-scripts": {
			warns(stored(local), `["disk"]`), warns(stored(""), `["disk"]`),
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
		"literal-denies": literalRestrictionCases(),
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
		unchecked(tokens(identity).with(onClient(`"ACLsEnabled":true`)), "send the command to a server"),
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
		warns(calls, webToAPI),
		applies(calls.with(onClient()), webToAPI),
		warns(calls.with(withoutACLs(`"DefaultIntentionPolicy":"deny"`)), webToAPI),
		warns(calls.with(intentions("web api "+allow+`,"SourcePeer":"east"`, "db api "+allow)), webToAPI),
		applies(calls.with(onClient(), intentions("web api "+publicOnly)), "leave requests to the default: "+webToAPI),
		warns(sidecars("").with(gateway("ingress-gateway"), entry("ingress-gateway", `"Name":"gw","Listeners":[{`+services+`}]`)), `["gw => api"]`),
		warns(sidecars("").with(gateway("api-gateway"), entry("http-route", `"Parents":[{"Name":"gw"}],"Rules":[{`+services+`}]`)), `["gw => api"]`),
		warns(upstream("db", "").with(gateway("terminating-gateway"), entry("terminating-gateway", `"Name":"gw","Services":[{"Name":"db"}]`)), "web => db"),
		unchecked(sidecars(`"Mode":"transparent"`).with(onClient()), `the callers of ["api"]`),
		warns(sidecars(`"Mode":"transparent"`), `without an intention: ["api"]`),
		warns(calls.with(intentions("web api "+publicOnly)), "leave requests to the default"),
		unchecked(calls.with(onClient(), intentions("web api "+publicOnly, "* * "+deny)), "set default_intention_policy"),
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
	open := sidecars("").with(withoutACLs())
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
	withProxies := []noteCase{manual(sidecars("")), clean(nil)}
	return map[string][]noteCase{
		"servers-default-deny":     inheritedDenyCases(),
		"server-intention-default": consulIntentionDefaultCases(),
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
		"invalid-intentions":   {applies(path("("), `the intentions of "api"`), clean(path("/a.*"))},
		"escaped-paths":        withProxies, "ipv6-redirect": withProxies, "envoy-metrics": withProxies,
		"bootstrap-file": withProxies,
	}
}

func programCases() map[string][]noteCase {
	keys := func(list string) fixture { return fixture{"/v1/kv/": list} }
	services := func(list string) fixture { return fixture{"/v1/catalog/services": list} }
	return map[string][]noteCase{
		"doubled-slash":          {manual(keys(`["a"]`)), clean(nil)},
		"exported-names":         {applies(keys(`["a", "b\ufffd"]`), `["b`), clean(keys(`["a", "ü"]`))},
		"checks-beside-services": {manual(services(`{"web":[]}`)), clean(services(`{"consul":[]}`))},
	}
}
