package consulrpc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// summaryRecordings returns the recordings of one setup by method. It renames the serfHealth check, because the leader
// removes a node that has this check and is not a gossip member.
func summaryRecordings(t *testing.T, setup string) map[string][]Recording {
	all := map[string][]Recording{}
	for _, r := range Load(t, "summary") {
		if r.Setup == setup {
			r.ReplyRaw = bytes.ReplaceAll(r.ReplyRaw, []byte("serfHealth"), []byte("serfStatus"))
			all[r.Method] = append(all[r.Method], r)
		}
	}
	return all
}

func registerDumpedNode(s *Server, node Map) {
	args := Map{"Token": ManagementToken, "ID": node["ID"], "Node": node["Node"], "Address": node["Address"],
		"TaggedAddresses": node["TaggedAddresses"], "NodeMeta": node["Meta"], "Locality": node["Locality"]}
	for _, service := range node["Services"].([]any) {
		args["Service"] = service
		s.MustCall("Catalog.Register", args)
	}
	args["Service"], args["Checks"] = nil, node["Checks"]
	s.MustCall("Catalog.Register", args)
}

// replaySummary is Replay without the rows of the server itself, whose ID, ports and version differ.
func replaySummary(t *testing.T, s *Server, r Recording) {
	t.Helper()
	got, err := s.CallRaw(r.RequestRaw)
	want, wantErr := r.Reply()
	if err != nil || wantErr != nil {
		// Consul words the anonymous token differently in one method.
		text := strings.Replace(fmt.Sprint(wantErr), "token with AccessorID ''", "anonymous token", 1)
		if !strings.HasPrefix(fmt.Sprint(err), text) {
			t.Errorf("%s: got error %v, want %v", r.Method, err, wantErr)
		}
		return
	}
	for _, reply := range []Map{got.(Map), want.(Map)} {
		for field, value := range reply {
			if rows, ok := value.([]any); ok {
				reply[field] = slices.DeleteFunc(rows, func(row any) bool { return strings.Contains(fmt.Sprint(row), "Node:s1 ") })
			}
		}
		gateways, _ := reply["Gateways"].([]any)
		for _, link := range gateways {
			if link := link.(Map); link["GatewayKind"] == "ingress-gateway" {
				delete(link, "ServiceKind") // Lictor sets it only for terminating gateways
			}
		}
	}
	volatile := []string{"CreatedAt", "UpdatedAt", "PrimaryModifyIndex", "consul-virtual"}
	if r.Method == "Internal.GatewayIntentions" {
		volatile = append(volatile, "ID", "Hash")
	}
	for diff := range strings.Lines(Diff(got, want, volatile...)) {
		if !strings.Contains(diff, ".Definition.OutputMaxSize:") { // the catalog does not store it
			t.Errorf("%s: %s", r.Method, diff)
		}
	}
}

func TestSummaryReplay(t *testing.T) {
	for setup, hcl := range map[string][]string{"open": nil, "acl": {ACLs}} {
		t.Run(setup, func(t *testing.T) {
			s, recordings := Start(t, hcl...), summaryRecordings(t, setup)
			replay := func(method string) {
				for _, r := range recordings[method] {
					replaySummary(t, s, r)
				}
				delete(recordings, method)
			}
			dump, err := recordings["Internal.NodeDump"][0].Reply()
			must(t, err)
			nodes := dump.(Map)["Dump"].([]any)
			registerDumpedNode(s, nodes[0].(Map))
			registerDumpedNode(s, nodes[1].(Map))
			replay("Internal.CatalogOverview")

			nodes[2].(Map)["Locality"] = Map{"Region": "node-region", "Zone": "node-zone"} // not part of a node dump
			registerDumpedNode(s, nodes[2].(Map))
			s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
			s.HTTP("PUT", "/v1/config", `{"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 15910, "Protocol": "http", "Services": [{"Name": "web"}]}]}`)
			s.HTTP("PUT", "/v1/config", `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "db"}]}`)
			s.HTTP("PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "*", "Action": "deny"}, {"Name": "api", "Action": "allow"}]}`)
			s.HTTP("POST", "/v1/connect/intentions", `{"SourceName": "web", "DestinationName": "db", "Action": "allow", "Meta": {"k": "v"}}`)
			s.HTTP("POST", "/v1/connect/intentions", `{"SourceName": "batch", "DestinationName": "db", "Action": "deny"}`)
			replay("Internal.NodeDump")
			replay("Internal.ServiceDump")

			s.HTTP("PUT", "/v1/catalog/register", `{"Node": "ext3", "Address": "127.0.9.3", "Service": {"Service": "ts"}}`)
			for method := range recordings {
				replay(method)
			}
		})
	}
}

func TestSummaryPeeringReadsBlockAndResolveTheToken(t *testing.T) {
	s := Start(t, ACLs)
	const wait = 30 * time.Millisecond
	for _, method := range []string{"Internal.PeeredUpstreams", "Internal.ExportedPeeredServices", "Internal.ExportedServicesForPeer"} {
		if _, err := s.Call(method, Map{"Token": "77777777-0000-4000-8000-000000000007"}); !strings.Contains(fmt.Sprint(err), "ACL not found") {
			t.Errorf("%s with an unknown token: %v", method, err)
		}
		start := time.Now()
		s.MustCall(method, Map{"Token": ManagementToken, "MinQueryIndex": 1, "MaxQueryTime": wait})
		if elapsed := time.Since(start); elapsed < wait {
			t.Errorf("%s returned after %v", method, elapsed)
		}
	}
}

func TestSummaryMeshGatewaysAcrossDatacenters(t *testing.T) {
	s, remote := Start(t), Start(t, `datacenter = "dc2"`)
	remote.HTTP("PUT", "/v1/catalog/register", `{"Node": "edge", "Address": "127.0.9.1", "Service": {"Kind": "mesh-gateway", "Service": "mgw", "Port": 443}}`)
	var members []struct{ Port int }
	must(t, json.Unmarshal([]byte(remote.HTTP("GET", "/v1/agent/members?wan=1", "")), &members))
	s.HTTP("PUT", fmt.Sprintf("/v1/agent/join/127.0.0.1:%d?wan=1", members[0].Port), "")
	for method, args := range map[string]Map{
		"FederationState.List":             {},
		"FederationState.ListMeshGateways": {},
		"FederationState.Get":              {"Datacenter": "dc2", "TargetDatacenter": "dc1"},
		"Internal.ServiceDump":             {"Datacenter": "dc2", "ServiceKind": "mesh-gateway", "UseServiceKind": true, "NodesOnly": true},
	} {
		Eventually(t, method+" returns only the gateway", func() bool {
			text := fmt.Sprint(s.Call(method, args))
			return strings.Contains(text, "Service:mgw") && !strings.Contains(text, "Service:consul")
		})
	}
	if state := s.MustCall("FederationState.Get", Map{"Datacenter": "dc3", "TargetDatacenter": "dc1"}).(Map)["State"]; state != nil {
		t.Errorf("state of an unknown datacenter: %v", state)
	}
}
