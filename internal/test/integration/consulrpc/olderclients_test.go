package consulrpc

import (
	"fmt"
	"sync"
	"testing"

	"lictor/internal/consulwire"
)

func TestServiceConfigRepliesInTheFormOfTheRequest(t *testing.T) {
	s := Start(t)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "api", "Mode": "transparent",
		"UpstreamConfig": {"Overrides": [{"Name": "db", "Protocol": "grpc"}, {"Name": "db", "Peer": "other", "Protocol": "http2"}]}}`)
	for want, args := range map[string]Map{
		"[older http]":                 {"Name": "web", "UpstreamIDs": []Map{{"ID": "db"}}},
		"[older grpc]":                 {"Name": "api", "UpstreamIDs": nil},
		"[current http]":               {"Name": "web", "UpstreamIDs": nil, "UpstreamServiceNames": []Map{{"ServiceName": Map{"Name": "db"}}}},
		"[current grpc current http2]": {"Name": "api", "UpstreamIDs": nil, "UpstreamServiceNames": nil},
	} {
		var reply consulwire.ServiceConfigReply
		must(t, consulwire.Decode([]byte(s.MustCall("ConfigEntry.ResolveServiceConfig", args).(string)), &reply))
		var got []any
		for _, c := range reply.UpstreamIDConfigs {
			if c.Upstream.ID == "db" {
				got = append(got, "older", c.Config["protocol"])
			}
		}
		for _, c := range reply.UpstreamConfigs {
			if c.Upstream.ServiceName.Name == "db" {
				got = append(got, "current", c.Config["protocol"])
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%v: got %v, want %s", args, got, want)
		}
	}
}

// testdata/servicegateways.jsonl.gz has a first and a blocking query of a Consul 1.16.4 client.
func TestServiceGateways(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "pay", "Destination": {"Addresses": ["pay.example"], "Port": 443}}`)
	s.HTTP("PUT", "/v1/config", `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "pay"}]}`)
	s.HTTP("PUT", "/v1/catalog/register", `{"Node": "n", "Address": "127.0.9.2",
		"Service": {"Service": "no-gateway", "Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "pay"}}}`)
	register := func(status string) {
		s.HTTP("PUT", "/v1/catalog/register", `{"Node": "outside", "Address": "127.0.9.1",
			"Service": {"Service": "out", "Kind": "terminating-gateway", "Port": 8443}, "Check": {"Name": "alive", "ServiceID": "out", "Status": "`+status+`"}}`)
	}
	replay := func(r Recording, index any) Map {
		args := r.Args().(Map)
		args["MinQueryIndex"] = index
		got, err := s.Call(r.Method, args)
		want, _ := r.Reply()
		want.(Map)["Nodes"].([]any)[0].(Map)["Service"].(Map)["Meta"] = Map{} // as in health queries
		if diff := Diff(got, want); err != nil || diff != "" {
			t.Errorf("after index %v: %v\n%s", index, err, diff)
		}
		reply, _ := got.(Map)
		return reply
	}
	recorded := Load(t, "servicegateways")
	register("passing")
	first := replay(recorded[0], 0)
	var blocked sync.WaitGroup
	blocked.Go(func() { replay(recorded[1], first["Index"]) })
	register("critical")
	blocked.Wait()
}
