package consulrpc

import (
	"fmt"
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
