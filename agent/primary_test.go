package agent

import (
	"strings"
	"testing"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// Who asks a secondary datacenter for something names no other one. An error for want of the primary one says whose it is.
func TestErrorsNameThePrimaryDatacenter(t *testing.T) {
	s := start(t, t.TempDir(), `primary_datacenter = "dc9" acl { enabled = true default_policy = "allow" enable_token_replication = true }`)
	const want = `primary datacenter "dc9": No path to datacenter`
	for name, ask := range map[string][3]string{
		"an entry is written":           {"PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global"}`},
		"an intention is written":       {"PUT", "/v1/connect/intentions/exact?source=a&destination=b", `{"Action": "allow"}`},
		"a read with a token of there":  {"GET", "/v1/catalog/services?token=11111111-1111-4111-8111-111111111111", ""},
		"a write with a token of there": {"PUT", "/v1/kv/a?token=11111111-1111-4111-8111-111111111111", ""},
	} {
		if status, text := s.ask(ask[0], ask[1], ask[2]); status != 500 || text != want {
			t.Errorf("%s: %d %s", name, status, text)
		}
	}
	if status, text := s.ask("GET", "/v1/catalog/services?dc=dc9", ""); status != 500 || text != "No path to datacenter" {
		t.Errorf("a datacenter that is named: %d %s", status, text)
	}
}

// What the primary datacenter owns is not carried out elsewhere, even if it is asked for as servers among themselves ask: the copies
// would differ from then on.
func TestASecondaryCarriesOutNothingThatIsOwned(t *testing.T) {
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
	} {
		body, err := rpc.Append(nil, args)
		if err != nil {
			t.Fatal(err)
		}
		for _, server := range []bool{false, true} {
			r := &rpc.Request{Header: rpc.Header{Direct: true}, Method: method, Args: body, Peer: rpc.Peer{Server: server}}
			if _, err := s.server.Handler.Answer(within(t), r); rpc.CodeOf(err) != rpc.NoDatacenter || !strings.Contains(err.Error(), "dc9") {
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
		if _, err := s.server.Handler.Answer(within(t), r); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("%s of a local token: %v", method, err)
		}
	}
}
