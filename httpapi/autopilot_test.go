package httpapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
)

// A fakeOperator serves the operator RPCs from its fields and records the requests.
type fakeOperator struct {
	registry rpc.Registry[acl.Authorizer]
	state    autopilot.State
	config   autopilot.Config
	set      autopilot.SetConfig
	keyring  gossip.KeyringRequest
	peer     raftstore.Peer
}

// Call implements rpc.Caller.
func (o *fakeOperator) Call(ctx context.Context, _ rpc.Header, method string, args, reply any) error {
	return o.registry.Dispatch(ctx, acl.AllowAll(), method, args, reply)
}

func newOperatorServer() (*Server, *fakeOperator) {
	o := &fakeOperator{}
	rpc.Handle(&o.registry, autopilot.StateMethod, func(context.Context, acl.Authorizer, *struct{}) (autopilot.State, error) {
		return o.state, nil
	})
	rpc.Handle(&o.registry, autopilot.GetConfigMethod, func(context.Context, acl.Authorizer, *state.ReadOptions) (autopilot.Config, error) {
		return o.config, nil
	})
	rpc.Handle(&o.registry, autopilot.SetConfigMethod, func(_ context.Context, _ acl.Authorizer, s *autopilot.SetConfig) (bool, error) {
		o.set = *s
		return !s.CAS, nil
	})
	rpc.Handle(&o.registry, coordinate.NamesMethod, new(coordinate.Service).ListNames)
	rpc.Handle(&o.registry, gossip.KeyringMethod, func(_ context.Context, _ acl.Authorizer, r *gossip.KeyringRequest) ([]gossip.KeyringResponse, error) {
		o.keyring = *r
		return []gossip.KeyringResponse{{WAN: true, Datacenter: "dc1", NumNodes: 1}}, nil
	})
	peer := func(_ context.Context, _ acl.Authorizer, p *raftstore.Peer) (struct{}, error) {
		o.peer = *p
		return struct{}{}, nil
	}
	rpc.Handle(&o.registry, raftstore.RemovePeerMethod, peer)
	rpc.Handle(&o.registry, raftstore.TransferLeaderMethod, peer)
	return New(Config{Caller: o, Datacenter: "dc1", Log: slog.New(slog.DiscardHandler)}), o
}

func TestAutopilotBodies(t *testing.T) {
	for body, want := range map[string]func(*autopilot.Config){
		`{}`: func(*autopilot.Config) {},
		`{"cleanupdeadservers": false, "LASTCONTACTTHRESHOLD": "300ms"}`: func(c *autopilot.Config) {
			c.CleanupDeadServers, c.LastContactThreshold = false, catalog.Duration(300*time.Millisecond)
		},
		`{"ServerStabilizationTime": 5e9, "LastContactThreshold": null, "MinQuorum": 3, "ModifyIndex": 7}`: func(c *autopilot.Config) {
			c.ServerStabilizationTime, c.MinQuorum, c.ModifyIndex = catalog.Duration(5*time.Second), 3, 7
		},
	} {
		s, o := newOperatorServer()
		expected := autopilot.DefaultConfig()
		want(&expected)
		if w := doRequest(s, "PUT", "/v1/operator/autopilot/configuration", body); w.Body.String() != "true" || o.set.Config != expected || o.set.CAS {
			t.Errorf("%s: %s, %+v", body, w.Body, o.set)
		}
	}
	s, o := newOperatorServer()
	if w := doRequest(s, "PUT", "/v1/operator/autopilot/configuration?cas=5", "{}"); w.Body.String() != "false" || !o.set.CAS || o.set.Index != 5 {
		t.Errorf("%s, %+v", w.Body, o.set)
	}
}

func TestOperatorErrors(t *testing.T) {
	s, o := newOperatorServer()
	const configPath, keyring = "/v1/operator/autopilot/configuration", "/v1/operator/keyring"
	for _, x := range []struct{ method, path, body, text string }{
		{"PUT", configPath, "{bad", "Error parsing autopilot config: invalid character 'b' looking for beginning of object key string"},
		{"PUT", configPath, `{"LastContactThreshold": "abc"}`, `Error parsing autopilot config: invalid value in LastContactThreshold: invalid duration "abc": use a number with the unit ms, s, m or h, such as 90s or 720h`},
		{"PUT", configPath, `{"LastContactThreshold": ""}`, `Error parsing autopilot config: invalid value in LastContactThreshold: invalid duration ""`},
		{"PUT", configPath, `{"ServerStabilizationTime": ""}`, `Error parsing autopilot config: invalid value in ServerStabilizationTime: invalid duration ""`},
		{"PUT", configPath, `{"Foo": 1}`, `Error parsing autopilot config: json: unknown field "Foo"`},
		{"PUT", configPath + "?cas=x", "{}", `Error parsing cas value: expected a whole number that is not negative, not "x"`},
		{"GET", keyring + "?relay-factor=6", "", "Invalid relay-factor: Relay factor must be in range: [0, 5]"},
		{"GET", keyring + "?relay-factor=-1", "", "Invalid relay-factor: Relay factor must be in range: [0, 5]"},
		{"GET", keyring + "?local-only=x", "", `Error parsing local-only: expected true or false, not "x"`},
		{"PUT", keyring + "?local-only=true", "{}", "Invalid use of local-only: local-only can only be set for list requests"},
		{"POST", keyring, "{bad", "Request decode failed: invalid character 'b' looking for beginning of object key string"},
		{"DELETE", "/v1/operator/raft/peer", "", "Must specify either ?id with the server's ID or ?address with IP:port of peer to remove"},
		{"DELETE", "/v1/operator/raft/peer?id=a&address=b", "", "Must specify only one of ?id or ?address"},
	} {
		if w := doRequest(s, x.method, x.path, x.body); w.Code != 400 || w.Body.String() != x.text {
			t.Errorf("%s %s %s: %d %s", x.method, x.path, x.body, w.Code, w.Body)
		}
	}
	if o.keyring != (gossip.KeyringRequest{}) || o.peer != (raftstore.Peer{}) || o.set != (autopilot.SetConfig{}) {
		t.Error("a rejected request was executed")
	}
}

func TestOperatorRequests(t *testing.T) {
	s, o := newOperatorServer()
	for _, x := range []struct {
		method, path, body, text string
		keyring                  gossip.KeyringRequest
		peer                     raftstore.Peer
	}{
		{"GET", "/v1/operator/keyring?relay-factor=2&local-only=true", "",
			`[{"WAN":true,"Datacenter":"dc1","Segment":"","Keys":null,"PrimaryKeys":null,"NumNodes":1}]`,
			gossip.KeyringRequest{Operation: gossip.ListKeys, RelayFactor: 2, LocalOnly: true}, raftstore.Peer{}},
		{"POST", "/v1/operator/keyring", `{"Key": "k"}`, "", gossip.KeyringRequest{Operation: gossip.InstallKey, Key: "k"}, raftstore.Peer{}},
		{"PUT", "/v1/operator/keyring", `{"Key": "k"}`, "", gossip.KeyringRequest{Operation: gossip.UseKey, Key: "k"}, raftstore.Peer{}},
		{"DELETE", "/v1/operator/keyring", `{"key": "k"}`, "", gossip.KeyringRequest{Operation: gossip.RemoveKey, Key: "k"}, raftstore.Peer{}},
		{"DELETE", "/v1/operator/raft/peer?id=a", "", "", gossip.KeyringRequest{}, raftstore.Peer{ID: "a"}},
		{"DELETE", "/v1/operator/raft/peer?address=a:1", "", "", gossip.KeyringRequest{}, raftstore.Peer{Address: "a:1"}},
		{"POST", "/v1/operator/raft/transfer-leader?id=a", "", `{"Success":true}`, gossip.KeyringRequest{}, raftstore.Peer{ID: "a"}},
	} {
		o.keyring, o.peer = gossip.KeyringRequest{}, raftstore.Peer{}
		w := doRequest(s, x.method, x.path, x.body)
		if w.Code != 200 || w.Body.String() != x.text || w.Header().Get("Content-Type") != "application/json" {
			t.Errorf("%s %s: %d %s", x.method, x.path, w.Code, w.Body)
		}
		if o.keyring != x.keyring || o.peer != x.peer {
			t.Errorf("%s %s: %+v, %+v", x.method, x.path, o.keyring, o.peer)
		}
	}
}

func TestAutopilotHealth(t *testing.T) {
	s, o := newOperatorServer()
	get := func(path string, into any) *httptest.ResponseRecorder {
		t.Helper()
		w := doRequest(s, "GET", path, "")
		if err := json.Unmarshal(w.Body.Bytes(), into); err != nil || w.Header().Get("Content-Type") != "application/json" {
			t.Fatal(w.Code, w.Header(), w.Body)
		}
		return w
	}
	one := autopilot.ServerState{Member: raftstore.Member{ID: "1", Name: "one", Status: "alive"}, Role: autopilot.RoleLeader, Healthy: true}
	two := autopilot.ServerState{Member: raftstore.Member{ID: "2", Status: "failed"}, Role: autopilot.RoleVoter, LogStats: raftstore.LogStats{LastContact: -1}}
	three := autopilot.ServerState{Member: raftstore.Member{ID: "3", ReadReplica: true}, Role: autopilot.RoleNonVoter, Healthy: true}
	for _, healthy := range []bool{true, false} {
		o.state = autopilot.State{Healthy: healthy, Leader: "1", Servers: []autopilot.ServerState{one, two, three}}
		var health struct{ Servers []serverHealth }
		if w := get("/v1/operator/autopilot/health", &health); (w.Code == 200) != healthy || !healthy && w.Code != 429 {
			t.Errorf("healthy %v: status %d", healthy, w.Code)
		}
		if x := health.Servers; len(x) != 3 || !x[0].Leader || !x[0].Voter || x[1].Healthy || x[1].LastContact != 0 || x[2].Voter {
			t.Errorf("%+v", x)
		}
		var resp AutopilotState
		if w := get("/v1/operator/autopilot/state", &resp); w.Code != 200 || resp.Healthy != healthy {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		if strings.Join(resp.Voters, " ") != "1 2" || strings.Join(resp.ReadReplicas, " ") != "3" || resp.Servers["3"].NodeType != "read-replica" || resp.Servers["1"].Status != "leader" {
			t.Errorf("%+v", resp)
		}
	}
}

// The official client can decode redundancy zones and upgrade versions.
func TestAutopilotStateZones(t *testing.T) {
	s, o := newOperatorServer()
	server := func(id, role, zone string) autopilot.ServerState {
		return autopilot.ServerState{Member: raftstore.Member{ID: id, Status: "alive"}, Role: role, Healthy: true, Meta: map[string]string{"zone": zone, "v": "2"}}
	}
	o.state = autopilot.State{Servers: []autopilot.ServerState{server("1", autopilot.RoleLeader, "a"), server("2", autopilot.RoleNonVoter, "a")}}
	o.config.RedundancyZoneTag, o.config.UpgradeVersionTag = "zone", "v"
	var got api.AutopilotState
	if err := json.Unmarshal(doRequest(s, "GET", "/v1/operator/autopilot/state", "").Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	standby := got.Servers["2"]
	if standby.NodeType != api.AutopilotTypeZoneStandby || standby.RedundancyZone != "a" || standby.UpgradeVersion != "2" ||
		got.Servers["1"].NodeType != api.AutopilotTypeZoneVoter || got.OptimisticFailureTolerance != 1 {
		t.Errorf("%+v", got)
	}
	if z := got.RedundancyZones["a"]; len(z.Servers) != 2 || len(z.Voters) != 1 || z.FailureTolerance != 1 {
		t.Errorf("%+v", z)
	}
	if u := got.Upgrade; u == nil || u.Status != api.AutopilotUpgradeIdle || u.TargetVersion != "2" || len(u.TargetVersionVoters) != 1 {
		t.Errorf("%+v", u)
	}
}

func FuzzAutopilotBody(f *testing.F) {
	f.Add(`{"CleanupDeadServers": true, "LastContactThreshold": "1s", "MaxTrailingLogs": 2}`)
	f.Add(`{"ServerStabilizationTime": 1e300, "MinQuorum": -1}`)
	f.Fuzz(func(t *testing.T, body string) {
		s, _ := newOperatorServer()
		if w := doRequest(s, "PUT", "/v1/operator/autopilot/configuration", body); w.Code != 200 && w.Code != 400 {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
