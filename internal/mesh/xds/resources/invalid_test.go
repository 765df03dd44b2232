package resources

import (
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
)

// Each case has an invalid value. The sidecar has the HTTP upstreams db, which the case can extend, and cache.
func TestInvalidValueAffectsOnlyItsPart(t *testing.T) {
	const public, db, cache = "public_listener", "db", "cache"
	all, unknownType := []string{cache, db, public}, strings.Replace(customListener, "xds.type.v3.TypedStruct", "example.Unknown", 1)
	config := func(key, value string) string { return strings.TrimSuffix(withProxyConfig(key, value)[1:], "}") }
	router := func(route string) string { return `{"Kind":"service-router","Name":"db","Routes":[` + route + `]}` }
	for name, c := range map[string]struct {
		proxy, upstream, entry string
		listeners              []string
		want, absent           string
	}{
		"mistyped timeout": {proxy: `"Config":{"local_idle_timeout_ms":"30s","local_request_timeout_ms":2000}`, listeners: all,
			want: "public_listener...timeout:2s", absent: "idle_timeout:"},
		"mistyped port":   {proxy: config("bind_port", "many"), listeners: all, want: "ignoring...bind_port"},
		"huge timeout":    {proxy: `"Config":{"local_idle_timeout_ms":"9300000000000"}`, listeners: all, want: "idle_timeout:3153600000s"},
		"header limit":    {proxy: `"Config":{"max_request_headers_kb":9000}`, listeners: all, want: "at most 8192", absent: "max_request_headers_kb:"},
		"invalid tracing": {proxy: config("envoy_listener_tracing_json", `{"random_sampling":{"value":200}}`), listeners: all, want: "tracing is disabled", absent: "value:200"},
		"access log":      {proxy: `"AccessLogs":{"Enabled":true,"Type":"file"}`, listeners: all, want: "access logs are disabled", absent: "listener{...access_log"},
		"cipher suite": {entry: `{"Kind":"mesh","TLS":{"Incoming":{"CipherSuites":["TLS_TYPO","TLS_RSA_WITH_AES_128_GCM_SHA256"]}}}`, listeners: all,
			want: "cipher_suites:[AES128-GCM-SHA256]"},
		"exposed port": {proxy: `"Expose":{"Paths":[{"Path":"/up","ListenerPort":1,"LocalPathPort":70000}]}`, listeners: all, want: `"/up" is not served`, absent: "exposed_cluster"},

		"upstream timeout": {upstream: `"Config":{"connect_timeout_ms":"2s"}`, listeners: all, want: `upstream "db"...connect_timeout_ms`},
		"ejection percentage": {upstream: `"Config":{"passive_health_check":{"max_failures":2,"max_ejection_percent":150}}`, listeners: all,
			want: "cluster{name:db...outlier_detection:{consecutive_5xx:2}"},
		"ring size": {entry: `{"Kind":"service-resolver","Name":"db","LoadBalancer":{"Policy":"ring_hash","RingHashConfig":{"MaximumRingSize":9000000}}}`,
			listeners: all, want: "cluster{name:db...RING_HASH", absent: "ring_hash_lb_config"},
		"route pattern": {entry: router(`{"Match":{"HTTP":{"PathRegex":"/\\p{Letter}"}},"Destination":{"Service":"cache"}}`), listeners: all,
			want: "routes{name:db...routes:[{match:{prefix:/}", absent: "routes{...Letter"},
		"route header": {entry: router(`{"Match":{"HTTP":{"PathPrefix":"/a"}},"Destination":{"RequestHeaders":{"Set":{"x":"a\nb"}}}}`), listeners: all,
			want: "{prefix:/a},direct_response:{status:503}...{prefix:/},route:"},

		"socket mode": {upstream: `"LocalBindPort":0,"LocalBindSocketPath":"/db","LocalBindSocketMode":"0o660"`, listeners: []string{cache, public},
			want: `upstream "db" is not served: LocalBindSocketMode`, absent: "cluster{name:db"},
		"upstream hostname": {upstream: `"LocalBindAddress":"localhost"`, listeners: []string{cache, public}, want: "not an IP address"},
		"upstream override": {upstream: `"Config":{"envoy_cluster_json":"{"}`, listeners: []string{cache, public}, want: "envoy_cluster_json is not a JSON object"},
		"unnamed override":  {upstream: `"Config":{"envoy_listener_json":"{}"}`, listeners: []string{cache, public}, want: "name is required"},
		"mistyped override": {upstream: `"Config":{"envoy_listener_json":{"name":"x"}}`, listeners: []string{cache, public}, want: "envoy_listener_json"},

		"public override":          {proxy: config("envoy_public_listener_json", unknownType), listeners: []string{cache, db}, want: "example.Unknown...TypedStruct"},
		"mistyped public override": {proxy: `"Config":{"envoy_public_listener_json":{}}`, listeners: []string{cache, db}, want: "public listener is not served"},
		"local cluster":            {proxy: config("envoy_local_cluster_json", customListener), listeners: []string{cache, db}, want: "expected...v3.Cluster"},
		"mistyped bind address":    {proxy: `"Config":{"bind_address":["127.0.0.1"]}`, listeners: []string{cache, db}, want: "inbound traffic is not served"},
	} {
		t.Run(name, func(t *testing.T) {
			fields := func(list ...string) string { return strings.Join(slices.DeleteFunc(list, isEmpty), ",") }
			upstreams := `"Upstreams":[{"DestinationName":"cache","LocalBindPort":2},{` + fields(`"DestinationName":"db","LocalBindPort":1`, c.upstream) + `}]`
			set, err := Generate(sidecarSnapshot(t, "{"+fields(upstreams, c.proxy)+"}", slices.DeleteFunc([]string{httpDefaults, c.entry}, isEmpty)...), Unknown)
			if err != nil {
				t.Fatal(err)
			}
			var listeners []string
			for _, l := range set.Listeners {
				listeners = append(listeners, strings.Split(l.Name, ":")[0])
			}
			if text := renderSet(t, set); !slices.Equal(listeners, c.listeners) || !hasLine(text, c.want) || c.absent != "" && hasLine(text, c.absent) {
				t.Errorf("got listeners %q, want %q with %q and without %q in:\n%s", listeners, c.listeners, c.want, c.absent, text)
			}
		})
	}
}

func isEmpty(s string) bool { return s == "" }

func TestInvalidGatewayValues(t *testing.T) {
	runGatewayCases(t, catalog.MeshGatewayKind, map[string]gatewayCase{
		"mistyped timeout": {config: `"connect_timeout_ms":"2s"`, want: []string{"listener{name:default:", "cluster{name:web...connect_timeout:5s"}},
		"mistyped bind option": {config: `"envoy_gateway_no_default_bind":"yes please","envoy_gateway_bind_tagged_addresses":true`,
			want: []string{"listener{name:wan:", "default address is not served"}, absent: []string{"listener{name:default:"}},
	})
	runGatewayCases(t, catalog.IngressGateway, map[string]gatewayCase{
		"header of one service": {
			spec: `"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"web"},{"Name":"api","RequestHeaders":{"Set":{"Host":"a"}}}]}]`,
			want: []string{"routes{...web.ingress", `virtual host "api" is not served`}, absent: []string{"routes{...api.ingress"},
		},
	})
	runGatewayCases(t, catalog.APIGateway, map[string]gatewayCase{
		"pattern of a rule that denies": {
			spec: `"Listeners":[{"Name":"l","Port":80,"Protocol":"http","MaxRequestHeadersKB":9000}]`,
			entries: []string{`{"Kind":"http-route","Name":"r","Parents":[{"Name":"gw"}],"Rules":[{"Services":[{"Name":"web"}]},
				{"Matches":[{"Path":{"Match":"regex","Value":"/\\p{ASCII}"}}],"Filters":{"JWT":{"Providers":[{"Name":"idp"}]}},"Services":[{"Name":"web"}]}]}`},
			want:   []string{"listener{name:http", "{status:400}},{match:{prefix:/},direct_response:{status:403}"},
			absent: []string{"max_request_headers_kb:"},
		},
	})
}
