package consulrpc

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
)

// A client registers a service or check again on every sync unless it reads back equal.
func TestRegistrationsReadBackEqual(t *testing.T) {
	s := Start(t)
	weights := Map{"Passing": 1, "Warning": 0}
	services := []Map{
		{"ID": "nil", "Service": "nil", "Weights": weights},
		{"ID": "empty", "Service": "empty", "Weights": weights, "Tags": []any{}, "Meta": Map{}, "TaggedAddresses": Map{},
			"Proxy": Map{"Config": Map{}, "Upstreams": []any{}, "Expose": Map{"Paths": []any{}}}},
		{"ID": "lua", "Service": "lua", "Weights": weights, "Proxy": Map{"MutualTLSMode": "strict",
			"EnvoyExtensions": []any{Map{"Name": "builtin/lua", "Arguments": Map{"n": 1}}}}},
	}
	for _, r := range Load(t, "catalog-open") {
		if service, _ := r.Args().(Map)["Service"].(Map); service["Weights"] != nil {
			delete(service, "LocallyRegisteredAsSidecar") // Consul servers do not return it either
			services = append(services, service)
		}
	}
	for i, service := range services {
		node := fmt.Sprint("n", i)
		request := Recording{RequestRaw: Request("Catalog.Register", Map{"Node": node, "Address": "127.0.0.9", "Service": service,
			"Check": Map{"Node": node, "CheckID": "c", "Status": "passing", "Type": "ttl", "Interval": "0s",
				"ServiceID": service["ID"], "ServiceName": service["Service"], "ServiceTags": service["Tags"]}})}
		sent := request.Args().(Map)
		s.MustCall("Catalog.Register", sent)
		for name, got := range map[string]Map{
			"Service": s.MustCall("Catalog.NodeServiceList", Map{"Node": node}).(Map)["NodeServices"].(Map)["Services"].([]any)[0].(Map),
			"Check":   s.MustCall("Health.NodeChecks", Map{"Node": node}).(Map)["HealthChecks"].([]any)[0].(Map),
		} {
			delete(got, "CreateIndex")
			delete(got, "ModifyIndex")
			if tagged, _ := got["TaggedAddresses"].(Map); tagged["consul-virtual"] != nil { // assigned by the server
				if delete(tagged, "consul-virtual"); len(tagged) == 0 {
					got["TaggedAddresses"] = sent[name].(Map)["TaggedAddresses"]
				}
			}
			if diff := Diff(got, sent[name]); diff != "" {
				t.Errorf("%s of %s:\n%s", name, service["ID"], diff)
			}
		}
	}
}

func TestCatalogArguments(t *testing.T) {
	t.Parallel()
	s := Start(t)
	for i, status := range []string{"passing", "warning", "critical"} {
		node := fmt.Sprint("node", i)
		s.MustCall("Catalog.Register", Map{"Node": node, "Address": fmt.Sprint("127.0.9.", i), "NodeMeta": Map{"rack": node},
			"Service": Map{"Service": "web", "Address": "127.0.8.1", "Tags": []string{status}}, "Check": Map{"CheckID": "c", "ServiceID": "web", "Status": status}})
		s.MustCall("Coordinate.Update", Map{"Node": node, "Coord": Map{"Vec": []float64{float64(i), 0, 0, 0, 0, 0, 0, 0}}})
	}
	s.MustCall("Catalog.Register", Map{"Node": "node0", "Address": "127.0.9.99", "SkipNodeUpdate": true})
	s.MustCall("PreparedQuery.Apply", Map{"Op": "create", "Query": Map{"Name": "web", "Service": Map{"Service": "web", "Near": "_ip"}}})
	Eventually(t, "the coordinate batch is written", func() bool { return strings.Count(s.HTTP("GET", "/v1/coordinate/nodes", ""), `"node`) == 3 })

	const (
		instances = "Catalog.ServiceNodes Health.ServiceNodes"
		lists     = instances + " Catalog.ListNodes Health.ServiceChecks Health.ChecksInState"
		onNode    = "Catalog.NodeServices Catalog.NodeServiceList Health.NodeChecks Coordinate.Node"
	)
	for _, c := range []struct {
		methods string
		args    Map
		want    string // the numbers of the nodes in the reply
	}{
		{lists, nil, "012"},
		{onNode, nil, "1"},
		{lists + " " + onNode, Map{"PeerName": "other"}, ""},
		{lists, Map{"NodeMetaFilters": Map{"rack": "node0"}}, "0"},
		{lists, Map{"Source": Map{"Datacenter": "dc1", "Node": "node2"}}, "210"},
		{lists, Map{"Source": Map{"Datacenter": "dc2", "Node": "node2"}}, "012"},
		{lists, Map{"Source": Map{"Node": "node2", "DisableNode": true}}, "012"},
		{instances, Map{"TagFilter": true, "ServiceTag": "warning"}, "1"},
		{instances, Map{"TagFilter": true, "ServiceTags": []string{"warning", "passing"}}, ""},
		{instances, Map{"ServiceTags": []string{""}}, "012"},
		{"Catalog.ServiceNodes", Map{"ServiceAddress": "127.0.8.1"}, "012"},
		{"Catalog.ServiceNodes", Map{"ServiceAddress": "127.0.8.1", "PeerName": "other"}, ""},
		{"Health.ServiceNodes", Map{"HealthFilterType": 1}, "01"},
		{"Health.ServiceNodes", Map{"HealthFilterType": 2}, "0"},
		{"Health.ServiceNodes", Map{"Filter": "critical in Service.Tags"}, "2"},
		{"PreparedQuery.Execute", Map{"Source": Map{"Ip": "127.0.9.2"}, "MinQueryIndex": 1 << 40}, "10"},
		{"PreparedQuery.Execute", Map{"Source": Map{"Node": "_agent"}, "Agent": Map{"Node": "node1"}, "Limit": 1}, "1"},
	} {
		args := Map{"ServiceName": "web", "QueryIDOrName": "web", "State": "any", "Node": "node1"}
		maps.Copy(args, c.args)
		for method := range strings.FieldsSeq(c.methods) {
			got := ""
			for _, rest := range strings.Split(fmt.Sprint(s.MustCall(method, args)), "Node:node")[1:] {
				got = strings.TrimSuffix(got, rest[:1]) + rest[:1]
			}
			if got != c.want {
				t.Errorf("%s %v: got nodes %q, want %q", method, c.args, got, c.want)
			}
		}
	}
}

func TestCatalogRejectsBadRequests(t *testing.T) {
	s := Start(t)
	for _, c := range []struct {
		method string
		args   Map
		want   string
	}{
		{"Catalog.Register", Map{"Node": "n", "Address": "a", "PeerName": "other"}, "PeerName"},
		{"Catalog.Register", Map{"Node": "n", "Address": "a", "Checks": []any{nil}}, "may not be null"},
		{"Catalog.Register", Map{"Node": "n", "Address": "a", "Service": Map{"Service": "s", "Proxy": Map{"Config": Map{"n": math.NaN()}}}}, "NaN"},
		{"Catalog.Deregister", Map{"Node": "s1", "PeerName": "other"}, "PeerName"},
		{"Health.ServiceNodes", Map{}, "Must provide service name"},
		{"Health.ServiceNodes", Map{"ServiceName": "consul", "SamenessGroup": "g"}, "sameness groups"},
		{"Coordinate.Update", Map{"Node": "s1"}, "Coord is required"},
		{"PreparedQuery.Apply", Map{"Op": "run"}, "unknown prepared query operation"},
	} {
		if _, err := s.Call(c.method, c.args); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %v: got %v, want %q", c.method, c.args, err, c.want)
		}
	}
}
