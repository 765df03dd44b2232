package validation

import (
	"fmt"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

func TestCheck(t *testing.T) {
	type resource struct {
		dst  proto.Message
		json string
	}
	cluster := func(fields string) resource { return resource{&clusterv3.Cluster{}, `{"name":"c",` + fields + `}`} }
	route := func(fields string) resource {
		return resource{&routev3.Route{}, `{"match":{"prefix":"/"},"route":{"cluster":"c"},` + fields + `}`}
	}
	listener := func(address string) resource { return resource{&listenerv3.Listener{}, `{"address":` + address + `}`} }
	manager := func(fields string) resource {
		return resource{&listenerv3.Listener{}, `{"filter_chains":[{"filters":[{"name":"f","typed_config":{"stat_prefix":"s",` + fields + `,
			"@type":"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"}}]}]}`}
	}
	for _, c := range []struct {
		resource
		want string // "" if it is valid
	}{
		{cluster(`"connect_timeout":"0.001s","outlier_detection":{"max_ejection_percent":100}`), ""},
		{cluster(`"outlier_detection":{"max_ejection_percent":101}`), "outlier_detection: max_ejection_percent: is 101, must be at most 100"},
		{cluster(`"connect_timeout":"0s"`), "connect_timeout: is 0s, must be more than 0s"},
		{cluster(`"lb_policy":99`), "lb_policy: enum value 99"},
		{cluster(`"type":"EDS"`), "needs eds_cluster_config"},
		{cluster(`"ring_hash_lb_config":{"maximum_ring_size":"100"}`), "minimum ring size 1024 exceeds maximum 100"},
		{cluster(`"load_assignment":{"cluster_name":"c","endpoints":[{"lb_endpoints":[{"endpoint":{"address":{"socket_address":{"address":"a.test","port_value":1}}}}]}]}`), "not an IP address"},
		{resource{&clusterv3.Cluster{}, `{}`}, "name: is empty"},
		{manager(`"route_config":{},"max_request_headers_kb":8192`), ""},
		{manager(`"route_config":{},"max_request_headers_kb":8193`), "filters: item 0: typed_config: max_request_headers_kb: is 8193"},
		{manager(`"via":"v"`), "route_specifier: a value is required"},
		{manager(`"route_config":{"virtual_hosts":[{"name":"h"}]}`), "domains: has 0 items"},
		{manager(`"route_config":{},"request_timeout":"-1s"`), "request_timeout: must not be negative"},
		{listener(`{"socket_address":{"address":"::","port_value":65535}}`), ""},
		{listener(`{"socket_address":{"address":"::","port_value":65536}}`), "port_value: is 65536"},
		{listener(`{"socket_address":{"address":"localhost","port_value":1}}`), "not an IP address"},
		{listener(`{"pipe":{"path":"` + strings.Repeat("x", 108) + `"}}`), "socket path is longer"},
		{route(`"request_headers_to_add":[{"header":{"key":"x","value":"1"}}]`), ""},
		{route(`"request_headers_to_add":[{}]`), "header: a value is required"},
		{route(`"request_headers_to_add":[{"header":{"key":"x","value":"a\nb"}}]`), "value: has a character"},
		{route(`"request_headers_to_add":[{"header":{"key":"Host"}}]`), `"Host" cannot be modified`},
		{route(`"request_headers_to_add":[{"header":{"key":"x","value":"%START_TIME(%s.%3f)% %REQ(a):9% 5%%"}}]`), ""},
		{route(`"request_headers_to_add":[{"header":{"key":"x","value":"100%"}}]`), "does not start an operator"},
		{resource{&corev3.SubstitutionFormatString{}, `{"json_format":{"a":[{"b":"%DURATION"}]}}`}, "does not start an operator"},
		{resource{&listenerv3.FilterChainMatch{}, `{"server_names":["*.a.test","a*.test"]}`}, `"a*.test" has a partial wildcard`},
		{resource{&routev3.InternalRedirectPolicy{}, `{"response_headers_to_copy":["a","b","a"]}`}, "item 2 repeats item 0"},
		{route(`"response_headers_to_remove":[""]`), "response_headers_to_remove: item 0: is empty"},
		{route(`"metadata":{"typed_filter_metadata":{"":{}}}`), `key "": is empty`},
	} {
		if err := protojson.Unmarshal([]byte(c.json), c.dst); err != nil {
			t.Fatal(err)
		}
		if err := Check(c.dst); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.json, err, c.want)
		}
	}
}
