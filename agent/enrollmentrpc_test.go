package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/enrollment"
	"lictor/internal/rpc"
	"lictor/internal/schema"
	"lictor/internal/test/kit/tier"
)

// storeAgentCA turns on the servers' side of enrollment.
func (s *testAgent) storeAgentCA(hosts ...enrollment.Host) *enrollment.Authority {
	a, err := enrollment.NewAuthority(enrollment.Settings{Datacenter: "dc1", Domain: "consul"})
	if err == nil {
		_, err = s.server.Raft.Apply(s.t.Context(), &enrollment.Change{Cluster: &enrollment.Cluster{Authority: *a}, Hosts: hosts})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return a
}

func (r *aclAgent) addEnrollmentRequirements(d *callTable) {
	r.storeAgentCA(enrollment.Host{Node: "secret-node", Role: enrollment.RoleServer, Address: "127.0.0.1", HTTPSPort: 8501})
	const acls, operator, reader = `acl = "write" `, `operator = "write" `, `operator = "read" `
	admin := func(insufficient, fails string) requirement {
		return requirement{rules: acls + operator, insufficient: insufficient, fails: fails}
	}
	addMethod(d, enrollment.EnrollMethod, enrollment.Request{}, requirement{open: "authorized by the request's credentials"})
	addQuery(d, enrollment.RootsQuery, struct{}{}, requirement{open: "root certificates are public"})
	addMethod(d, enrollment.StatusMethod, struct{}{},
		requirement{rules: reader + `node "secret-node" { policy = "read" }`, insufficient: reader, shows: "secret-node"})
	addMethod(d, enrollment.TargetsMethod, struct{}{}, requirement{rules: `agent "secret-node" { policy = "read" }`, insufficient: operator})
	addMethod(d, enrollment.ListTokensMethod, struct{}{}, requirement{rules: reader, insufficient: acls})
	addMethod(d, enrollment.CreateTokenMethod, enrollment.TokenRequest{Role: enrollment.RoleClient}, admin(operator, ""))
	addMethod(d, enrollment.RevokeTokenMethod, "none", admin(acls, "no join token"))
	addMethod(d, enrollment.RemoveMethod, enrollment.RemoveRequest{Node: "none"}, admin(operator, "no host"))
	addMethod(d, enrollment.RotateCAMethod, enrollment.RotateRequest{Step: enrollment.StepTrust}, admin(acls, ""))
	addMethod(d, enrollment.AdoptMethod, enrollment.AdoptRequest{}, admin(operator, "CACert"))
	addMethod(d, enrollment.SyncMethod, enrollment.SyncRequest{}, requirement{open: "authorized by the request's credentials"})
	addMethod(d, enrollment.RetireMethod, enrollment.RetireRequest{}, admin(operator, "not federated"))
	addMethod(d, enrollment.PromoteMethod, enrollment.PromoteRequest{}, admin(acls, "not federated"))
	addMethod(d, enrollment.RejoinMethod, enrollment.RejoinRequest{}, admin(operator, "addresses"))
	addMethod(d, enrollment.RotateWANMethod, false, requirement{rules: `keyring = "write"`, insufficient: `keyring = "read"`, fails: "not federated"})
	addMethod(d, enrollment.RotateGossipMethod, struct{}{}, requirement{rules: `keyring = "write"`, insufficient: `keyring = "read"`, fails: "install step"})
}

// Security rules 3 and 4 decide by the source address, so a caller must not be able to choose it.
func TestOnlyServersReportTheSourceOfAnEnrollment(t *testing.T) {
	r := newACLAgent(t)
	r.storeAgentCA()
	token, err := enrollment.ParseJoinToken(r.fields(r.must("PUT", "/v1/operator/cluster/token", `{"Role": "client"}`))["Token"].(string))
	if err != nil {
		t.Fatal(err)
	}
	_, csr, err := enrollment.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	for node, peer := range map[string]rpc.Peer{"new": {Unauthenticated: true}, "client": {}, "forwarded": {Server: true}} {
		peer.Address = "192.0.2.1"
		args := enrollment.Request{Node: node, Datacenter: "dc1", Role: enrollment.RoleClient, CSR: csr, JoinSecret: token.Secret}
		request := &rpc.Request{Header: rpc.Header{Source: "192.0.2.2"}, Method: enrollment.EnrollMethod.Name, Peer: peer,
			Args: encodeCall[enrollment.Request, bool](t, args, requirement{}).args}
		if _, err := r.server.Handler.Call(timeoutCtx(t), request); err != nil {
			t.Fatal(err)
		}
		if got := enrollment.FindHost(r.server.Raft.DB().Read(), node).Address; (got == peer.Address) == peer.Server {
			t.Errorf("%s has the address %s", node, got)
		}
	}
}

func TestRestoreKeepsTheAgentCA(t *testing.T) {
	r := newACLAgent(t)
	before := r.must("GET", "/v1/snapshot", "")
	if _, err := schema.ReadCluster(strings.NewReader(before)); err == nil {
		t.Error("a snapshot without enrollment has a CA")
	}
	want := r.storeAgentCA()
	r.must("PUT", "/v1/snapshot", before)
	r.must("PUT", "/v1/operator/cluster/token", `{"Role": "client"}`)
	if got, err := schema.ReadCluster(strings.NewReader(r.must("GET", "/v1/snapshot", ""))); err != nil || got.Authority.Active != want.Active {
		t.Errorf("the CA was lost: %v", err)
	}
}

func TestChangeOfTheAgentCATriggersABackup(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	s := start(t, t.TempDir(), strings.Replace(backups(dir, ""), "1s", "1h", 1))
	s.eventually("the first backup is saved", func() bool { return strings.Contains(s.get("/v1/health/state/passing"), "The last good snapshot") })
	s.storeAgentCA()
	s.eventually("a second backup is saved", func() bool {
		found, _ := filepath.Glob(filepath.Join(dir, "*.snap"))
		return len(found) == 2
	})
}
