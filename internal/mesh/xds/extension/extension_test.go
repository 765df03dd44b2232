package extension

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
)

func named(t testing.TB, name, arguments string) catalog.EnvoyExtension {
	x := catalog.EnvoyExtension{Name: "builtin/" + name}
	if err := json.Unmarshal([]byte("{"+arguments+"}"), &x.Arguments); err != nil {
		t.Fatal(arguments, err)
	}
	return x
}

func patchOf(kind, direction, path, value string) string {
	op := `"Op":"add","Value":` + value
	if value == "" {
		op = `"Op":"remove"`
	}
	return fmt.Sprintf(`"Patches":[{"ResourceFilter":{"ResourceType":%q,"TrafficDirection":%q},"Path":%q,%s}]`, kind, direction, path, op)
}

func TestCheckNamesTheInvalidArgument(t *testing.T) {
	grpc := func(target, more string) string {
		return `"Config":{"GrpcService":{"Target":{` + target + `}}` + more + `}`
	}
	cluster := func(path, value string) string { return patchOf("cluster", "outbound", path, value) }
	const local, override = `"URI":"127.0.0.1:9"`, "property-override"
	for _, c := range []struct{ name, arguments, want string }{
		{"lua", `"script":"x","listener":"inbound","Unknown":1`, ""},
		{"lua", `"Script":"x","Listener":"outbound","ProxyType":"api-gateway"`, ""},
		{"lua", `"Listener":"inbound"`, "missing Script value"},
		{"lua", `"Script":"x","ListenerType":"inbound"`, `unexpected Listener ""`},
		{"lua", `"Script":"x","Listener":"inbound","ProxyType":"ingress-gateway"`, `unexpected ProxyType "ingress-gateway"`},
		{"lua", `"Script":{"a":1},"Listener":"inbound"`, "'Script' expected"},

		{"ext-authz", grpc(local, ""), ""},
		{"ext-authz", grpc(`"URI":"::1:9","Timeout":"3s"`, `,"StatusOnError":503`), ""},
		{"ext-authz", `"Config":[{"HttpService":[{"Target":[{"Service":[{"Name":"authz"}]}]}]}]`, ""},
		{"ext-authz", `"Config":{}`, "exactly one of GrpcService and HttpService"},
		{"ext-authz", grpc(local, `,"HttpService":{}`), "exactly one of GrpcService and HttpService"},
		{"ext-authz", grpc("", ""), "GrpcService.Target needs exactly one"},
		{"ext-authz", grpc(local+`,"Service":{"Name":"a"}`, ""), "GrpcService.Target needs exactly one"},
		{"ext-authz", grpc(`"URI":"192.0.2.1:9"`, ""), "Target.URI"},
		{"ext-authz", grpc(`"URI":"localhost"`, ""), "Target.URI"},
		{"ext-authz", grpc(local+`,"Timeout":"3"`, ""), "Target.Timeout"},
		{"ext-authz", grpc(local, `,"StatusOnError":299`), "StatusOnError"},
		{"ext-authz", grpc(local, `,"WithRequestBody":{}`), "max_request_bytes"},
		{"ext-authz", grpc(local, "") + `,"InsertOptions":{"Location":"Middle"}`, "InsertOptions.Location"},
		{"ext-authz", grpc(local, "") + `,"InsertOptions":{"Location":"AfterLastMatch"}`, "InsertOptions.FilterName"},
		{"ext-authz", `"Config":{"HttpService":{"Target":{` + local + `},"AuthorizationRequest":{"AllowedHeaders":[{"Exact":"a","Prefix":"b"}]}}}`,
			"AllowedHeaders[0]"},

		{override, cluster("/lb_policy", `"LEAST_REQUEST"`), ""},
		{override, cluster("/connect_timeout", `{"seconds":9}`), ""},
		{override, cluster("/outlier_detection/consecutive_5xx", "0"), ""},
		{override, cluster("/respect_dns_ttl", "false"), ""},
		{override, cluster("/health_checks", ""), ""},
		{override, `"Patches":[]`, "at least one patch"},
		{override, cluster("", "1"), `has no field ""`},
		{override, cluster("/nope", ""), `has no field "nope"`},
		{override, cluster("/outlier_detection/nope", ""), `has no field "nope"`},
		{override, cluster("/lb_policy", `"FASTEST"`), "lb_policy"},
		{override, cluster("/connect_timeout", `"5s"`), "must be a map"},
		{override, cluster("/connect_timeout/seconds", `"5"`), "int64"},
		{override, cluster("/outlier_detection/consecutive_5xx", "-1"), "uint32"},
		{override, cluster("/outlier_detection/consecutive_5xx", "1.5"), "uint32"},
		{override, cluster("/health_checks/timeout", "1"), "a list"},
		{override, cluster("/lb_policy/x", "1"), "has no fields"},
		{override, patchOf("secret", "inbound", "/name", ""), "ResourceType"},
		{override, patchOf("cluster", "", "/lb_policy", ""), "TrafficDirection"},
		{override, strings.Replace(cluster("/lb_policy", "1"), "add", "remove", 1), "takes none"},
		{override, strings.Replace(cluster("/lb_policy", ""), `"outbound"`, `"inbound","Services":[{"Name":"a"}]`, 1), "Services"},
		{override, cluster("/transport_socket", ""), "mutual TLS"},
		{override, cluster("/transport_socket/name", `"raw"`), "mutual TLS"},
		{override, cluster("/name", `"other"`), "name"},
		{override, patchOf("listener", "inbound", "/enable_reuse_port", "false"), "intentions"},
		{override, patchOf("listener", "inbound", "/filter_chains", ""), "intentions"},
		{override, patchOf("listener", "inbound", "/default_filter_chain/transport_socket", ""), "intentions"},
	} {
		if err := Check(named(t, c.name, c.arguments)); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.arguments, err, c.want)
		}
	}
	if err := Check(named(t, "wasm", "")); !errors.Is(err, ErrUnsupported) {
		t.Errorf("wasm: got %v", err)
	}
}

func TestCheckFor(t *testing.T) {
	x := named(t, "ext-authz", `"Config":{"HttpService":{"Target":{"Service":{"Name":"authz"}}}}`)
	proxy := &catalog.Instance{Kind: catalog.ConnectProxy}
	for _, step := range []struct {
		want string
		fix  func()
	}{
		{"cannot check TCP", func() { proxy.Proxy.Config = map[string]any{"protocol": "http"} }},
		{"no upstream definition", func() { proxy.Proxy.Upstreams = []catalog.Upstream{{DestinationName: "authz"}} }},
		{"<nil>", func() {}},
	} {
		if err := CheckFor(x, proxy); !strings.Contains(fmt.Sprint(err), step.want) {
			t.Errorf("got %v, want %s", err, step.want)
		}
		step.fix()
	}
}

func TestCloses(t *testing.T) {
	for _, c := range []struct {
		name, arguments, kind string
		required              bool
		want                  string
	}{
		{"lua", `"Listener":"outbound"`, catalog.ConnectProxy, false, "false true"},
		{"lua", `"Listener":"inbound"`, catalog.APIGateway, false, "false false"},
		{"lua", `"ProxyType":"api-gateway"`, catalog.APIGateway, false, "true true"},
		{"wasm", `"ListenerType":"outbound"`, catalog.ConnectProxy, false, "false true"},
		{"wasm", `"ProxyType":{"a":1}`, catalog.MeshGatewayKind, false, "true true"},
		{"ext-authz", `"ListenerType":"outbound"`, catalog.ConnectProxy, false, "true false"},
		{"otel-access-logging", "", catalog.ConnectProxy, false, "false false"},
		{"property-override", patchOf("cluster", "outbound", "", ""), catalog.ConnectProxy, false, "false false"},
		{"property-override", patchOf("cluster", "outbound", "", ""), catalog.ConnectProxy, true, "false true"},
		{"property-override", "", catalog.ConnectProxy, true, "true false"},
	} {
		x := named(t, c.name, c.arguments)
		x.Required = c.required
		if got := fmt.Sprint(Closes(x, c.kind)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
