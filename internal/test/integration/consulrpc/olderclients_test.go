package consulrpc

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"lictor/gossip"
	"lictor/internal/consulwire"
	"lictor/internal/test/kit/testport"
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

// joinAsConsul adds a member with the tags of a Consul agent to one of the server's gossip pools.
func joinAsConsul(t *testing.T, s *Server, kind gossip.Kind, tags gossip.Tags) {
	tags.ID = "11111111-0000-0000-0000-000000000002"
	pool, err := gossip.New(gossip.Config{Kind: kind, NodeName: "consul", BindAddr: "127.0.0.1", BindPort: testport.ReserveN(t, 1)[0], Tags: tags})
	must(t, err)
	must(t, pool.Start())
	t.Cleanup(func() { must(t, pool.Stop()) })
	path := "/v1/agent/join/" + pool.Addr().String()
	if kind == gossip.WAN {
		path += "?wan=1"
	}
	s.HTTP("PUT", path, "")
}

// resolveLinkedPolicies resolves a token like a client that knows only roles and policies, and describes those policies.
func resolveLinkedPolicies(t *testing.T, s *Server, secret string) (ids, described []string) {
	var token consulwire.ACLTokenReply
	var roles consulwire.ACLRolesReply
	var policies consulwire.ACLPoliciesReply
	must(t, s.CallInto("ACL.TokenRead", Map{"TokenID": secret, "TokenIDType": "secret"}, &token))
	must(t, s.CallInto("ACL.RoleResolve", Map{"Token": secret, "RoleIDs": []string{token.Token.Roles[0].ID}}, &roles))
	for _, link := range append(token.Token.Policies, roles.Roles[0].Policies...) {
		ids = append(ids, link.ID)
	}
	must(t, s.CallInto("ACL.PolicyResolve", Map{"Token": secret, "PolicyIDs": ids}, &policies))
	for _, p := range policies.Policies {
		firstRule, _, _ := strings.Cut(strings.TrimSpace(p.Rules), "{")
		described = append(described, fmt.Sprint(firstRule, p.Datacenters))
	}
	return ids, described
}

func TestOlderClientsGetPoliciesForNewerGrants(t *testing.T) {
	for version, want := range map[string]string{
		"1.7.3":  `[service "web" [] node "n1" [dc1] service "web" [dc2]]`,
		"1.16.4": `[service "web" [] service "web" [dc2]]`,
		"1.21.4": `[]`,
	} {
		t.Run(version, func(t *testing.T) {
			const accessor, secret = "aaaaaaaa-0000-0000-0000-000000000001", "aaaaaaaa-0000-0000-0000-000000000002"
			const web = `"TemplateName": "builtin/service", "TemplateVariables": {"Name": "web"}`
			s := Start(t, ACLs)
			joinAsConsul(t, s, gossip.LAN, gossip.Tags{Datacenter: "dc1", Build: version + ":abcdef12"})
			s.HTTP("PUT", "/v1/acl/role", `{"Name": "r", "TemplatedPolicies": [{`+web+`, "Datacenters": ["dc2"]}]}`)
			s.HTTP("PUT", "/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, "Roles": [{"Name": "r"}], "TemplatedPolicies": [{%s}],
				"NodeIdentities": [{"NodeName": "n1", "Datacenter": "dc1"}]}`, accessor, secret, web))
			var ids []string
			Eventually(t, "the client resolves "+want, func() bool {
				var got []string
				ids, got = resolveLinkedPolicies(t, s, secret)
				return fmt.Sprint(got) == want
			})
			for _, id := range ids {
				if _, err := s.Call("ACL.PolicyResolve", Map{"Token": "anonymous", "PolicyIDs": []string{id}}); err == nil {
					t.Errorf("another token resolved %s", id)
				}
			}
			var forUpdate consulwire.ACLTokenReply
			must(t, s.CallInto("ACL.TokenRead", Map{"Token": ManagementToken, "TokenID": accessor, "TokenIDType": "accessor"}, &forUpdate))
			if len(forUpdate.Token.Policies) > 0 {
				t.Errorf("a read by accessor has the links %v", forUpdate.Token.Policies)
			}
		})
	}
}
