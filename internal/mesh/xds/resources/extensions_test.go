package resources

import (
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
)

func script(text, listener string) string {
	return fmt.Sprintf(`{"Name":"builtin/lua","Arguments":{"Script":%q,"Listener":%q}}`, text, listener)
}

func authorizerAt(target, more string) string {
	return `{"Name":"builtin/ext-authz","Arguments":{"Config":{"GrpcService":{"Target":{` + target + `}}}` + more + `}}`
}

func patching(required bool, filter, path, value string) string {
	return fmt.Sprintf(`{"Name":"builtin/property-override","Required":%t,"Arguments":{"Patches":[{"ResourceFilter":{%s},"Op":"add","Path":%q,"Value":%s}]}}`,
		required, filter, path, value)
}

func TestExtensions(t *testing.T) {
	const (
		local     = `"URI":"127.0.0.1:9"`
		clusters  = `"ResourceType":"cluster","TrafficDirection":"outbound"`
		endpoints = `"ResourceType":"cluster-load-assignment"`
		inbound   = "listener{name:public_listener"
		closed    = "unsupported_config"
	)
	defaults := func(extensions string) string {
		return `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"},"EnvoyExtensions":[` + extensions + `]}`
	}
	for name, c := range map[string]struct {
		extensions, own string // of proxy-defaults and of web's service-defaults
		tcp             bool
		want, absent    []string
	}{
		"scripts in order": {extensions: script("first", "inbound"), own: script("second", "inbound"),
			want:   []string{inbound + "...http.rbac...header_to_metadata...inline_code:first...inline_code:second...router"},
			absent: []string{"listener{name:api...lua"}},
		"outbound script": {extensions: script("s", "outbound"),
			want: []string{"listener{name:api...inline_code:s...router"}, absent: []string{inbound + "...lua", "listener{name:db...lua", closed}},
		"script on TCP": {extensions: script("s", "inbound"), tcp: true, absent: []string{"lua", closed}},
		"authorizer": {extensions: authorizerAt(local, ""), want: []string{"cluster{name:local_ext_authz,type:STATIC...port_value:9...http2",
			inbound + "...http.rbac...cluster_name:local_ext_authz},timeout:1s...failure_mode_allow:true...[consul]...router"}},
		"authorizer on TCP": {extensions: authorizerAt(local, ""), tcp: true, want: []string{inbound + "...network.rbac...network.ext_authz...tcp_proxy"}},
		"two authorizers": {extensions: authorizerAt(local, "") + "," + authorizerAt(`"URI":"localhost:8"`, ""),
			want: []string{"cluster{name:local_ext_authz~grpc_localhost_8,type:LOGICAL_DNS",
				inbound + "...name:local_ext_authz~grpc_127_0_0_1_9}...name:local_ext_authz~grpc_localhost_8}"}, absent: []string{"name:local_ext_authz,"}},
		"one address twice": {extensions: authorizerAt(local, ""), own: authorizerAt(local+`,"Timeout":"2s"`, ""),
			want: []string{inbound + "...name:local_ext_authz}...name:local_ext_authz}"}, absent: []string{"local_ext_authz~"}},
		"one address with two protocols": {extensions: authorizerAt(local, ""), own: strings.Replace(authorizerAt(local, ""), "Grpc", "Http", 1),
			want: []string{"cluster{name:local_ext_authz~grpc_127_0_0_1_9,...http2", "cluster{name:local_ext_authz~http_127_0_0_1_9,"}},
		"local and upstream authorizer": {extensions: authorizerAt(`"Service":{"Name":"api"}`, ""), own: authorizerAt(local, ""),
			want: []string{"cluster{name:local_ext_authz,"}, absent: []string{"local_ext_authz~"}},
		"valid and invalid authorizer": {extensions: authorizerAt(local, ""), own: authorizerAt(`"URI":"localhost"`, ""),
			want: []string{inbound + "..." + closed}, absent: []string{"name:local_ext_authz,"}},
		"upstream authorizer": {extensions: authorizerAt(`"Service":{"Name":"api"}`, `,"InsertOptions":{"Location":"First"}`),
			want: []string{inbound + "...cluster_name:api.default.dc1...http.rbac"}, absent: []string{"local_ext_authz"}},
		"before RBAC": {extensions: authorizerAt(local, `,"InsertOptions":{"Location":"BeforeFirstMatch","FilterName":"envoy.filters.http.rbac"}`),
			want: []string{inbound + "...name:envoy.filters.http.ext_authz...name:envoy.filters.http.rbac"}},
		"no such upstream": {extensions: script("s", "outbound") + "," + authorizerAt(`"Service":{"Name":"none"}`, ""),
			want: []string{inbound + "..." + closed, "no upstream definition", "listener{name:api...inline_code:s"}},
		"no such filter": {extensions: authorizerAt(local, `,"InsertOptions":{"Location":"AfterLastMatch","FilterName":"none"}`),
			want: []string{inbound + "..." + closed, "matches no filter"}, absent: []string{"cluster{name:local_ext_authz"}},
		"clusters of one service": {extensions: patching(true, clusters+`,"Services":[{"Name":"db"}]`, "/connect_timeout/seconds", "9"),
			want:   []string{"cluster{name:db...connect_timeout:9s", "cluster{name:api...connect_timeout:5s", "cluster{name:local_app...timeout:5s"},
			absent: []string{closed}},
		"local endpoints": {extensions: patching(true, endpoints+`,"TrafficDirection":"inbound"`, "/policy/overprovisioning_factor", "7"),
			want: []string{"cluster{name:local_app...factor:7"}, absent: []string{"endpoints{...factor:7"}},
		"upstream endpoints": {extensions: patching(true, endpoints+`,"TrafficDirection":"outbound"`, "/policy/overprovisioning_factor", "7"),
			want: []string{"endpoints{cluster_name:db...factor:7"}, absent: []string{"cluster{...factor:7"}},
		"listener": {extensions: patching(true, `"ResourceType":"listener","TrafficDirection":"inbound"`, "/stat_prefix", `"mine"`),
			want: []string{inbound + "...stat_prefix:mine"}, absent: []string{"listener{name:api...mine"}},
		"default routes": {extensions: patching(true, `"ResourceType":"route","TrafficDirection":"outbound"`, "/validate_clusters", "false"),
			want: []string{"routes{name:api...validate_clusters:false"}},
		"optional patch out of range": {extensions: patching(false, clusters, "/outlier_detection/max_ejection_percent", "101"),
			want: []string{"ignoring...max_ejection_percent"}, absent: []string{"percent:101", closed}},
		"required patch out of range": {extensions: patching(true, clusters, "/outlier_detection/max_ejection_percent", "101"),
			want: []string{"listener{name:api..." + closed, "listener{name:db..." + closed}, absent: []string{"percent:101", inbound + "..." + closed}},
	} {
		for _, envoy := range []Series{Unknown, sinceGuards} {
			protocol := map[bool]string{true: "tcp", false: "http"}[c.tcp]
			snap := sidecarSnapshot(t, `{"Upstreams":[{"DestinationName":"api","LocalBindPort":1},{"DestinationName":"db","LocalBindPort":2}]}`,
				defaults(c.extensions), `{"Kind":"service-defaults","Name":"db","Protocol":"tcp"}`,
				`{"Kind":"service-defaults","Name":"web","Protocol":"`+protocol+`","EnvoyExtensions":[`+c.own+`]}`)
			text := renderSet(t, generateFor(t, snap, envoy))
			for _, pattern := range c.want {
				if !hasLine(text, pattern) {
					t.Errorf("%s, Envoy %s: missing %s in\n%s", name, envoy, pattern, text)
				}
			}
			for _, pattern := range c.absent {
				if hasLine(text, pattern) {
					t.Errorf("%s, Envoy %s: unexpected %s in\n%s", name, envoy, pattern, text)
				}
			}
		}
	}
}

func TestScriptRunsOnceOnEachAddressOfAPIGateway(t *testing.T) {
	runGatewayCases(t, catalog.APIGateway, map[string]gatewayCase{"two addresses": {
		config: `"envoy_gateway_bind_tagged_addresses":true`, spec: `"Listeners":[{"Name":"l","Port":80,"Protocol":"http"}]`,
		entries: []string{`{"Kind":"http-route","Name":"r","Parents":[{"Name":"gw"}],"Rules":[{"Services":[{"Name":"web"}]}]}`,
			`{"Kind":"service-defaults","Name":"gw","EnvoyExtensions":[` + script("sidecars", "outbound") +
				`,{"Name":"builtin/lua","Arguments":{"ProxyType":"api-gateway","Script":"gateway","Listener":"outbound"}}]}`},
		want:   []string{"address:0.0.0.0...inline_code:gateway", "address:192.0.2.9...inline_code:gateway"},
		absent: []string{"inline_code...inline_code", "sidecars"},
	}})
}

func TestHTTPAuthorizerClosesOnlyPlaintextOfPermissiveMode(t *testing.T) {
	requireLines(t, sidecarSnapshot(t, `{"Mode":"transparent","MutualTLSMode":"permissive","EnvoyExtensions":[
		{"Name":"builtin/ext-authz","Arguments":{"Config":{"HttpService":{"Target":{"URI":"127.0.0.1:9"}}}}}]}`, httpDefaults),
		"listener{name:public_listener...http.ext_authz...destination_port:8080...unsupported_config", "denying plaintext")
}
