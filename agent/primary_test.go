package agent

import (
	"strings"
	"testing"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// A request to a secondary datacenter does not name the primary, so an error that the primary is unreachable must.
func TestErrorsNameThePrimaryDatacenter(t *testing.T) {
	s := start(t, t.TempDir(), `primary_datacenter = "dc9" acl { enabled = true default_policy = "allow" enable_token_replication = true }`)
	const want = `primary datacenter "dc9": No path to datacenter`
	for name, req := range map[string][3]string{
		"config entry write":        {"PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global"}`},
		"intention write":           {"PUT", "/v1/connect/intentions/exact?source=a&destination=b", `{"Action": "allow"}`},
		"read with a global token":  {"GET", "/v1/catalog/services?token=11111111-1111-4111-8111-111111111111", ""},
		"write with a global token": {"PUT", "/v1/kv/a?token=11111111-1111-4111-8111-111111111111", ""},
	} {
		if status, text := s.call(req[0], req[1], req[2]); status != 500 || text != want {
			t.Errorf("%s: %d %s", name, status, text)
		}
	}
	if status, text := s.call("GET", "/v1/catalog/services?dc=dc9", ""); status != 500 || text != "No path to datacenter" {
		t.Errorf("explicit datacenter: %d %s", status, text)
	}
}

// A secondary datacenter does not execute writes that belong to the primary, even if marked Direct, because its replicas would
// diverge.
func TestSecondaryRejectsDirectPrimaryWrites(t *testing.T) {
	s := start(t, t.TempDir(), `primary_datacenter = "dc9" acl { enabled = true default_policy = "allow" enable_token_replication = true }`)
	const id = "11111111-1111-4111-8111-111111111111"
	for method, args := range map[string]any{
		aclstore.SetPolicyMethod.Name:          &aclstore.PolicyChange{Policy: aclstore.Policy{Name: "mine"}},
		aclstore.DeletePolicyMethod.Name:       &aclstore.ByID{ID: id},
		aclstore.SetRoleMethod.Name:            &aclstore.RoleChange{Role: aclstore.Role{Name: "mine"}},
		aclstore.DeleteRoleMethod.Name:         &aclstore.ByID{ID: id},
		aclstore.SetTokenMethod.Name:           &aclstore.TokenChange{Create: true},
		aclstore.CloneTokenMethod.Name:         &aclstore.Clone{AccessorID: aclstore.AnonymousID},
		aclstore.DeleteTokenMethod.Name:        &aclstore.ByID{ID: aclstore.AnonymousID},
		configentry.PutMethod.Name:             &configentry.Put{},
		configentry.DeleteMethod.Name:          &configentry.Delete{Kind: "proxy-defaults", Name: "global"},
		configentry.ChangeIntentionMethod.Name: &configentry.ChangeIntention{},
		configentry.CreateIntentionMethod.Name: &configentry.ChangeIntention{},
	} {
		body, err := rpc.Append(nil, args)
		if err != nil {
			t.Fatal(err)
		}
		for _, server := range []bool{false, true} {
			r := &rpc.Request{Header: rpc.Header{Direct: true}, Method: method, Args: body, Peer: rpc.Peer{Server: server}}
			if _, err := s.server.Handler.Call(timeoutCtx(t), r); rpc.CodeOf(err) != rpc.NoDatacenter || !strings.Contains(err.Error(), "dc9") {
				t.Errorf("%s, from a server %t: %v", method, server, err)
			}
		}
	}
	for method, args := range map[string]any{aclstore.SetTokenMethod.Name: &aclstore.TokenChange{Create: true, Token: aclstore.Token{Local: true}}, aclstore.DeleteTokenMethod.Name: &aclstore.ByID{ID: id}} {
		body, err := rpc.Append(nil, args)
		if err != nil {
			t.Fatal(err)
		}
		r := &rpc.Request{Header: rpc.Header{Direct: true}, Method: method, Args: body, Peer: rpc.Peer{Server: true}}
		if _, err := s.server.Handler.Call(timeoutCtx(t), r); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("%s of a local token: %v", method, err)
		}
	}
}
