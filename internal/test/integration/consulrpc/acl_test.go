package consulrpc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/snapshot"
)

// normalizeACLReply sorts lists by ID and removes differences that do not affect a client: empty versus nil service identities,
// and whitespace in rules.
func normalizeACLReply(v any) {
	switch v := v.(type) {
	case Map:
		if list, ok := v["ServiceIdentities"].([]any); ok && len(list) == 0 {
			v["ServiceIdentities"] = nil
		}
		if rules, ok := v["Rules"].(string); ok {
			v["Rules"] = strings.Join(strings.Fields(rules), " ")
		}
		for _, field := range v {
			normalizeACLReply(field)
		}
	case []any:
		key := func(row any) string {
			m, _ := row.(Map)
			return fmt.Sprint(m["ID"], m["AccessorID"])
		}
		slices.SortStableFunc(v, func(a, b any) int { return strings.Compare(key(a), key(b)) })
		for _, row := range v {
			normalizeACLReply(row)
		}
	}
}

// TestACLReplay replays the recordings in order, substituting the IDs that this server generates.
func TestACLReplay(t *testing.T) {
	s := Start(t, ACLs)
	ids := map[string]string{}
	substitute := func(raw []byte) []byte {
		for recorded, actual := range ids {
			raw = bytes.ReplaceAll(raw, []byte(recorded), []byte(actual))
		}
		return raw
	}
	learn := func(got, want any) {
		g, _ := got.(Map)
		w, _ := want.(Map)
		for _, field := range []string{"ID", "AccessorID", "SecretID"} {
			if id, ok := w[field].(string); ok && ids[id] == "" {
				ids[id], _ = g[field].(string)
			}
		}
	}
	for i, r := range Load(t, "acl") {
		const unrecordedRule = "9359bcf0-a7ca-b18b-4280-56357efffe7d" // its creation is missing from the recordings
		if r.Method == "ACL.Login" && ids[unrecordedRule] == "" {
			rule := Map{"AuthMethod": "jwt", "BindType": "role", "BindName": "app-role", "Selector": "value.name==web"}
			learn(s.MustCall("ACL.BindingRuleSet", Map{"Token": ManagementToken, "BindingRule": rule}), Map{"ID": unrecordedRule})
		}
		got, err := s.CallRaw(substitute(r.RequestRaw))
		want, wantErr := r.Reply()
		if err != nil || wantErr != nil {
			if aclErrorText(err) != aclErrorText(wantErr) {
				t.Errorf("%s: got error %v, want %v", r.Method, err, wantErr)
			}
			continue
		}
		if i == 0 { // reads the initial management token
			learn(got.(Map)["Token"], want.(Map)["Token"])
		}
		learn(got, want)
		r.ReplyRaw = substitute(r.ReplyRaw)
		want, _ = r.Reply()
		normalizeACLReply(got)
		normalizeACLReply(want)
		if diff := Diff(got, want, "Hash", "CreateTime", "ExpirationTime"); diff != "" {
			t.Errorf("%d %s:\n%s", i, r.Method, diff)
		}
	}
}

// aclErrorText removes the bootstrap index and the JWT library's wording from an error.
func aclErrorText(err error) string {
	text, _, _ := strings.Cut(fmt.Sprint(err), "(reset index")
	if strings.Contains(text, "must have three parts") || strings.Contains(text, "token is malformed") {
		return "malformed JWT"
	}
	return text
}

func expectRPCError(t *testing.T, s *Server, method string, args any, text string) {
	t.Helper()
	if reply, err := s.Call(method, args); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, %v; want an error with %q", method, reply, err, text)
	}
}

func setACLPolicy(s *Server, policy Map) Map {
	return s.MustCall("ACL.PolicySet", Map{"Token": ManagementToken, "Policy": policy}).(Map)
}

func createACLToken(s *Server, token Map) Map {
	return s.MustCall("ACL.TokenSet", Map{"Token": ManagementToken, "Create": true, "ACLToken": token}).(Map)
}

func aclSecretFor(s *Server, name, rules string) any {
	setACLPolicy(s, Map{"Name": name, "Rules": rules})
	return createACLToken(s, Map{"Policies": []Map{{"Name": name}}})["SecretID"]
}

func TestACLResolveReturnsOnlyLinkedRows(t *testing.T) {
	s := Start(t, ACLs)
	linked := setACLPolicy(s, Map{"Name": "linked", "Rules": `operator = "read"`, "Datacenters": []string{"dc2"}})
	other := setACLPolicy(s, Map{"Name": "other"})
	role := s.MustCall("ACL.RoleSet", Map{"Token": ManagementToken, "Role": Map{"Name": "r", "Policies": []Map{{"Name": "linked"}}}}).(Map)
	token := createACLToken(s, Map{"Roles": []Map{{"Name": "r"}}})
	resolve := Map{"Token": token["SecretID"], "PolicyIDs": []any{linked["ID"]}}
	if diff := Diff(s.MustCall("ACL.PolicyResolve", resolve).(Map)["Policies"], []any{linked}); diff != "" {
		t.Error(diff)
	}
	expectRPCError(t, s, "ACL.PolicyResolve", Map{"Token": token["SecretID"], "PolicyIDs": []any{other["ID"]}}, "Permission denied")
	expectRPCError(t, s, "ACL.RoleResolve", Map{"Token": "anonymous", "RoleIDs": []any{role["ID"]}}, "Permission denied")

	// Clients cache parsed rules by Hash and ModifyIndex, so an update must not keep the values that the caller sent.
	linked["Rules"] = `operator = "deny"`
	setACLPolicy(s, linked)
	updated := s.MustCall("ACL.PolicyResolve", resolve).(Map)["Policies"].([]any)[0].(Map)
	if updated["Hash"] == linked["Hash"] || updated["ModifyIndex"] == linked["ModifyIndex"] {
		t.Errorf("updated policy %v has the cache keys of %v", updated, linked)
	}

	s.MustCall("ACL.PolicyDelete", Map{"Token": ManagementToken, "PolicyID": linked["ID"]})
	if policies := s.MustCall("ACL.PolicyResolve", resolve).(Map)["Policies"]; policies != nil {
		t.Errorf("resolved a deleted policy: %v", policies)
	}
	s.MustCall("ACL.TokenDelete", Map{"Token": ManagementToken, "TokenID": token["AccessorID"]})
	expectRPCError(t, s, "ACL.PolicyResolve", resolve, "ACL not found")
}

func TestACLTokenSecrets(t *testing.T) {
	s := Start(t, ACLs)
	reader, local := aclSecretFor(s, "reader", `acl = "read"`), createACLToken(s, Map{"Local": true})
	reply := s.MustCall("ACL.TokenRead", Map{"Token": reader, "TokenIDType": "accessor", "TokenID": local["AccessorID"]}).(Map)
	if reply["Redacted"] != true || reply["Token"].(Map)["SecretID"] != "<hidden>" {
		t.Errorf("read with acl:read: %v", reply)
	}
	list := s.MustCall("ACL.TokenList", Map{"Token": reader, "IncludeLocal": true}).(Map)["Tokens"]
	if diff := Diff(list, []any{reply["Token"]}); diff != "" {
		t.Error(diff)
	}
	for _, id := range []any{local["AccessorID"], "<hidden>", ""} {
		expectRPCError(t, s, "ACL.TokenRead", Map{"Token": reader, "TokenIDType": "secret", "TokenID": id}, "ACL not found")
	}
	overflow := Map{"ExpirationTime": time.Now().Add(time.Hour).Add(1<<63 - 1).Add(1<<63 - 1)}
	expectRPCError(t, s, "ACL.TokenSet", Map{"Token": ManagementToken, "ACLToken": overflow}, "ExpirationTime cannot be more")
}

func TestACLResolveWhenDisabled(t *testing.T) {
	expectRPCError(t, Start(t), "ACL.TokenRead", Map{"TokenIDType": "secret", "TokenID": "anonymous"}, "ACL support disabled")
}

func TestACLBootstrap(t *testing.T) {
	s := launch(t, `acl { enabled = true default_policy = "deny" }`)
	Eventually(t, "the server leads", func() bool { return s.CallInto("Catalog.ListNodes", Map{}, new(any)) == nil })
	args := Map{"Datacenter": "dc1", "BootstrapSecret": ManagementToken}
	if token := s.MustCall("ACL.BootstrapTokens", args).(Map); token["SecretID"] != ManagementToken {
		t.Errorf("got token %v", token)
	}
	s.HTTP("PUT", "/v1/kv/a", "allowed")
	assertTransportError(t, s.CallInto("ACL.BootstrapTokens", args, new(any)), "ACL bootstrap no longer allowed")
}

func TestACLExpiredToken(t *testing.T) {
	s := Start(t, ACLs)
	expiry := time.Now().Add(time.Hour)
	secret := s.MustCall("ACL.TokenSet", Map{"Token": ManagementToken, "ACLToken": Map{"ExpirationTime": expiry}}).(Map)["SecretID"].(string)
	args := Map{"Token": secret, "TokenID": secret, "TokenIDType": "secret", "AllowStale": true}
	var reply struct {
		Token struct{ ExpirationTime time.Time }
	}
	must(t, s.CallInto("ACL.TokenRead", args, &reply))
	if got := reply.Token.ExpirationTime; !got.Equal(expiry) { // a client needs it to expire its cached copy
		t.Errorf("got expiration time %v, want %v", got, expiry)
	}

	// The shortest TTL is a minute, so backdate the token in a snapshot.
	var saved, archive bytes.Buffer
	meta, err := snapshot.Read(strings.NewReader(s.HTTP("GET", "/v1/snapshot", "")), func(r io.Reader) error {
		_, err := saved.ReadFrom(r)
		return err
	})
	must(t, err)
	encode := func(at time.Time) []byte { return binary.BigEndian.AppendUint64(nil, uint64(acl.TimestampOf(at))) }
	backdated := bytes.ReplaceAll(saved.Bytes(), encode(expiry), encode(expiry.Add(-2*time.Hour)))
	must(t, snapshot.Write(&archive, meta, meta.Size, bytes.NewReader(backdated)))
	s.HTTP("PUT", "/v1/snapshot", archive.String())
	for _, method := range []string{"ACL.TokenRead", "ACL.PolicyResolve", "ACL.RoleResolve", "KVS.List"} {
		assertTransportError(t, s.CallInto(method, args, new(any)), "ACL not found")
	}
}
