package consulrpc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/gossip"
	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/testport"
)

// testdata/federation.jsonl.gz has the RPCs between the servers of three datacenters.
func TestAllFederationMethodsExist(t *testing.T) {
	for _, r := range Load(t, "federation") {
		if _, ok := consulwire.Methods[r.Method]; !ok {
			t.Errorf("%s is missing", r.Method)
		}
	}
}

func asSecondary(extra Map) Map {
	args := Map{"Token": ManagementToken, "AllowStale": true}
	for name, value := range extra {
		args[name] = value
	}
	return args
}

// listedEntries returns "kind/name" and the ModifyIndex of each entry in a reply of ConfigEntry.ListAll.
func listedEntries(reply any) (names []string, indexes []string) {
	values := Unpack(reply.(string))
	for i := 1; i+1 < len(values); i += 2 {
		entry := values[i+1].(Map)
		names, indexes = append(names, fmt.Sprint(values[i], "/", entry["Name"])), append(indexes, fmt.Sprint(entry["ModifyIndex"]))
	}
	return names, indexes
}

func TestEmptyPrimaryRefusesReplication(t *testing.T) {
	t.Parallel()
	s := Start(t, ACLs)
	errs := make(chan error)
	for method, args := range map[string]Map{"ConfigEntry.ListAll": nil, "ACL.TokenList": {"IncludeGlobal": true}} {
		go func() { _, err := s.Call(method, asSecondary(args)); errs <- err }()
	}
	for range 2 {
		if err := <-errs; !strings.Contains(fmt.Sprint(err), "primary datacenter is empty") {
			t.Errorf("got %v", err)
		}
	}
	s.HTTP("PUT", "/v1/kv/k", "v")
	if names, _ := listedEntries(s.MustCall("ConfigEntry.ListAll", asSecondary(nil))); len(names) != 0 {
		t.Errorf("got %v", names)
	}
}

func TestSecondaryGetsOnlyWhatItCanStore(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "api", "Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/"}}]}]}`)
	for want, kinds := range map[string][]string{"[service-defaults/web]": nil, "[service-intentions/web]": {"service-intentions"}} {
		if names, _ := listedEntries(s.MustCall("ConfigEntry.ListAll", asSecondary(Map{"Kinds": kinds}))); fmt.Sprint(names) != want {
			t.Errorf("kinds %v: got %v", kinds, names)
		}
	}
	older := s.MustCall("Intention.List", Map{"Token": ManagementToken}).(Map)["Intentions"].([]any)[0].(Map)
	if older["Action"] != "deny" || older["ID"] == "" || older["Hash"] == nil {
		t.Errorf("an L7 intention for Consul 1.7: %v", older)
	}
	if legacy := s.MustCall("Intention.List", Map{"Token": ManagementToken, "Legacy": true}).(Map); legacy["Intentions"] != nil || legacy["DataOrigin"] != "legacy" {
		t.Errorf("legacy intentions: %v", legacy)
	}

	const accessor, secret = "aaaaaaaa-0000-0000-0000-000000000001", "aaaaaaaa-0000-0000-0000-000000000002"
	s.HTTP("PUT", "/v1/acl/policy", `{"Name": "read", "Rules": "acl = \"read\""}`)
	grants := `"Policies": [{"Name": "read"}], "TemplatedPolicies": [{"TemplateName": "builtin/dns"}]`
	s.HTTP("PUT", "/v1/acl/role", `{"Name": "dns", `+grants+`}`)
	s.HTTP("PUT", "/v1/acl/token", fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q, %s}`, accessor, secret, grants))
	for method, field := range map[string]string{"ACL.RoleList": "Roles", "ACL.TokenBatchRead": "Tokens"} {
		row := s.MustCall(method, asSecondary(Map{"AccessorIDs": []string{accessor}})).(Map)[field].([]any)[0].(Map)
		if row["TemplatedPolicies"].([]any)[0].(Map)["TemplateVariables"] == nil {
			t.Errorf("%s has nil template variables, which crash a secondary", method)
		}
	}
	if reply := s.MustCall("ACL.TokenBatchRead", Map{"Token": secret, "AccessorIDs": []string{accessor}}).(Map); reply["Redacted"] != true {
		t.Errorf("hidden secrets are not marked: %v", reply)
	}
	s.HTTP("PUT", "/v1/acl/token/"+accessor, `{"Policies": [{"Name": "read"}]}`)
	if _, err := s.Call("ConfigEntry.ListAll", Map{"Token": secret}); !strings.Contains(fmt.Sprint(err), "Permission denied") {
		t.Errorf("a filtered list: %v", err)
	}
}

func TestSecondaryNoticesRestore(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/acl/policy", `{"Name": "p"}`)
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
	snapshot := s.HTTP("GET", "/v1/snapshot", "")
	s.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`)
	var before, policies struct {
		Index    uint64
		Policies []struct {
			Name        string
			ModifyIndex uint64
		}
	}
	must(t, s.CallInto("ACL.PolicyList", asSecondary(nil), &before))
	_, changed := listedEntries(s.MustCall("ConfigEntry.ListAll", asSecondary(nil)))
	s.HTTP("PUT", "/v1/snapshot", snapshot)
	must(t, s.CallInto("ACL.PolicyList", asSecondary(nil), &policies))
	for _, p := range policies.Policies {
		if updates := p.ModifyIndex > before.Index; updates != (p.Name == "p") { // a secondary refuses changes to built-in policies
			t.Errorf("policy %s has index %d after a list at %d", p.Name, p.ModifyIndex, before.Index)
		}
	}
	_, restored := listedEntries(s.MustCall("ConfigEntry.ListAll", asSecondary(nil)))
	if fmt.Sprintf("%20s", restored[0]) <= fmt.Sprintf("%20s", changed[0]) {
		t.Errorf("the restored entry has index %s, after %s", restored[0], changed[0])
	}
}

// The requests whose replies do not depend on earlier state.
func TestRecordedSecondaryRequests(t *testing.T) {
	s := Start(t, `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="`)
	s.HTTP("PUT", "/v1/catalog/register", `{"Node": "e7", "Address": "127.0.9.9", "Service": {"Service": "far"}}`)
	Eventually(t, "the CA is initialized", func() bool { return strings.Contains(s.HTTP("GET", "/v1/connect/ca/roots", ""), "CERTIFICATE") })
	want := map[string]string{"ConnectCA.SignIntermediate": "BEGIN CERTIFICATE", "FederationState.Apply": "true", "PreparedQuery.ExecuteRemote": "Service:far", "Internal.KeyringOperation": "NumNodes:1"}
	for _, r := range Load(t, "federation") {
		text, pending := want[r.Method]
		if args, _ := r.Args().(Map); !pending || args["Datacenter"] != "dc1" && args["Datacenter"] != "" {
			continue
		}
		delete(want, r.Method)
		if reply, err := s.CallRaw(r.RequestRaw); err != nil || !strings.Contains(fmt.Sprint(reply), text) {
			t.Errorf("%s: %v, %v", r.Method, reply, err)
		}
	}
	if len(want) > 0 {
		t.Errorf("not recorded: %v", want)
	}
}

// recordedPrimary answers each method with a recorded reply. It has no ACLs unless a recording says so.
type recordedPrimary map[string]Recording

func (p recordedPrimary) Call(_ context.Context, method string, _ []byte) ([]byte, error) {
	r, ok := p[method]
	if !ok {
		return nil, consulwire.ServerError("ACL support disabled")
	}
	reply, err := r.Reply()
	if packed, ok := reply.(string); ok {
		return consulwire.Encode(packed)
	} else if err != nil {
		return nil, consulwire.ServerError(err.Error())
	}
	return consulwire.Encode(reply)
}

func callPrimary[A, R any](t *testing.T, p recordedPrimary, m rpc.Method[A, R], args *A) (reply R, err error) {
	body, err := rpc.Append(nil, args)
	must(t, err)
	client := outbound.Client{Conn: p, Server: outbound.Server{Datacenter: "dc1", Version: "1.21.4"}}
	if body, err = client.Call(t.Context(), rpc.Header{}, m.Name, body); err == nil {
		must(t, rpc.Decode(body, &reply))
	}
	return reply, err
}

// A Lictor secondary must read every recorded list, and find the digests of the listed rows in the batches that follow.
func TestReplicationFromRecordedPrimary(t *testing.T) {
	lists := map[string]string{"ACL.PolicyBatchRead": "acl-policies", "ACL.TokenBatchRead": "acl-tokens", "ACL.RoleList": "acl-roles", "ConfigEntry.ListAll": "config-entries"}
	primary, matched, kinds := recordedPrimary{}, map[string]int{}, map[string]bool{}
	for _, r := range Load(t, "federation") {
		if _, err := r.Reply(); err != nil || r.Method == "ACL.TokenRead" {
			continue
		}
		kind, ok := lists[r.Method]
		if primary[r.Method] = r; !ok {
			continue
		}
		listing, err := callPrimary(t, primary, replicator.ListMethod, &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: kind}}})
		if rpc.CodeOf(err) == rpc.PermissionDenied { // the recording of a filtered list
			matched["filtered"]++
			continue
		}
		must(t, err)
		stubs, fetch := listing.Kinds[0].Stubs, &replicator.FetchRequest{Kind: kind}
		for _, stub := range stubs {
			fetch.Keys = append(fetch.Keys, stub.Key)
		}
		rows, err := callPrimary(t, primary, replicator.FetchMethod, fetch)
		must(t, err)
		for _, row := range rows.Rows {
			if slices.ContainsFunc(stubs, func(s replicator.Stub) bool { return s.Key == row.Key && slices.Equal(s.Digest, row.Digest) }) {
				matched[kind]++
			}
			if e := new(configentry.Entry); kind == "config-entries" {
				must(t, rpc.Decode(row.Body, e))
				kinds[e.Kind] = true
			}
		}
	}
	if len(matched) < 4 || len(kinds) < 15 {
		t.Errorf("rows with the listed digest: %v; kinds of entries: %v", matched, kinds)
	}
}

func TestPrimaryLogsWhatASecondaryIgnores(t *testing.T) {
	s := Start(t, ACLs)
	joinAsConsul(t, s, gossip.WAN, gossip.Tags{Server: true, Datacenter: "dc2", Build: "1.16.4:abcdef12", Ports: gossip.Ports{Server: testport.ReserveN(t, 1)[0]}})
	s.HTTP("PUT", "/v1/config", `{"Kind": "mesh", "ValidateClusters": true, "AllowEnablingPermissiveMutualTLS": true}`)
	s.HTTP("PUT", "/v1/acl/role", `{"Name": "r", "TemplatedPolicies": [{"TemplateName": "builtin/nomad-server"}]}`)
	s.HTTP("PUT", "/v1/acl/token", `{"TemplatedPolicies": [{"TemplateName": "builtin/dns"}], "NodeIdentities": [{"NodeName": "n", "Datacenter": "dc2"}]}`)
	replicate := func() (warnings int) {
		for _, method := range []string{"ConfigEntry.ListAll", "ACL.RoleList", "ACL.TokenList"} {
			s.MustCall(method, asSecondary(Map{"IncludeGlobal": true, "Kinds": []string{"mesh"}}))
		}
		return strings.Count(s.Log(), "ignores replicated data")
	}
	for _, feature := range []string{"field mesh.ValidateClusters", "policy builtin/nomad-server", "templated policy builtin/dns"} {
		Eventually(t, "the log names the "+feature, func() bool { return replicate() >= 3 && strings.Contains(s.Log(), feature) })
	}
	if n := replicate(); n != 3 {
		t.Errorf("got %d warnings, want 3:\n%s", n, s.Log())
	}
}
