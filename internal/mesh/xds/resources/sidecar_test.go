package resources

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
)

const (
	dbUpstream     = `{"Upstreams":[{"DestinationName":"db","LocalBindPort":9191}]}`
	closedPublic   = "listener{name:public_listener...rules:{},stat_prefix:unsupported_config...cluster:unsupported_config"
	customListener = `{"@type":"type.googleapis.com/envoy.config.listener.v3.Listener","name":"custom",
		"filter_chains":[{"filters":[{"name":"manager","typed_config":{
			"@type":"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
			"stat_prefix":"custom","route_config":{},"upgrade_configs":[{"filters":[{"name":"upgraded"}]}],
			"http_filters":[{"name":"lua","typed_config":{"@type":"type.googleapis.com/xds.type.v3.TypedStruct","value":{"a":1,"b":2,"c":3}}}]}}]}],
		"default_filter_chain":{"filters":[{"name":"fallback"}]}}`
)

func withProxyConfig(key, value string) string { return fmt.Sprintf(`{"Config":{%q:%q}}`, key, value) }

func withUpstreamConfig(key, value string) string {
	return fmt.Sprintf(`{"Upstreams":[{"DestinationName":"db","LocalBindPort":9191,"Config":{%q:%q}}]}`, key, value)
}

func TestSidecar(t *testing.T) {
	db := proxystate.EndpointKey{Service: "db"}
	for name, test := range map[string]struct {
		proxy        string
		entries      []string
		change       func(*proxystate.Snapshot)
		want, absent []string
		inline       bool // clusters depend on endpoints
	}{
		"tcp": {proxy: dbUpstream, want: []string{
			"cluster{name:db.default.dc1.internal.td...exact:spiffe://td/ns/default/dc/dc1/svc/db",
			"endpoints{cluster_name:db...192.0.2.1...health_status:HEALTHY",
			"listener{name:db:127.0.0.1:9191...cluster:db.default.dc1.internal.td",
			"listener{name:public_listener:0.0.0.0:21000...connect_authz...cluster:local_app...require_client_certificate:true",
		}},
		"local settings": {
			proxy: `{"Config":{"protocol":"grpc","bind_port":"99","local_request_timeout_ms":0,"local_idle_timeout_ms":2000,"max_inbound_connections":7}}`,
			want:  []string{"0.0.0.0:99...max_connections:7...timeout:0s,idle_timeout:2s...grpc_stats...http.rbac...[h2,http/1.1]"},
		},
		"routing": {proxy: dbUpstream, entries: []string{httpDefaults,
			`{"Kind":"service-resolver","Name":"a","RequestTimeout":"4s","LoadBalancer":{"Policy":"maglev","HashPolicies":[{"SourceIP":true}]}}`,
			`{"Kind":"service-splitter","Name":"db","Splits":[{"Weight":33.33,"Service":"a"},{"Weight":66.67}]}`,
			`{"Kind":"service-router","Name":"db","Routes":[{"Match":{"HTTP":{"PathExact":"/a","Methods":["GET","PUT"]}},
				"Destination":{"Service":"a","IdleTimeout":"-1s","RetryOnStatusCodes":[503],"RequestHeaders":{"Set":{"x":"1","y":"2","z":"3"}}}}]}`,
		}, want: []string{
			"cluster{name:a.default...MAGLEV", "route_config_name:db",
			"routes{name:db...path:/a...GET|PUT...timeout:4s,idle_timeout:0s...retriable-status-codes...source_ip...OVERWRITE...weight:3333...weight:6667",
		}},
		"registered limits replace central limits": {
			proxy:   `{"Upstreams":[{"DestinationName":"db","Config":{"limits":{"max_connections":5}}}]}`,
			entries: []string{`{"Kind":"service-defaults","Name":"web","UpstreamConfig":{"Defaults":{"Limits":{"MaxConnections":50,"MaxPendingRequests":60}}}}`},
			want:    []string{"thresholds:[{max_connections:5}]"},
		},
		"unix sockets": {
			proxy: `{"LocalServiceSocketPath":"/web","Upstreams":[{"DestinationName":"db","LocalBindSocketPath":"/db","LocalBindSocketMode":"0640"}]}`,
			want:  []string{"cluster{name:local_app...pipe:{path:/web}", "listener{name:db:/db...pipe:{path:/db,mode:416}"},
		},
		"hostnames": {proxy: dbUpstream, inline: true, change: func(s *proxystate.Snapshot) {
			s.Endpoints[db] = append(instanceAt("db.test", catalog.Passing), s.Endpoints[db]...)
			s.Service.Address, s.Service.Proxy.LocalServiceAddress = "web.test", "localhost"
		}, want: []string{"STRICT_DNS...192.0.2.1...db.test", "local_app,type:LOGICAL_DNS", "public_listener:0.0.0.0"}, absent: []string{"endpoints{"}},
		"unknown endpoints are not cleared": {proxy: dbUpstream, change: func(s *proxystate.Snapshot) { clear(s.Endpoints) },
			want: []string{"cluster{name:db"}, absent: []string{"endpoints{"}},
		"invalid addresses": {proxy: dbUpstream, change: func(s *proxystate.Snapshot) {
			for _, address := range []string{"[]", "\xff", "fe80::1%\xff"} {
				s.Endpoints[db] = append(s.Endpoints[db], instanceAt(address, catalog.Passing)...)
			}
		}, want: []string{"endpoints{cluster_name:db...192.0.2.1"}, absent: []string{"STRICT_DNS"}},
		"zero weight": {proxy: dbUpstream, change: func(s *proxystate.Snapshot) {
			s.Endpoints[db] = instanceAt("2001:db8::1", catalog.Warning)
			s.Endpoints[db][0].Service.Weights = &catalog.Weights{Passing: 5}
		}, want: []string{"endpoints{...2001:db8::1...UNHEALTHY,load_balancing_weight:1"}},
		"gateway to an unhealthy service": {proxy: dbUpstream, change: func(s *proxystate.Snapshot) {
			gateways := proxystate.EndpointKey{Datacenter: "dc2", MeshGateways: true}
			s.Upstreams[0].Targets["db.default.default.dc1"] = proxystate.Target{Instances: db, Gateways: gateways}
			s.Endpoints[db], s.Endpoints[gateways] = instanceAt("192.0.2.1", catalog.Critical), instanceAt("192.0.2.2", catalog.Passing)
			s.Endpoints[gateways][0].Service.TaggedAddresses = map[string]catalog.ServiceAddress{"wan": {Address: "192.0.2.3", Port: 443}}
		}, want: []string{"192.0.2.3,port_value:443...UNHEALTHY"}},
		"prepared query": {inline: true, change: func(s *proxystate.Snapshot) {
			key := proxystate.EndpointKey{PreparedQuery: "q"}
			s.Upstreams = []*proxystate.Upstream{{Query: key, Upstream: catalog.Upstream{DestinationType: "prepared_query", DestinationName: "q", LocalBindPort: 1}}}
			s.Endpoints[key] = instanceAt("192.0.2.1", catalog.Passing)
			s.Endpoints[key][0].Node.Datacenter = "dc2"
		}, want: []string{"cluster{name:q.default.dc1.query.td.../dc/dc2/svc/db", "upstream.prepared_query_q"}},
		"exposed check on IPv6": {change: func(s *proxystate.Snapshot) {
			s.NodeAddress, s.ExposedChecks = "2001:db8::1", []catalog.ExposePath{{Path: "/up", ListenerPort: 21500, LocalPathPort: 81}}
		}, want: []string{"public_listener::::21000", "exposed_path_up...2001:db8::1,prefix_len:128...path:/up...exposed_cluster_81"}},
		"exposed check without IPv6": {change: func(s *proxystate.Snapshot) {
			s.NoIPv6, s.NodeAddress, s.ExposedChecks = true, "192.0.2.5", []catalog.ExposePath{{Path: "/up", ListenerPort: 21500}}
		}, want: []string{"exposed_path_up...127.0.0.1,prefix_len:8...192.0.2.5,prefix_len:32"}, absent: []string{"address_prefix:::1"}},
		"fetch timeout": {proxy: `{"Config":{"xds_fetch_timeout_ms":99000},` + dbUpstream[1:], entries: []string{httpDefaults, `{"Kind":"service-router","Name":"db"}`},
			want: []string{"cluster{name:db...eds_config:{ads:{},initial_fetch_timeout:99s", "listener{name:db...rds:{config_source:{ads:{},initial_fetch_timeout:99s"}},
		"permissive":                {proxy: `{"Mode":"transparent","MutualTLSMode":"permissive"}`, want: []string{"destination_port:8080...permissive_public_listener"}},
		"permissive in direct mode": {proxy: `{"MutualTLSMode":"permissive"}`, want: []string{"requires transparent"}, absent: []string{"permissive_public"}},
		"shared virtual IP": {proxy: `{"Mode":"transparent","Upstreams":[{"DestinationName":"a"},{"DestinationName":"b"}]}`, change: func(s *proxystate.Snapshot) {
			s.Upstreams[0].VirtualIPs, s.Upstreams[1].VirtualIPs = []string{"240.0.0.1"}, []string{"240.0.0.1", "240.0.0.2"}
		}, want: []string{"240.0.0.1...cluster:a.default...240.0.0.2...cluster:b.default"}, absent: []string{"240.0.0.1...240.0.0.1"}},
		"destinations": {proxy: `{"Mode":"transparent","Upstreams":[{"DestinationName":"db"}]}`, change: func(s *proxystate.Snapshot) {
			s.Upstreams[0].VirtualIPs = []string{"240.0.0.1"}
			for port, protocol := range map[int]string{80: "http", 443: "tcp"} {
				s.Destinations = append(s.Destinations, proxystate.Destination{Name: protocol, Gateways: db, Defaults: &configentry.ServiceSettings{
					Protocol: protocol, Destination: &configentry.Destination{Port: port, Addresses: []string{"pay.test"}}}})
			}
		}, want: []string{
			"destination_port:443,server_names:[pay.test]...cluster:destination.pay-test.tcp", "tls_inspector...not_match...start:443,end:444",
			"routes{name:destination.80...[pay.test,pay.test:80]", "destination_port:80,prefix_ranges:[{address_prefix:240.0.0.1",
		}},
		"custom HTTP listener": {proxy: withProxyConfig("envoy_public_listener_json", customListener), entries: []string{httpDefaults}, want: []string{
			"http_filters:[{name:envoy.filters.http.rbac...name:lua...http.rbac...upgraded...normalize_path:true...require_client_certificate:true...default_filter_chain",
			"default_filter_chain...connect_authz...fallback...require_client_certificate:true",
		}},
		"custom TCP listener": {proxy: withProxyConfig("envoy_public_listener_json", customListener), want: []string{"connect_authz...name:manager"}},
		"custom cluster": {proxy: withUpstreamConfig("envoy_cluster_json", `{"name":"mine","type":"EDS","eds_cluster_config":{"eds_config":{"ads":{}}}}`),
			want: []string{"cluster{name:mine.../svc/db", "endpoints{cluster_name:mine", "listener{name:db...cluster:mine"}},
		"custom upstream listener": {proxy: withUpstreamConfig("envoy_listener_json", `{"name":"mine"}`),
			want: []string{"listener{name:mine}"}, absent: []string{"listener{name:db"}},
		"override with a resolver": {proxy: withUpstreamConfig("envoy_cluster_json", `{"name":"mine"}`),
			entries: []string{`{"Kind":"service-resolver","Name":"db","ConnectTimeout":"7s"}`}, want: []string{"ignoring envoy_cluster_json"}, absent: []string{"mine"}},
		"tracing": {entries: []string{httpDefaults}, want: []string{"tracing:{provider...ZipkinConfig"}, proxy: withProxyConfig("envoy_listener_tracing_json",
			`{"provider":{"name":"z","typed_config":{"@type":"type.googleapis.com/envoy.config.trace.v3.ZipkinConfig"}}}`)},
		"rate limits": {entries: []string{`{"Kind":"service-defaults","Name":"web","RateLimits":{"InstanceLevel":{"RequestsPerSecond":1}}}`},
			want: []string{closedPublic, "denying all inbound traffic: RateLimits"}},
		"authorizing extension": {proxy: `{"Mode":"transparent","MutualTLSMode":"permissive","EnvoyExtensions":[{"Name":"builtin/ext-authz"}]}`,
			want: []string{closedPublic, "builtin/ext-authz"}, absent: []string{"cluster:local_app"}},
		"required extension": {proxy: `{"EnvoyExtensions":[{"Name":"builtin/property-override","Required":true}]}`, want: []string{closedPublic}},
		"optional extension": {proxy: `{"EnvoyExtensions":[{"Name":"builtin/property-override"}]}`, want: []string{"ignoring"}, absent: []string{closedPublic}},
		"outbound extension": {proxy: `{"Mode":"transparent","EnvoyExtensions":[{"Name":"builtin/lua","Arguments":{"Listener":"outbound"}}]}`,
			want: []string{"outbound_listener...unsupported_config"}, absent: []string{closedPublic, "default_filter_chain"}},
	} {
		t.Run(name, func(t *testing.T) {
			snap := sidecarSnapshot(t, cmp.Or(test.proxy, "{}"), test.entries...)
			if test.change != nil {
				test.change(snap)
			}
			text := renderSet(t, generateRepeatedly(t, snap))
			for i, pattern := range slices.Concat(test.want, test.absent) {
				if want := i < len(test.want); hasLine(text, pattern) != want {
					t.Errorf("want match=%t for %s in:\n%s", want, pattern, text)
				}
			}
			if got := ClustersDependOnEndpoints(snap); got != test.inline {
				t.Errorf("ClustersDependOnEndpoints = %t", got)
			}
		})
	}
}

// generateRepeatedly checks that Generate is deterministic, including the bytes of nested messages, and agrees with Endpoints.
func generateRepeatedly(t *testing.T, snap *proxystate.Snapshot) Set {
	t.Helper()
	first, err := Generate(snap, Unknown)
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		next, err := Generate(snap, Unknown)
		if err != nil || !sameMessages(first.Clusters, next.Clusters) || !sameMessages(first.Listeners, next.Listeners) || !sameMessages(first.Routes, next.Routes) {
			t.Fatalf("Generate is not deterministic (error: %v)", err)
		}
		if endpoints, err := Endpoints(snap); err != nil || !sameMessages(first.Endpoints, endpoints) {
			t.Fatalf("Endpoints = %v, %v; want %v", endpoints, err, first.Endpoints)
		}
	}
	return first
}

func sameMessages[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(x, y M) bool { return proto.Equal(x, y) })
}

func TestCipherSuiteNames(t *testing.T) {
	got := new(generator).tlsParams(&configentry.TLSRange{CipherSuites: []string{
		"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "TLS_RSA_WITH_AES_128_GCM_SHA256", "TLS_UNKNOWN",
	}}).CipherSuites
	if want := []string{"ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-AES256-SHA", "AES128-GCM-SHA256"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
