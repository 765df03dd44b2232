package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/httpapi"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
	"lictor/raftstore/autopilot"
)

// serveResponses returns a client of an agent that has a fixed JSON response for each path.
func serveResponses(t *testing.T, status int, responses map[string]json.RawMessage) *apiclient.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, ok := responses[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}))
	t.Cleanup(server.Close)
	return clientOf(t, server.URL, "")
}

func clientOf(t *testing.T, address, token string) *apiclient.Client {
	t.Helper()
	cl, err := apiclient.New(apiclient.Config{Address: address, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// The recordings are from a single server, node1, with a service web and its sidecar. Those of Consul 1.21 come from several
// runs: their IDs, ports, indexes and times are made up, and /v1/agent/self has only some of its fields.
func TestTypedReadsAcceptRecordedResponses(t *testing.T) {
	for name, release := range map[string]string{"consul-1.7.3": "", "consul-1.21": "", "lictor-0.12.0": "0.12.0"} {
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile("testdata/responses/" + name + ".json")
			if err != nil {
				t.Fatal(err)
			}
			var responses map[string]json.RawMessage
			if err := json.Unmarshal(text, &responses); err != nil {
				t.Fatal(err)
			}
			cl := serveResponses(t, http.StatusOK, responses)
			checkRecordedCluster(t, cl, release)
			checkRecordedServices(t, cl)
			checkRecordedServerTypes(t, cl)
		})
	}
}

func checkRecordedCluster(t *testing.T, cl *apiclient.Client, release string) {
	self, err := cl.Self(t.Context())
	if err != nil || self.Config.NodeName != "node1" || self.Release() != release || !self.DebugConfig.ServerMode ||
		self.Stats.Raft.State != "Leader" || self.Stats.LAN.Members != 1 {
		t.Errorf("Self: %+v, %v", self, err)
	}
	members, err := cl.Members(t.Context())
	if err != nil || len(members) != 1 || !members[0].IsServer() || members[0].State() != "alive" {
		t.Errorf("Members: %+v, %v", members, err)
	}
	raft, err := cl.RaftConfiguration(t.Context())
	if err != nil || len(raft.Servers) != 1 || raft.Servers[0].Node != "node1" || !raft.Servers[0].Voter {
		t.Errorf("RaftConfiguration: %+v, %v", raft, err)
	}
	health, err := cl.AutopilotHealth(t.Context())
	if err != nil || !health.Healthy || len(health.Servers) != 1 || health.Servers[0].SerfStatus != "alive" {
		t.Errorf("AutopilotHealth: %+v, %v", health, err)
	}
}

func checkRecordedServices(t *testing.T, cl *apiclient.Client) {
	entries, _, err := cl.ServiceHealth(t.Context(), "web", nil)
	if err != nil || len(entries) != 1 || entries[0].Service.Service != "web" || entries[0].Address() == "" {
		t.Errorf("ServiceHealth: %+v, %v", entries, err)
	}
	sidecars, _, err := cl.ConnectHealth(t.Context(), "web", nil)
	if err != nil || len(sidecars) != 1 || len(sidecars[0].Service.Proxy.Upstreams) != 1 {
		t.Errorf("ConnectHealth: %+v, %v", sidecars, err)
	}
	services, err := cl.AgentServices(t.Context())
	if err != nil || services["web-sidecar-proxy"].Proxy.DestinationServiceID != "web" {
		t.Errorf("AgentServices: %+v, %v", services, err)
	}
	checks, err := cl.AgentChecks(t.Context())
	if err != nil || len(checks) == 0 {
		t.Errorf("AgentChecks: %+v, %v", checks, err)
	}
}

// checkRecordedServerTypes covers the responses that commands decode into the server's own types.
func checkRecordedServerTypes(t *testing.T, cl *apiclient.Client) {
	for path, value := range map[string]any{
		"/v1/acl/replication":                  new(aclstore.Replication),
		"/v1/operator/autopilot/configuration": new(autopilot.Config),
		"/v1/operator/autopilot/state":         new(httpapi.AutopilotState),
		"/v1/operator/keyring":                 new([]gossip.KeyringResponse),
	} {
		err := cl.Get(t.Context(), path, nil, value)
		if err != nil && !apiclient.NotFound(err) { // Consul 1.7 has no autopilot state
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestSelfSkipsSettingsOfAnotherType(t *testing.T) {
	const response = `{"DebugConfig": {"TLS": "on", "GRPCPort": [1], "Logging": {"LogFilePath": 1}, "DataDir": "data"}, "Config": {"NodeName": "n1"}}`
	cl := serveResponses(t, http.StatusOK, map[string]json.RawMessage{apiclient.SelfPath: json.RawMessage(response)})
	self, err := cl.Self(t.Context())
	if err != nil || self.DebugConfig.DataDir != "data" || self.Config.NodeName != "n1" {
		t.Errorf("got %+v, %v", self, err)
	}
}

func TestAutopilotHealthTellsUnhealthyFromRateLimited(t *testing.T) {
	for body, fails := range map[string]bool{`{"Healthy": false, "Servers": [{"Name": "n1"}]}`: false, "rate limit exceeded": true} {
		cl := serveResponses(t, http.StatusTooManyRequests, map[string]json.RawMessage{"/v1/operator/autopilot/health": json.RawMessage(body)})
		health, err := cl.AutopilotHealth(t.Context())
		if (err != nil) != fails || (len(health.Servers) == 0) != fails {
			t.Errorf("%s: got %+v, %v", body, health, err)
		}
	}
}

// absentFields are the fields of the typed reads that a healthy Lictor server does not send.
var absentFields = []string{
	// Only Consul has these.
	"Self.DebugConfig.ACLTokens",
	// These appear with a failure or during a migration, and the tests of troubleshoot and migrate cover them.
	"Self.Stats.Agent.SyncFailures", "Self.Stats.Agent.SyncError", "Self.Stats.Agent.AddressError",
	"Self.Stats.Consul.Stalled", "Self.Stats.Consul.NoLeader", "Self.Stats.Consul.VoterErrors", "Self.Stats.Consul.QuorumRunning",
	"Self.Stats.Consul.AwaitingRestore", "Self.Stats.LAN.KeyFingerprints", "Self.Stats.WAN.KeyFingerprints",
}

// TestTypedReadsMatchTheServer fails if a type of apiclient has a field that the server does not send, as after a rename.
func TestTypedReadsMatchTheServer(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true node_name = "node1" connect { enabled = true }
		acl { enabled = true tokens { initial_management = "root" } }`)
	cl := clientOf(t, a.HTTPAddrs()[0].String(), "root")
	upstream := catalog.Upstream{DestinationName: "db", LocalBindPort: 9000, Config: map[string]any{"protocol": "http"},
		MeshGateway: catalog.MeshGateway{Mode: "local"}}
	remote, imported := upstream, upstream
	remote.Datacenter, remote.LocalBindPort = "dc2", 9001
	imported.DestinationPeer, imported.LocalBindPort = "east", 9002
	central := catalog.Upstream{DestinationName: "*", CentrallyConfigured: true}
	proxy := catalog.Proxy{DestinationServiceName: "web", DestinationServiceID: "web", Mode: "transparent",
		MeshGateway: upstream.MeshGateway, Upstreams: []catalog.Upstream{remote, imported, central}}
	sidecar := map[string]any{"Kind": "connect-proxy", "Name": "web-proxy", "Port": 21000, "Proxy": proxy, "Check": map[string]string{"TTL": "1h"},
		"TaggedAddresses": map[string]catalog.ServiceAddress{"wan": {Address: "127.0.0.1", Port: 443}}}
	if err := cl.Put(t.Context(), "/v1/agent/service/register", nil, sidecar); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the sidecar is in the catalog, and autopilot has run", func() bool {
		entries, _, _ := cl.ConnectHealth(t.Context(), "web", nil)
		health, _ := cl.AutopilotHealth(t.Context())
		return len(entries) > 0 && health.Healthy
	})
	query := map[string][]string{"source": {"web"}, "destination": {"db"}}
	for path, value := range map[string]any{
		apiclient.SelfPath:              apiclient.Self{},
		apiclient.MembersPath:           []apiclient.Member{},
		apiclient.RaftConfigurationPath: apiclient.RaftConfiguration{},
		apiclient.UpgradePath:           apiclient.UpgradeStatus{},
		apiclient.IntentionCheckPath:    apiclient.IntentionCheck{},
		"/v1/operator/autopilot/health": apiclient.AutopilotHealth{},
		"/v1/health/connect/web":        []apiclient.ServiceEntry{},
		"/v1/agent/services":            map[string]apiclient.Instance{},
		"/v1/agent/checks":              map[string]apiclient.Check{},
		"/v1/acl/policies":              []apiclient.ListedPolicy{},
		"/v1/acl/tokens":                []apiclient.ListedToken{},
	} {
		var response any
		if err := cl.Get(t.Context(), path, query, &response); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		typ := reflect.TypeOf(value)
		for _, mismatch := range mismatches(typ.Name(), typ, []any{response}) {
			t.Errorf("%s: %s", path, mismatch)
		}
	}
}

// mismatches describes the parts of typ that none of the decoded JSON values has, or that one has with another type.
func mismatches(name string, typ reflect.Type, values []any) (found []string) {
	if len(values) == 0 && !slices.Contains(absentFields, name) {
		return []string{name + " is missing"}
	}
	switch {
	case len(values) == 0:
		return nil
	case typ.Kind() == reflect.Pointer:
		return mismatches(name, typ.Elem(), values)
	case typ.Kind() == reflect.Struct:
		return fieldMismatches(name, typ, values)
	case (typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map) && typ.Elem().Kind() == reflect.Struct:
		return mismatches(name+"[]", typ.Elem(), elementsOf(values))
	}
	for _, value := range values {
		text, _ := json.Marshal(value)
		if err := json.Unmarshal(text, reflect.New(typ).Interface()); err != nil {
			found = append(found, fmt.Sprintf("%s: %v", name, err))
		}
	}
	return found
}

func fieldMismatches(name string, typ reflect.Type, objects []any) (found []string) {
	for field := range typ.Fields() {
		key, option, _ := strings.Cut(field.Tag.Get("json"), ",")
		if key == "" {
			key = field.Name
		}
		if option == "string" {
			field.Type = reflect.TypeFor[json.Number]()
		}
		found = append(found, mismatches(name+"."+field.Name, field.Type, valuesOf(objects, key))...)
	}
	return found
}

// valuesOf returns the values of a key in JSON objects. Like encoding/json, it ignores case.
func valuesOf(objects []any, key string) (values []any) {
	for _, object := range objects {
		fields, _ := object.(map[string]any)
		for name, value := range fields {
			if strings.EqualFold(name, key) {
				values = append(values, value)
			}
		}
	}
	return values
}

// elementsOf returns the elements of JSON arrays and the values of JSON objects.
func elementsOf(collections []any) (elements []any) {
	for _, collection := range collections {
		switch c := collection.(type) {
		case []any:
			elements = append(elements, c...)
		case map[string]any:
			for _, value := range c {
				elements = append(elements, value)
			}
		}
	}
	return elements
}
