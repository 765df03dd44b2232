package agent

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/agent/router"
	"lictor/agent/server"
	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	"lictor/catalog/summary"
	"lictor/catalog/timeline"
	"lictor/gossip"
	"lictor/gossip/userevent"
	"lictor/health/external"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/mesh/topology"
	"lictor/internal/quota"
	"lictor/internal/quota/manager"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/top"
	"lictor/internal/txn"
	"lictor/internal/view"
	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/replication"
	"lictor/kv/revision"
	"lictor/raftstore"
	"lictor/raftstore/autopilot"
	"lictor/raftstore/verify"
)

// A requirement describes the permissions that an RPC method or query needs.
type requirement struct {
	open         string // why no permission is needed; if set, only checked is used
	checked      bool   // an open method still consults the authorizer, to filter its reply
	rules        string // exactly sufficient rules
	insufficient string // slightly insufficient rules
	shows        string // text that only an authorized response contains; "" if the request is denied as a whole
	fails        string // the error that an authorized caller gets in this test, if any
}

// An encodedCall is an RPC or query as it arrives on the server port.
type encodedCall struct {
	requirement
	query bool
	args  []byte
	text  func(reply []byte) string // converts a reply to JSON

	// direct calls the service without the server's request chain.
	direct func(s *testAgent, az *denyAll) (reply any, err error)
}

func encodeCall[A, R any](t testing.TB, args A, d requirement) encodedCall {
	t.Helper()
	b, err := rpc.Append(nil, &args)
	if err != nil {
		t.Fatal(err)
	}
	return encodedCall{requirement: d, args: b, text: func(reply []byte) string {
		var r R
		if err := rpc.Decode(reply, &r); err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}}
}

// A callTable holds encoded calls by name.
type callTable struct {
	t   testing.TB
	all map[string]encodedCall
}

func addMethod[A, R any](d *callTable, m rpc.Method[A, R], args A, req requirement) {
	w := encodeCall[A, R](d.t, args, req)
	w.direct = func(s *testAgent, az *denyAll) (any, error) {
		var reply R
		err := s.server.Registry.Dispatch(timeoutCtx(s.t), az, m.Name, &args, &reply)
		return reply, err
	}
	d.all[m.Name] = w
}

func addQuery[A comparable, R any](d *callTable, q rpc.Query[A, R], args A, req requirement) {
	w := encodeCall[A, R](d.t, args, req)
	w.query = true
	w.direct = func(s *testAgent, az *denyAll) (any, error) {
		resp, err := view.Read(timeoutCtx(s.t), s.views, q, &view.Options{Header: rpc.Header{Token: az.id}}, args)
		if err != nil {
			return nil, err
		}
		return resp.Value(), nil
	}
	d.all[q.Name] = w
}

// incoming executes an RPC from another agent. It runs a query both as a fetch and as a stream, and compares the results.
func (s *testAgent) incoming(token, name string, w *encodedCall, peer rpc.Peer) (string, error) {
	s.t.Helper()
	r := &rpc.Request{Header: rpc.Header{Token: token}, Method: name, Args: w.args, Peer: peer}
	if !w.query {
		reply, err := s.server.Handler.Call(timeoutCtx(s.t), r)
		if err != nil {
			return "", err
		}
		return w.text(reply), nil
	}
	ask := view.Request{Query: name, Args: w.args}
	body, err := ask.MarshalMsg(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Method, r.Args = router.FetchMethod, body
	fetched, fetchErr := s.server.Handler.Call(timeoutCtx(s.t), r)
	r.Method = router.FollowMethod
	errStop := errors.New("stop after the first result")
	var followed []byte
	err = s.server.Handler.Stream(timeoutCtx(s.t), r, func(message []byte) error {
		followed = bytes.Clone(message)
		return errStop
	})
	if (fetchErr == nil) != errors.Is(err, errStop) || fetchErr != nil && rpc.CodeOf(fetchErr) != rpc.CodeOf(err) {
		s.t.Errorf("%s: fetch returned %v, stream returned %v", name, fetchErr, err)
	}
	if fetchErr != nil {
		return "", fetchErr
	}
	var texts [2]string
	for i, message := range [][]byte{fetched, followed} {
		var p view.Response
		if _, err := p.UnmarshalMsg(message); err != nil {
			s.t.Fatal(err)
		}
		texts[i] = w.text(p.Body)
	}
	if texts[0] != texts[1] {
		s.t.Errorf("%s: fetch returned %s, stream returned %s", name, texts[0], texts[1])
	}
	return texts[0], nil
}

// These functions return a rule for one of the test resources.
func onNode(level string) string    { return `node "secret-node" { policy = "` + level + `" } ` }
func onService(level string) string { return `service "secret-service" { policy = "` + level + `" } ` }
func onSession(level string) string { return `session "secret-node" { policy = "` + level + `" } ` }
func onQuery(level string) string   { return `query "secret-query" { policy = "` + level + `" } ` }
func onKey(level string) string     { return `key "secret/key" { policy = "` + level + `" } ` }

// requirements creates test data and returns a call for every RPC method and query. It is the one table of RPC permissions.
func (r *aclAgent) requirements(t *testing.T) map[string]encodedCall {
	t.Helper()
	r.must("PUT", "/v1/kv/secret/key", "x")
	r.must("PUT", "/v1/kv/secret/gone", "x")
	r.must("PUT", "/v1/agent/service/register", `{"ID": "secret-id", "Name": "secret-service", "Address": "10.6.6.6", "Port": 1, "Connect": {"Native": true}, "Check": {"CheckID": "secret-check", "TTL": "1h", "Status": "passing"}}`)
	r.eventually("the service is registered", func() bool {
		return strings.Contains(r.must("GET", "/v1/health/service/secret-service", ""), "secret-check")
	})
	r.must("PUT", "/v1/catalog/register", `{"Node": "secret-gone", "Address": "10.0.0.9"}`)
	for _, name := range []string{"secret-service", "secret-gone"} {
		r.must("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "`+name+`"}`)
	}
	r.must("PUT", "/v1/config", `{"Kind": "terminating-gateway", "Name": "secret-gateway", "Services": [{"Name": "secret-service"}]}`)
	r.must("PUT", "/v1/connect/intentions/exact?source=secret-caller&destination=secret-service", `{"Action": "allow"}`)
	r.must("PUT", "/v1/coordinate/update", `{"Node": "secret-node", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5}}`)
	r.eventually("the coordinate is stored", func() bool { return strings.Contains(r.must("GET", "/v1/coordinate/nodes", ""), "secret-node") })
	id := func(method, path, body string) string { return r.fields(r.must(method, path, body))["ID"].(string) }
	liveSession, destroyedSession := id("PUT", "/v1/session/create", `{"TTL": "1h"}`), id("PUT", "/v1/session/create", `{"TTL": "1h"}`)
	query := id("POST", "/v1/query", `{"Name": "secret-query", "Service": {"Service": "secret-service"}}`)
	deletedQuery := id("POST", "/v1/query", `{"Name": "secret-gone", "Service": {"Service": "secret-service"}}`)
	_, spare := r.token("", 0)

	const mayRead, mayWrite = `acl = "read"`, `acl = "write"`
	d := &callTable{t, map[string]encodedCall{}}
	aclRead := requirement{rules: mayRead, insufficient: `operator = "write"`}
	aclWrite := func(fails string) requirement {
		return requirement{rules: mayWrite, insufficient: mayRead, fails: fails}
	}
	addMethod(d, aclstore.BootstrapMethod, aclstore.Bootstrap{}, requirement{open: "succeeds only once"})
	addMethod(d, aclstore.LoginMethod, aclstore.Login{AuthMethod: "none"}, requirement{open: "the login credential authorizes it"})
	addMethod(d, aclstore.StartOIDCMethod, aclstore.OIDCStart{AuthMethod: "none"}, requirement{open: "starts a login"})
	addMethod(d, aclstore.ListOIDCMethod, struct{}{}, requirement{open: "the login form needs the names"})
	addMethod(d, aclstore.FinishOIDCMethod, aclstore.OIDCCallback{AuthMethod: "none"}, requirement{open: "the login credential authorizes it"})
	addMethod(d, aclstore.LogoutMethod, struct{}{}, requirement{open: "concerns only the caller's token"})
	addMethod(d, aclstore.ResolveMethod, struct{}{}, requirement{open: "concerns only the caller's token"})
	addMethod(d, aclstore.ResolveGlobalMethod, aclstore.ResolveGlobalRequest{Datacenter: "dc2"}, requirement{open: "concerns only the caller's token"})
	addMethod(d, aclstore.ReplicationMethod, struct{}{}, requirement{open: "as in Consul"})
	addMethod(d, aclstore.SetPolicyMethod, aclstore.PolicyChange{Policy: aclstore.Policy{Name: "mine"}}, aclWrite(""))
	addMethod(d, aclstore.DeletePolicyMethod, aclstore.ByID{ID: unknownID}, aclWrite(""))
	addMethod(d, aclstore.SetRoleMethod, aclstore.RoleChange{Role: aclstore.Role{Name: "mine"}}, aclWrite(""))
	addMethod(d, aclstore.DeleteRoleMethod, aclstore.ByID{ID: unknownID}, aclWrite(""))
	addMethod(d, aclstore.SetTokenMethod, aclstore.TokenChange{Create: true}, aclWrite(""))
	addMethod(d, aclstore.CloneTokenMethod, aclstore.Clone{AccessorID: spare}, aclWrite(""))
	addMethod(d, aclstore.DeleteTokenMethod, aclstore.ByID{ID: unknownID}, aclWrite(""))
	addMethod(d, aclstore.SetAuthMethodMethod, aclstore.AuthMethodChange{Method: aclstore.AuthMethod{Name: "mine", Type: "jwt"}}, aclWrite("exactly one of"))
	addMethod(d, aclstore.DeleteAuthMethodMethod, aclstore.ByName{Name: "mine"}, aclWrite(""))
	addMethod(d, aclstore.SetBindingRuleMethod, aclstore.BindingRuleChange{Rule: aclstore.BindingRule{AuthMethod: "none"}}, aclWrite("cannot find auth method"))
	addMethod(d, aclstore.DeleteBindingRuleMethod, aclstore.ByID{ID: unknownID}, aclWrite(""))
	addMethod(d, aclstore.ExplainMethod, aclstore.ExplainRequest{Resource: "key", Access: "read"}, aclRead)
	addQuery(d, aclstore.SelfQuery, aclstore.Self{}, requirement{open: "concerns only the caller's token"})
	addQuery(d, aclstore.TokenQuery, aclstore.OneToken{AccessorID: aclstore.AnonymousID}, aclRead)
	addQuery(d, aclstore.TokensQuery, aclstore.ListTokens{}, aclRead)
	addQuery(d, aclstore.PolicyQuery, aclstore.Named{Name: "mine"}, aclRead)
	addQuery(d, aclstore.PoliciesQuery, aclstore.ListPolicies{}, aclRead)
	addQuery(d, aclstore.RoleQuery, aclstore.Named{Name: "mine"}, aclRead)
	addQuery(d, aclstore.RolesQuery, aclstore.ListRoles{}, aclRead)
	addQuery(d, aclstore.AuthMethodQuery, aclstore.Named{Name: "mine"}, aclRead)
	addQuery(d, aclstore.AuthMethodsQuery, aclstore.ListAuthMethods{}, aclRead)
	addQuery(d, aclstore.BindingRuleQuery, aclstore.Named{ID: unknownID}, aclRead)
	addQuery(d, aclstore.BindingRulesQuery, aclstore.ListBindingRules{}, aclRead)

	operator := func(level, fails string) requirement {
		insufficient := mayWrite
		if level == "write" {
			insufficient = `operator = "read" acl = "write"`
		}
		return requirement{rules: `operator = "` + level + `"`, insufficient: insufficient, fails: fails}
	}
	serversOnly := requirement{open: "only servers can call it"}
	addMethod(d, ca.RootStatusMethod, struct{}{}, operator("read", ""))
	addMethod(d, ca.RemoveRootMethod, ca.RemoveRootRequest{ID: "none"}, operator("write", "none"))
	addMethod(d, ca.SettingsMethod, struct{}{}, operator("write", ""))
	addMethod(d, ca.SetSettingsMethod, ca.Change{Provider: "none"}, operator("write", "none"))
	addMethod(d, ca.SignIntermediateMethod, ca.CSRRequest{}, operator("write", "CSR must be"))
	addMethod(d, ca.SignMethod, ca.SignRequest{Node: "secret-node"}, requirement{rules: onNode("write"), insufficient: onNode("read"), fails: "auto_encrypt"})
	addMethod(d, ca.SignLeafMethod, ca.LeafRequest{Service: "secret-service"}, requirement{rules: onService("write"), insufficient: onService("read"), fails: "CSR must be"})
	addQuery(d, ca.TermsQuery, ca.ForService{Service: "secret-service"}, requirement{rules: onService("write"), insufficient: onService("read")})
	addMethod(d, ca.AutoConfigMethod, ca.AutoConfigRequest{}, requirement{open: "authorized by the intro token"})
	addMethod(d, ca.AgentTokenMethod, ca.AutoConfigRequest{}, requirement{open: "authorized by the intro token"})
	addMethod(d, ca.SignCSRMethod, foreignServiceCSR(), requirement{rules: onService("write"), insufficient: onService("read"), fails: "CSR must be"})
	addQuery(d, aclstore.LinksQuery, aclstore.Self{}, requirement{open: "returns only the caller's token"})
	addQuery(d, ca.RootsQuery, struct{}{}, requirement{open: "root certificates are public"})
	addMethod(d, top.Method, top.Query{}, operator("read", ""))
	addMethod(d, manager.SetMethod, manager.Set{Quota: quota.Quota{Name: "q", MaxKeys: 1 << 20}}, operator("write", ""))
	addMethod(d, manager.DeleteMethod, manager.Delete{Name: "q"}, operator("write", ""))
	addMethod(d, manager.ListMethod, struct{}{}, operator("read", ""))
	addMethod(d, manager.LocalMethod, struct{}{}, serversOnly)
	addMethod(d, verify.RunMethod, struct{}{}, operator("write", ""))
	addMethod(d, verify.LastMethod, struct{}{}, operator("read", ""))
	addMethod(d, verify.DigestMethod, verify.DigestRequest{}, serversOnly)
	addMethod(d, verify.PublishMethod, verify.Report{}, serversOnly)
	addMethod(d, gossip.PingServersMethod, "", serversOnly)
	addMethod(d, server.InviteMethod, nil, serversOnly)
	addMethod(d, autopilot.SettingsMethod, struct{}{}, serversOnly)
	addMethod(d, autopilot.ReadyMethod, struct{}{}, serversOnly)
	addMethod(d, raftstore.LogStatsMethod, struct{}{}, serversOnly)
	addMethod(d, raftstore.ProbeMethod, raftstore.ProbeRequest{}, serversOnly)
	addMethod(d, raftstore.ReadIndexMethod, raftstore.ReadIndex{}, serversOnly)
	addMethod(d, raftstore.LeaderMethod, struct{}{}, requirement{open: "as in Consul"})
	addMethod(d, raftstore.OriginMethod, struct{}{}, requirement{open: "gossip shows cluster IDs"})
	addMethod(d, raftstore.PeersMethod, struct{}{}, requirement{open: "as in Consul"})
	addMethod(d, raftstore.ConfigurationMethod, struct{}{}, operator("read", ""))
	addMethod(d, autopilot.StateMethod, struct{}{}, operator("read", ""))
	addMethod(d, raftstore.UpgradeStatusMethod, struct{}{}, operator("read", ""))
	addMethod(d, raftstore.FinalizeUpgradeMethod, struct{}{}, operator("write", ""))
	addMethod(d, federationstate.EnableMethod, struct{}{}, operator("write", "is not set, or has no effect"))
	addMethod(d, autopilot.GetConfigMethod, state.ReadOptions{}, operator("read", ""))
	addMethod(d, autopilot.SetConfigMethod, autopilot.SetConfig{Config: autopilot.DefaultConfig()}, operator("write", ""))
	addMethod(d, replicator.AcceptMethod, replicator.AcceptRequest{Source: "dc2"}, operator("write", "no replication from"))
	addMethod(d, federationstate.ReportMethod, federationstate.Report{}, operator("write", "is not enabled"))
	addMethod(d, federationstate.DeleteMethod, "dc2", operator("write", "is not enabled"))
	addMethod(d, federationstate.PushMethod, federationstate.Push{}, requirement{open: "a signature authorizes it"})
	addQuery(d, federationstate.ListQuery, struct{}{}, operator("read", "is not enabled"))
	addQuery(d, federationstate.GatewaysQuery, struct{}{}, requirement{open: "filtered; see TestStoredFederationStates"})
	addQuery(d, federationstate.RoutesQuery, struct{}{}, requirement{open: "filtered, and empty without gateway federation"})
	addMethod(d, replication.StatusMethod, struct{}{}, operator("read", ""))
	addMethod(d, replicator.ListMethod, replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "acl-tokens"}}}, aclRead)
	addMethod(d, replicator.FetchMethod, replicator.FetchRequest{Kind: "acl-tokens", Keys: []string{aclstore.AnonymousID}}, aclWrite(""))
	addMethod(d, raftstore.RemovePeerMethod, raftstore.Peer{ID: "x"}, operator("write", "x"))
	addMethod(d, raftstore.TransferLeaderMethod, raftstore.Peer{}, operator("write", "peer"))
	addMethod(d, gossip.KeyringMethod, gossip.KeyringRequest{Operation: gossip.ListKeys}, requirement{rules: `keyring = "read"`, insufficient: `operator = "write"`, fails: "encrypt"})

	nodeWrite := requirement{rules: onNode("write"), insufficient: onNode("read") + onService("write")}
	shown := func(rules, insufficient, shows string) requirement {
		return requirement{rules: rules, insufficient: insufficient, shows: shows}
	}
	ofInstances := shown(onNode("read")+onService("read"), onService("write"), "secret-node")
	addMethod(d, catalog.RegisterMethod, catalog.Register{Node: "secret-node", Address: "127.0.0.1"}, nodeWrite)
	addMethod(d, catalog.DeregisterMethod, catalog.Deregister{Node: "secret-gone"}, requirement{rules: `node "secret-gone" { policy = "write" }`, insufficient: `node "secret-gone" { policy = "read" }`})
	pending := addMaintenanceRequest(t, r.testAgent)
	leftNode := requirement{rules: `node "secret-left" { policy = "write" }`, insufficient: `node "secret-left" { policy = "read" }`}
	addMethod(d, catalog.SetMaintenanceMethod, catalog.SetMaintenance{Node: "secret-node"}, nodeWrite)
	addMethod(d, catalog.SetCheckStatusMethod, catalog.SetCheckStatus{Node: "secret-node", Status: catalog.Passing},
		requirement{rules: nodeWrite.rules, insufficient: nodeWrite.insufficient, fails: "has no check"})
	addMethod(d, catalog.AckMaintenanceMethod, catalog.AckMaintenance{Node: pending.Node, Indexes: []uint64{pending.Index}}, leftNode)
	if _, err := r.server.Raft.Apply(t.Context(), &catalog.SetMaintenance{Node: "secret-away", AgentID: unknownID, Enable: true}); err != nil {
		t.Fatal(err)
	}
	addQuery(d, catalog.PendingMaintenanceQuery, "secret-away", shown(`node "secret-away" { policy = "write" }`, `node "secret-away" { policy = "read" }`, "secret-away"))
	clustered := func(id string) *clusterreg.Register {
		return clusterreg.NewRegister(&catalog.ServiceDefinition{ID: id, Name: "clustered", Address: "10.6.6.8", Check: &catalog.CheckDefinition{TTL: catalog.Duration(time.Hour)}}, false)
	}
	for _, id := range []string{"kept", "gone"} {
		if _, err := r.server.Raft.Apply(t.Context(), clustered(id)); err != nil {
			t.Fatal(err)
		}
	}
	const readClustered = `service "clustered" { policy = "read" }`
	writeClustered := requirement{rules: `service "clustered" { policy = "write" }`, insufficient: readClustered}
	addMethod(d, clusterreg.RegisterMethod, *clustered("kept"), writeClustered)
	addMethod(d, clusterreg.DeregisterMethod, clusterreg.Deregister{ServiceID: "gone"}, writeClustered)
	addMethod(d, clusterreg.HeartbeatMethod, clusterreg.Heartbeat{CheckID: "service:kept", Status: catalog.Passing}, writeClustered)
	addMethod(d, clusterreg.ReportMethod, clusterreg.Report{}, requirement{open: "agents forward heartbeats without a token of their own"})
	addMethod(d, clusterreg.ListMethod, clusterreg.Selection{}, shown(readClustered, onService("write"), "10.6.6.8"))
	addQuery(d, clusterreg.InstanceQuery, clusterreg.ByID{ServiceID: "kept"}, requirement{rules: readClustered, insufficient: onService("write")})
	addMethod(d, external.RenewMethod, external.Lease{}, serversOnly)
	addMethod(d, external.ReportMethod, external.Report{}, serversOnly)
	addMethod(d, external.StatusMethod, struct{}{}, operator("read", ""))
	addMethod(d, catalog.SetManualMethod, catalog.SetManual{Service: "secret-service", Addresses: []string{"10.6.6.7"}}, requirement{rules: onService("write"), insufficient: onService("read") + onNode("write")})
	addQuery(d, catalog.NodesQuery, catalog.Nodes{}, shown(onNode("read"), onService("write"), "secret-node"))
	addQuery(d, catalog.NodeQuery, catalog.OnNode{Node: "secret-node"}, shown(onNode("read"), onService("write"), "secret-node"))
	addQuery(d, catalog.NodeServicesQuery, catalog.OnNode{Node: "secret-node"}, shown(onNode("read")+onService("read"), onNode("write"), "secret-service"))
	addQuery(d, catalog.ProxyQuery, catalog.ProxyOnNode{Node: "secret-node", ID: "secret-id"},
		shown(onService("read"), onNode("write"), "secret-service"))
	addQuery(d, catalog.ServicesQuery, catalog.Services{}, shown(onNode("read")+onService("read"), onService("write"), "secret-service"))
	addQuery(d, catalog.ServiceNodesQuery, catalog.ServiceNodes{Service: "secret-service"}, ofInstances)
	addQuery(d, catalog.ServiceHealthQuery, catalog.ServiceHealth{Service: "secret-service"}, ofInstances)
	addQuery(d, catalog.NodeChecksQuery, catalog.NodeChecks{Node: "secret-node"}, shown(onNode("read")+onService("read"), onNode("write"), "secret-check"))
	addQuery(d, catalog.ServiceChecksQuery, catalog.ServiceChecks{Service: "secret-service"}, ofInstances)
	addQuery(d, catalog.ChecksInStateQuery, catalog.ChecksInState{State: catalog.AnyState}, shown(onNode("read")+onService("read"), onNode("write"), "secret-check"))
	addQuery(d, catalog.AddressQuery, catalog.AtAddress{Address: "10.6.6.6"}, ofInstances)
	addQuery(d, catalog.VirtualAddressQuery, catalog.VirtualAddress{Service: "secret-service"}, shown(onService("read"), onNode("write"), "240."))
	addQuery(d, catalog.UsageQuery, catalog.Count{}, operator("read", ""))
	addQuery(d, catalog.GatewayQuery, catalog.GatewayServices{Gateway: "secret-gateway"},
		shown(onService("read")+`service "secret-gateway" { policy = "read" }`, `service "secret-gateway" { policy = "write" }`, "secret-service"))

	gone := `service "secret-gone" { policy = "write" }`
	intentions := func(level string) string {
		return `service "secret-service" { policy = "write" intentions = "` + level + `" } `
	}
	readIntentions := requirement{rules: intentions("read"), insufficient: intentions("deny")}
	addMethod(d, configentry.PutMethod, configentry.Put{Entry: configentry.Entry{Kind: configentry.ServiceDefaults, Name: "secret-service", Text: "{}"}}, requirement{rules: onService("write"), insufficient: onService("read")})
	addMethod(d, configentry.DeleteMethod, configentry.Delete{Kind: configentry.ServiceDefaults, Name: "secret-gone"}, requirement{rules: gone, insufficient: onService("write")})
	addMethod(d, configentry.ChangeIntentionMethod, configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "secret-service", Source: `{"Name": "x", "Action": "allow"}`}, requirement{rules: intentions("write"), insufficient: intentions("read")})
	addMethod(d, configentry.CreateIntentionMethod, configentry.ChangeIntention{Verb: configentry.UpsertIntention, Destination: "secret-service", Source: `{"Name": "x", "Action": "allow"}`}, requirement{rules: intentions("write"), insufficient: intentions("read")})
	addQuery(d, configentry.GetQuery, configentry.Get{Kind: configentry.ServiceDefaults, Name: "secret-service"}, requirement{rules: onService("read"), insufficient: onNode("write")})
	addQuery(d, configentry.ListQuery, configentry.List{}, shown(onService("read"), onNode("write"), "secret-service"))
	addQuery(d, configentry.ExportedQuery, configentry.Exported{}, requirement{rules: `mesh = "read"`, insufficient: `mesh = "deny" operator = "write"`})
	r.addPeeringRequirements(d)
	r.addEnrollmentRequirements(d)
	addQuery(d, configentry.ListIntentionsQuery, configentry.ListIntentions{}, shown(intentions("read"), intentions("deny"), "secret-caller"))
	addQuery(d, configentry.OneIntentionQuery, configentry.OneIntention{Source: "secret-caller", Destination: "secret-service"}, readIntentions)
	addQuery(d, configentry.MatchQuery, configentry.Match{Names: catalog.ListOf("secret-service")}, readIntentions)
	addQuery(d, discoverychain.Query, discoverychain.Request{Service: "secret-service"}, requirement{rules: onService("read"), insufficient: onNode("write")})
	addQuery(d, serviceconfig.Query, serviceconfig.Request{Service: "secret-service"}, requirement{rules: onService("read"), insufficient: onNode("write")})
	addQuery(d, configentry.CheckQuery, configentry.CheckCall{Source: "x", Destination: "secret-service"}, requirement{rules: onService("read"), insufficient: onNode("write")})
	addQuery(d, configentry.RulesQuery, configentry.RulesFor{Destination: "secret-service"}, shown(intentions("read"), intentions("deny"), "secret-caller"))
	addQuery(d, configentry.RulesQuery, configentry.RulesFor{Destination: "secret-service"}, requirement{rules: onService("write"), insufficient: `service "secret-service" { policy = "read" intentions = "write" }`})

	const readGateway = `service "secret-gateway" { policy = "read" } `
	gateway := summary.GatewayRequest{Gateway: "secret-gateway"}
	behindGateway := shown(readGateway+onService("read")+onNode("read"), readGateway+onService("write"), "secret-node")
	readService := requirement{rules: onService("read"), insufficient: onNode("write")}
	addQuery(d, timeline.ListQuery, timeline.Request{}, shown(onNode("read")+onService("read"), onNode("write"), "secret-service"))
	addQuery(d, summary.NodesQuery, summary.NodesRequest{}, shown(onNode("read")+onService("read"), onNode("write"), "secret-service"))
	addQuery(d, summary.NodePageQuery, summary.PageRequest{}, shown(onNode("read"), onService("write"), "secret-node"))
	addQuery(d, summary.DetailsQuery, summary.DetailsRequest{Service: "secret-service", List: "instances"},
		shown(onNode("read")+onService("read"), onService("write"), "secret-service"))
	addQuery(d, summary.ServicesQuery, summary.ServicesRequest{}, shown(onNode("read")+onService("read"), onService("write"), "secret-service"))
	addQuery(d, summary.ServiceDumpQuery, summary.DumpRequest{}, shown(onNode("read")+onService("read"), onService("write"), "secret-service"))
	addQuery(d, summary.GatewayServicesQuery, gateway, behindGateway)
	addQuery(d, summary.GatewayDumpQuery, gateway, behindGateway)
	addQuery(d, summary.OverviewQuery, summary.OverviewRequest{}, operator("read", ""))
	addQuery(d, summary.MeshGatewaysQuery, struct{}{}, operator("read", ""))
	addQuery(d, topology.DumpQuery, topology.Request{Service: "secret-service"}, readService)
	addQuery(d, topology.SummaryQuery, topology.Request{Service: "secret-service"}, readService)
	addQuery(d, topology.UpstreamsQuery, topology.UpstreamsRequest{Service: "secret-service"}, readService)
	addQuery(d, topology.GatewayIntentionsQuery, gateway, shown(readGateway+intentions("read"), readGateway+intentions("deny"), "secret-caller"))
	addQuery(d, topology.MeshServicesQuery, struct{}{}, shown(readGateway+onService("read"), readGateway, "secret-service"))
	addQuery(d, topology.PeeredServicesQuery, struct{}{}, requirement{open: "the list is always empty"})

	addMethod(d, coordinate.UpdateMethod, coordinate.Update{Node: "secret-node", Coord: &coordinate.Coordinate{Vec: make([]float64, 8), Error: 1.5}}, nodeWrite)
	addMethod(d, coordinate.NamesMethod, struct{}{}, requirement{open: "datacenter names are public"})
	addMethod(d, coordinate.DatacentersMethod, struct{}{}, requirement{open: "datacenter names are public"})
	addQuery(d, coordinate.NodesQuery, coordinate.Nodes{}, shown(onNode("read"), onService("write"), "secret-node"))
	addQuery(d, coordinate.NodeQuery, coordinate.OneNode{Node: "secret-node"}, requirement{rules: onNode("read"), insufficient: onService("write")})
	addMethod(d, userevent.FireMethod, userevent.Event{Name: "secret-event"}, requirement{rules: `event "secret-event" { policy = "write" }`, insufficient: `event "secret-event" { policy = "read" }`})

	addMethod(d, kv.PutMethod, kv.Put{Key: "secret/key"}, requirement{rules: onKey("write"), insufficient: onKey("read")})
	addMethod(d, kv.DeleteMethod, kv.Delete{Key: "secret/gone"}, requirement{rules: `key "secret/gone" { policy = "write" }`, insufficient: onKey("write")})
	r.must("PUT", "/v1/kv-history/settings/secret/", "")
	r.must("PUT", "/v1/kv-history/settings/old/", "")
	r.must("PUT", "/v1/kv/secret/deleted", "x")
	r.must("DELETE", "/v1/kv/secret/deleted", "")
	const onOld = `key_prefix "old/" { policy = "write" } `
	addMethod(d, history.EnableMethod, revision.Setting{Prefix: "old/"}, requirement{rules: onOld + `operator = "write"`, insufficient: onOld + `operator = "read"`})
	addMethod(d, history.DisableMethod, history.Disable{Prefix: "old/"}, requirement{rules: onOld + `operator = "write"`, insufficient: `operator = "write"`})
	addMethod(d, history.PurgeMethod, history.Purge{Key: "old/", Recurse: true}, requirement{rules: onOld, insufficient: onOld + `key "old/a" { policy = "read" }`})
	addMethod(d, history.RollbackMethod, history.Rollback{Key: "secret/key", Revision: 1}, requirement{rules: onKey("write"), insufficient: onKey("read"), fails: "no revision"})
	addMethod(d, history.PlanMethod, history.PlanRequest{Prefix: "secret/", Index: 1, Limit: 9}, shown(onKey("read"), `operator = "write"`, "secret/key"))
	addMethod(d, history.RestoreMethod, history.Restore{Changes: []history.Change{{Key: "secret/key", Action: history.ActionDelete}}}, requirement{rules: onKey("write"), insufficient: onKey("read")})
	addQuery(d, history.GetQuery, history.Get{Key: "secret/key"}, requirement{rules: onKey("read"), insufficient: `operator = "write"`})
	addQuery(d, history.DeletedQuery, kv.List{Prefix: "secret/"}, shown(`key "secret/deleted" { policy = "read" }`, onKey("write"), "secret/deleted"))
	addQuery(d, history.SettingsQuery, struct{}{}, shown(`operator = "read"`, onOld, "secret/"))
	addQuery(d, kv.GetQuery, kv.Get{Key: "secret/key"}, requirement{rules: onKey("read"), insufficient: `key_prefix "secret/k" { policy = "read" } ` + onKey("deny")})
	addQuery(d, kv.ListQuery, kv.List{Prefix: "secret/"}, shown(onKey("read"), `key "secret/" { policy = "write" }`, "secret/key"))
	addQuery(d, kv.KeysQuery, kv.Keys{Prefix: "secret/"}, shown(onKey("read"), `key "secret/" { policy = "write" }`, "secret/key"))
	addQuery(d, kv.DetailsQuery, kv.Keys{Prefix: "secret/"}, shown(onKey("read"), `key "secret/" { policy = "write" }`, "secret/key"))
	addMethod(d, kv.SearchMethod, kv.Search{Prefix: "secret/", Text: "key", Limit: 9}, shown(onKey("read"), `key "secret/" { policy = "write" }`, "secret/key"))
	addMethod(d, session.CreateMethod, session.Create{Session: session.Session{Node: "secret-node"}}, requirement{rules: onSession("write"), insufficient: onSession("read")})
	addMethod(d, session.DestroyMethod, session.Destroy{IDs: []string{destroyedSession}}, requirement{rules: onSession("write"), insufficient: onSession("read")})
	addMethod(d, session.RenewMethod, session.Renew{ID: liveSession}, requirement{rules: onSession("write"), insufficient: onSession("read")})
	addMethod(d, session.LockMethod, session.Lock{Key: "secret/key", Session: liveSession}, requirement{rules: onKey("write"), insufficient: onKey("read")})
	addQuery(d, session.InfoQuery, session.Info{ID: liveSession}, shown(onSession("read"), onNode("write"), liveSession))
	addQuery(d, session.ListQuery, session.List{}, shown(onSession("read"), onNode("write"), liveSession))
	addQuery(d, session.NodeQuery, session.OnNode{Node: "secret-node"}, shown(onSession("read"), onNode("write"), liveSession))
	addMethod(d, txn.WriteMethod, txn.Ops{{KV: &txn.KVOp{Verb: "set", Key: "secret/key"}}}, requirement{rules: onKey("write"), insufficient: onKey("read")})
	addMethod(d, txn.ReadMethod, txn.Read{Ops: txn.Ops{{KV: &txn.KVOp{Verb: "get", Key: "secret/key"}}}}, shown(onKey("read"), onService("write"), `"Key":"secret/key"`))

	ofQuery := requirement{rules: onQuery("write"), insufficient: onQuery("read")}
	found := shown(onNode("read")+onService("read"), onService("write")+onQuery("write"), "10.6.6.6")
	target := preparedquery.Service{Service: "secret-service"}
	addMethod(d, preparedquery.CreateMethod, preparedquery.Set{Query: preparedquery.Query{Name: "secret-new", Service: target}}, requirement{rules: `query "secret-new" { policy = "write" }`, insufficient: onQuery("write")})
	addMethod(d, preparedquery.UpdateMethod, preparedquery.Set{Query: preparedquery.Query{ID: query, Name: "secret-query", Service: target}}, ofQuery)
	addMethod(d, preparedquery.DeleteMethod, preparedquery.Delete{ID: deletedQuery}, requirement{rules: `query "secret-gone" { policy = "write" }`, insufficient: onQuery("write")})
	addMethod(d, preparedquery.FailoverMethod, preparedquery.FailoverRequest{Execute: preparedquery.Execute{Name: "secret-query"}}, requirement{open: "the query has no failover, so the result is empty", checked: true})
	addMethod(d, preparedquery.SearchMethod, preparedquery.Search{Service: target}, found)
	addQuery(d, preparedquery.ListQuery, preparedquery.List{}, shown(onQuery("read"), onService("write"), "secret-query"))
	addQuery(d, preparedquery.GetQuery, preparedquery.Get{ID: query}, requirement{rules: onQuery("read"), insufficient: onService("write")})
	addQuery(d, preparedquery.ExplainQuery, preparedquery.Explain{Name: "secret-query"}, requirement{rules: onQuery("read"), insufficient: onService("write")})
	addQuery(d, preparedquery.ExecuteQuery, preparedquery.Execute{Name: "secret-query"}, found)
	addQuery(d, preparedquery.InstancesQuery, preparedquery.Instances{Name: "secret-query", Near: true}, found)
	addQuery(d, preparedquery.OriginQuery, preparedquery.Execute{Name: "secret-query", Near: "secret-node"},
		shown(onNode("read"), onService("write")+onQuery("write"), "secret-node"))
	return d.all
}

// Under default deny, each RPC method and query accepts a token with exactly the required permissions, and none that is missing,
// unknown, insufficient, expired or revoked. A new one needs a row in requirements.
func TestRPCPermissions(t *testing.T) {
	r := newACLAgent(t)
	all := r.requirements(t)
	_, queries := protocol()
	for _, name := range slices.Sorted(slices.Values(slices.Concat(r.server.Registry.Names(), slices.Collect(maps.Keys(queries))))) {
		w, ok := all[name]
		if !ok {
			t.Errorf("%s has no row in this test", name)
			continue
		}
		kind, _ := r.server.Registry.Traits(name)
		peer := rpc.Peer{Server: kind.ServersOnly}
		if kind.ServersOnly {
			if _, err := r.incoming(management, name, &w, rpc.Peer{}); rpc.CodeOf(err) != rpc.PermissionDenied {
				t.Errorf("%s from a client agent: %v", name, err)
			}
		}
		if _, err := r.incoming(management, name, &w, rpc.Peer{Unauthenticated: true}); !kind.Unauthenticated && rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("%s without a certificate: %v", name, err)
		}
		if kind.Signed {
			if _, err := r.incoming(management, name, &w, rpc.Peer{Server: true}); rpc.CodeOf(err) != rpc.PermissionDenied {
				t.Errorf("%s without a signature: %v", name, err)
			}
			continue
		}
		for caller, secret := range r.invalidTokens(w.rules) {
			text, err := r.incoming(secret, name, &w, peer)
			asExpected := rpc.CodeOf(err) == rpc.PermissionDenied && strings.Contains(err.Error(), "ACL not found")
			if kind.Barrier == rpc.Public {
				asExpected = err == nil
			}
			if !asExpected {
				t.Errorf("%s: %s gets %.150s, %v", name, caller, text, err)
			}
		}
		if w.open != "" {
			continue
		}
		insufficient, _ := r.token(w.insufficient, 0)
		for caller, secret := range map[string]string{"no token": "", "an insufficient token": insufficient} {
			text, err := r.incoming(secret, name, &w, peer)
			denied := rpc.CodeOf(err) == rpc.PermissionDenied || strings.Contains(text, "Permission denied")
			switch {
			case err != nil && !denied:
				t.Errorf("%s: %s gets %v", name, caller, err)
			case w.shows == "" && !denied:
				t.Errorf("%s: %s gets %.150s", name, caller, text)
			case w.shows != "" && !denied && strings.Contains(text, w.shows):
				t.Errorf("%s: %s sees %.150s", name, caller, text)
			}
		}
		exact, _ := r.token(w.rules, 0)
		text, err := r.incoming(exact, name, &w, peer)
		switch {
		case rpc.CodeOf(err) == rpc.PermissionDenied || strings.Contains(text, "Permission denied"):
			t.Errorf("%s with the required permissions: %.150s, %v", name, text, err)
		case w.fails == "" && err != nil, w.fails != "" && (err == nil || !strings.Contains(err.Error(), w.fails)):
			t.Errorf("%s with the required permissions: %.150s, %v", name, text, err)
		case !strings.Contains(text, w.shows):
			t.Errorf("%s with the required permissions: incomplete response %.150s", name, text)
		}
	}
}

// Snapshot transfers on the server port need the same permissions as over HTTP.
func TestSnapshotPermissions(t *testing.T) {
	r := newACLAgent(t)
	opts, err := rpc.Append(nil, &state.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	const rules = `acl = "write"`
	var snapshot bytes.Buffer
	attempt := func(token, method string, body io.Reader, reply io.Writer) error {
		return r.server.Handler.Transfer(timeoutCtx(t), &rpc.Request{Header: rpc.Header{Token: token}, Method: method, Args: opts}, body, reply)
	}
	exact, _ := r.token(rules, 0)
	if err := attempt(exact, router.SaveMethod, nil, &snapshot); err != nil || snapshot.Len() < 1000 {
		t.Fatalf("%d bytes, %v", snapshot.Len(), err)
	}
	insufficient, _ := r.token(`acl = "read" operator = "write" keyring = "write"`, 0)
	others := r.invalidTokens(rules)
	others["no token"], others["an insufficient token"] = "", insufficient
	before := r.server.Raft.Stats()["last_log_index"]
	for caller, secret := range others {
		var reply bytes.Buffer
		if err := attempt(secret, router.SaveMethod, nil, &reply); rpc.CodeOf(err) != rpc.PermissionDenied || reply.Len() > 0 {
			t.Errorf("save: %s gets %d bytes, %v", caller, reply.Len(), err)
		}
		if err := attempt(secret, router.RestoreMethod, bytes.NewReader(snapshot.Bytes()[router.SnapshotHeaderSize:]), io.Discard); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("restore: %s gets %v", caller, err)
		}
	}
	if after := r.server.Raft.Stats()["last_log_index"]; before != after {
		t.Errorf("denied restores caused writes: last log index went from %s to %s", before, after)
	}
	if err := attempt(exact, router.RestoreMethod, bytes.NewReader(snapshot.Bytes()[router.SnapshotHeaderSize:]), io.Discard); err != nil {
		t.Errorf("restore with the required permissions: %v", err)
	}
}
