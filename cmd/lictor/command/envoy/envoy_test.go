package envoy

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

// fakeAgent serves the sidecar web-proxy with the given Proxy.Config, and the gateway edge.
func fakeAgent(t *testing.T, config object) (url string, registered <-chan string) {
	proxy := object{"Kind": "connect-proxy", "ID": "web-proxy", "Service": "web-proxy", "Datacenter": "dc1", "Port": 21000, "Proxy": object{
		"DestinationServiceName": "web", "DestinationServiceID": "web1", "LocalServicePort": 8080, "Config": config,
		"TransparentProxy": object{"OutboundListenerPort": 15002}, "Expose": object{"Checks": true, "Paths": []object{{"ListenerPort": 21600}}},
	}}
	edge := object{"Kind": ingressGateway, "ID": "edge", "Service": "edge"}
	mux := http.NewServeMux()
	for path, response := range map[string]object{
		"config/proxy-defaults/global": {"AccessLogs": object{"Enabled": true, "Type": "file", "Path": "/log"}},
		"agent/self":                   {"xDS": object{"Ports": object{"Plaintext": 9502, "TLS": 9503}}},
		"agent/services":               {"web-proxy": proxy, "edge": edge, "a": object{"Kind": "mesh-gateway", "ID": "a"}, "b": object{"Kind": "mesh-gateway", "ID": "b"}},
		"agent/service/web-proxy":      proxy,
		"agent/service/edge":           edge,
		"agent/service/web1":           {"ID": "web1"},
		"agent/checks":                 {"a": object{"ServiceID": "web1", "ExposedPort": 21500}, "b": object{"ServiceID": "db", "ExposedPort": 21501}},
		"catalog/node-services/n2":     {"Node": object{"Datacenter": "dc2"}, "Services": []object{edge, proxy}},
	} {
		mux.HandleFunc("GET /v1/"+path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, encode(response)) })
	}
	bodies := make(chan string, 1)
	mux.HandleFunc("PUT /v1/agent/service/register", func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL, bodies
}

func run(t *testing.T, command func(*flag.FlagSet, *cli.Console) cli.RunFunc, agent, line string) (string, error) {
	env := map[string]string{"CONSUL_HTTP_ADDR": agent, "HOST_IP": "192.0.2.1", "SINK": "unix:///run/statsd"}
	var out bytes.Buffer
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	do := command(fs, &cli.Console{Out: &out, Err: io.Discard, Getenv: func(name string) string { return env[name] }})
	args, err := cli.Parse(fs, strings.Fields(line))
	if err == nil {
		err = do(t.Context(), args)
	}
	return out.String(), err
}

// fields maps dotted paths in a JSON document to their printed values.
type fields map[string]string

func (f fields) check(t *testing.T, document string) {
	t.Helper()
	for path, want := range f {
		var v any
		if err := json.Unmarshal([]byte(document), &v); err != nil {
			t.Fatalf("%v in %s", err, document)
		}
		for key := range strings.SplitSeq(path, ".") {
			list, _ := v.([]any)
			o, _ := v.(object)
			v = o[key]
			if i, err := strconv.Atoi(key); err == nil && i < len(list) {
				v = list[i]
			}
		}
		if got := fmt.Sprint(v); got != want {
			t.Errorf("%s = %s, want %s", path, got, want)
		}
	}
}

const (
	tokenPath = "dynamic_resources.ads_config.grpc_services.0.initial_metadata.0.value"
	endpoint  = ".load_assignment.endpoints.0.lb_endpoints.0.endpoint.address."
)

func TestBootstrap(t *testing.T) {
	const certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	t.Chdir(t.TempDir())
	if err := os.WriteFile("ca.pem", []byte(certificate+strings.ReplaceAll(certificate, "CERTIFICATE", "PRIVATE KEY")), 0o600); err != nil {
		t.Fatal(err)
	}
	const clusters, listeners = "static_resources.clusters.", "static_resources.listeners."
	const trusted = clusters + "0.transport_socket.typed_config.common_tls_context.validation_context.trusted_ca.inline_string"
	const maxTLS = clusters + "0.transport_socket.typed_config.common_tls_context.tls_params.tls_maximum_protocol_version"
	for name, c := range map[string]struct {
		flags  string
		config object
		want   fields
	}{
		"defaults":         {"", nil, fields{"node.id": "web-proxy", "node.cluster": "web", clusters + "0" + endpoint + "socket_address.port_value": "9502", trusted: "<nil>"}},
		"quotes stay text": {`-token a"},\`, object{"envoy_stats_tags": `a="}`}, fields{tokenPath: `a"},\`, "stats_config.stats_tags.0.fixed_value": `"}`}},
		"catalog":          {"-proxy-id web-proxy -node-name n2 -omit-deprecated-tags", nil, fields{"node.metadata.node_name": "n2", "stats_config.stats_tags.20.fixed_value": "dc2"}},
		"TLS":              {"-grpc-addr https://[::1]:8503 -grpc-ca-path .", nil, fields{trusted: certificate, clusters + "0" + endpoint + "socket_address.address": "::1"}},
		"TLS 1.3":          {"-grpc-addr https://[::1]:8503 -grpc-ca-file ca.pem", nil, fields{maxTLS: "TLSv1_3"}},
		"TLS by port":      {"-grpc-addr [::1]:8503 -grpc-ca-file ca.pem", nil, fields{trusted: certificate}},
		"TLS by port 443":  {"-grpc-addr [::1]:443 -grpc-ca-file ca.pem", nil, fields{trusted: certificate}},
		"http:// on 8503":  {"-grpc-addr http://[::1]:8503 -grpc-ca-file ca.pem", nil, fields{trusted: "<nil>"}},
		"bare IPv6":        {"-grpc-addr http://::1:8502", nil, fields{clusters + "0" + endpoint + "socket_address.address": "::1"}},
		"TLS on a socket":  {"-grpc-addr unix://a/b -grpc-ca-file ca.pem", nil, fields{trusted: certificate, clusters + "0" + endpoint + "pipe.path": "a/b"}},
		"no central":       {"-no-central-config", object{"envoy_stats_flush_interval": "1s"}, fields{"stats_flush_interval": "<nil>"}},
		"mistyped option":  {"", object{"envoy_stats_tags": 1, "envoy_stats_flush_interval": "1s"}, fields{"stats_flush_interval": "1s"}},
		"node once":        {"", nil, fields{"dynamic_resources.ads_config.set_node_on_first_message_only": "true"}},
		"access logs":      {"", nil, fields{"admin.access_log.0.typed_config.path": "/log"}},
		"TLS port":         {"-grpc-ca-file ca.pem", nil, fields{trusted: certificate, clusters + "0" + endpoint + "socket_address.port_value": "9503"}},
		"unregistered":     {"-no-central-config -proxy-id later", nil, fields{"node.id": "later"}},
		"sinks": {"", object{"envoy_statsd_url": "udp://${HOST_IP}:8125", "envoy_dogstatsd_url": "$SINK", "envoy_extra_stats_sinks_json": `{"name":"x"}`, "envoy_stats_flush_interval": "1m"}, fields{
			"stats_sinks.0.typed_config.address.socket_address.address": "192.0.2.1", "stats_sinks.1.typed_config.address.pipe.path": "/run/statsd",
			"stats_sinks.2.name": "x", "stats_flush_interval": "60s"}},
		"overrides": {"", object{"envoy_extra_static_clusters_json": `{"name":"a"}, {"name":"b"}`, "envoy_extra_static_listeners_json": `{"name":"c"}`,
			"envoy_tracing_json": `{"http":1}`, "envoy_stats_config_json": `{"a":2}`},
			fields{clusters + "2.name": "b", listeners + "0.name": "c", "tracing.http": "1", "stats_config": "map[a:2]"}},
		"Prometheus": {"-prometheus-backend-port 20100 -prometheus-ca-file ca -prometheus-cert-file crt -prometheus-key-file key -admin-bind 0.0.0.0:1",
			object{"envoy_prometheus_bind_addr": ":9102", "envoy_stats_bind_addr": ":9103"}, fields{
				clusters + "1" + endpoint + "socket_address.port_value": "20100", clusters + "2" + endpoint + "socket_address.address": loopback,
				listeners + "0.filter_chains.0.transport_socket.name": "tls", "static_resources.secrets.0.tls_certificate.private_key.filename": "key"}},
		"template": {`-token a"b`, object{"envoy_bootstrap_json_tpl": `{"t":"{{.Token}}","p":{{.AgentPort}},"c":[{{.StaticClustersJSON}}]}`, "envoy_ready_bind_addr": ":1"},
			fields{"t": `a"b`, "p": "9502", "c.0.name": adminCluster}},
	} {
		t.Run(name, func(t *testing.T) {
			agent, _ := fakeAgent(t, c.config)
			out, err := run(t, NewConnectEnvoy, agent, "-bootstrap -sidecar-for web1 "+c.flags)
			if err != nil {
				t.Fatal(err)
			}
			c.want.check(t, out)
		})
	}
}

func TestEnvoyPingsItsAgent(t *testing.T) {
	agent, _ := fakeAgent(t, nil)
	out, err := run(t, NewConnectEnvoy, agent, "-bootstrap -sidecar-for web1")
	if err != nil {
		t.Fatal(err)
	}
	// The key of the protocol options contains dots.
	out = strings.ReplaceAll(out, `"envoy.extensions.upstreams.http.v3.HttpProtocolOptions"`, `"http"`)
	const keepalive = "static_resources.clusters.0.typed_extension_protocol_options.http.explicit_http_config.http2_protocol_options.connection_keepalive."
	fields{keepalive + "interval": "30s", keepalive + "timeout": "20s"}.check(t, out)
}

func TestInvalidFlags(t *testing.T) {
	agent, registered := fakeAgent(t, nil)
	for flags, want := range map[string]string{
		"":                                       "No proxy ID",
		"-sidecar-for db":                        "No sidecar proxy registered for db",
		"-proxy-id web1":                         "not a sidecar proxy",
		"-proxy-id x -node-name n2":              "not found on node",
		"-mesh-gateway":                          "-proxy-id: a, b",
		"-gateway x":                             "must be one of",
		"-register":                              "requires -gateway",
		"-gateway mesh -expose-servers":          "requires -gateway=mesh and -register",
		"-gateway api -register -expose-servers": "requires -gateway=mesh",
		"-gateway mesh -register -admin-bind x":  "-admin-bind",
		"-gateway mesh -register -address gateway:1":                "-bind-address",
		"-gateway mesh -register -grpc-addr https://localhost:1":    "no CA certificates",
		"-gateway mesh -register -prometheus-key-file key":          "-prometheus-cert-file",
		"-gateway mesh -register -bootstrap=0 -envoy-binary ./none": "Couldn't find envoy",
	} {
		if _, err := run(t, NewConnectEnvoy, agent, "-bootstrap "+flags); err == nil || !strings.Contains(err.Error(), want) || len(registered) > 0 {
			t.Fatalf("%s: got %v and %d registrations, want %q and none", flags, err, len(registered), want)
		}
	}
}

func TestInvalidOptionIsNamed(t *testing.T) {
	for key, value := range (object{
		"envoy_statsd_url": "tcp://127.0.0.1:1", "envoy_dogstatsd_url": "$UNSET", "envoy_stats_config_json": 1, "envoy_stats_flush_interval": "soon",
		"envoy_prometheus_bind_addr": "9102", "envoy_extra_static_clusters_json": `{}], "admin": [{}`, "envoy_tracing_json": "{},{}",
		"envoy_bootstrap_json_tpl": "{{.Unknown}}",
	}) {
		agent, _ := fakeAgent(t, object{key: value})
		if out, err := run(t, NewConnectEnvoy, agent, "-bootstrap -proxy-id web-proxy"); err == nil || !strings.Contains(err.Error(), key) || out != "" {
			t.Errorf("%s: got %q, %v", key, out, err)
		}
	}
}

func TestGatewayRegistration(t *testing.T) {
	agent, registered := fakeAgent(t, nil)
	for flags, want := range map[string]fields{
		"ingress":              {"Kind": ingressGateway, "Name": ingressGateway, "Port": "8443", "Check.TCP": "127.0.0.1:8443"},
		"mesh":                 {"Meta": "<nil>"},
		"mesh -expose-servers": {"Meta.consul-wan-federation": "1"},
		"api -service api":     {"ID": "edge", "Name": "api", "Check": "<nil>"},
		`mesh -address {{"127.0.0.1"}}:1 -wan-address 127.0.0.1:2`: {"Address": loopback, "TaggedAddresses.wan.Port": "2", "Proxy.Config.envoy_gateway_bind_tagged_addresses": "true"},
		"mesh -address 127.0.0.1: -wan-address [::1]:":             {"Address": loopback, "Port": "8443", "TaggedAddresses.wan.Address": "::1"},
		"mesh -address gateway -bind-address all=0.0.0.0:3":        {"Proxy.Config.envoy_gateway_bind_addresses.all.Port": "3"},
	} {
		if _, err := run(t, NewConnectEnvoy, agent, "-bootstrap -register -proxy-id edge -gateway "+flags); err != nil {
			t.Fatal(err)
		}
		want.check(t, <-registered)
	}
}

func TestWarnsOfMissingToken(t *testing.T) {
	for _, c := range []struct {
		policy, token string
		warns         bool
	}{{"deny", "", true}, {"deny", "secret", false}, {"allow", "", false}} {
		agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Consul-Default-Acl-Policy", c.policy)
			fmt.Fprint(w, `{"Kind": "connect-proxy", "ID": "p"}`)
		}))
		defer agent.Close()
		var stderr strings.Builder
		_, err := run(t, func(fs *flag.FlagSet, console *cli.Console) cli.RunFunc {
			console.Err = &stderr
			return NewConnectEnvoy(fs, console)
		}, agent.URL, "-bootstrap -proxy-id=p -grpc-addr=127.0.0.1:8502 -token="+c.token)
		if err != nil || strings.Contains(stderr.String(), "no ACL token") != c.warns {
			t.Errorf("%+v: got %v and %q", c, err, &stderr)
		}
	}
}
