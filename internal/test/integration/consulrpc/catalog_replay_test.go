package consulrpc

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// catalogReplay replays recorded catalog, health, KV, session, transaction, coordinate and prepared query RPCs in order.
type catalogReplay struct {
	*Server
	// replacements maps recorded strings to this server's, which have the same length.
	replacements map[string]string
}

func startCatalogReplay(t *testing.T, hcl ...string) *catalogReplay {
	// The leader would remove a node that has serfHealth but is not a gossip member.
	p := &catalogReplay{Start(t, hcl...), map[string]string{"serfHealth": "serfStatus"}}
	p.HTTP("PUT", "/v1/catalog/register", `{"Node": "c1", "Address": "127.0.0.1",
		"Check": {"CheckID": "serfStatus", "Name": "Serf Health Status", "Status": "passing", "Output": "Agent alive and reachable"}}`)
	for _, entry := range []string{
		`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "n": 5, "nested": {"a": ["b"]}}, "MeshGateway": {"Mode": "local"}}`,
		`{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`,
		`{"Kind": "service-defaults", "Name": "db", "Protocol": "tcp"}`,
		`{"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 15910, "Protocol": "http", "Services": [{"Name": "web"}]}]}`,
		`{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "db"}]}`,
	} {
		p.HTTP("PUT", "/v1/config", entry)
	}
	return p
}

func (p *catalogReplay) replay(r Recording) {
	for recorded, own := range p.replacements {
		r.RequestRaw = bytes.ReplaceAll(r.RequestRaw, []byte(recorded), []byte(own))
		r.ReplyRaw = bytes.ReplaceAll(r.ReplyRaw, []byte(recorded), []byte(own))
	}
	args := r.Args().(Map)
	got, err := p.CallRaw(r.RequestRaw)
	want, wantErr := r.Reply()
	switch {
	case err != nil || wantErr != nil:
		// Lictor adds the cause to some errors, and omits Consul's words for a failed command.
		wantText := strings.NewReplacer("raft apply failed: ", "", "apply failed: ", "").Replace(fmt.Sprint(wantErr))
		if err == nil || wantErr == nil || !strings.HasPrefix(err.Error(), wantText) {
			p.t.Errorf("%s %v:\ngot error %v, want %v", r.Method, args, err, wantErr)
		}
	case args["Op"] == "create":
		p.replacements[want.(string)] = got.(string)
		if session, _ := args["Session"].(Map); session["Name"] == "external" { // this write was not recorded
			p.HTTP("PUT", "/v1/kv/app/lock2?acquire="+got.(string), "ext")
		}
	default:
		var volatile []string
		switch {
		case args["MergeCentralConfig"] == true: // Consul loses the node's fields in the merge
			rows, _ := got.(Map)["ServiceNodes"].([]any)
			for _, row := range rows {
				for _, field := range []string{"ID", "Address", "Datacenter", "NodeMeta", "TaggedAddresses"} {
					delete(row.(Map), field)
				}
			}
		case r.Method == "Catalog.GatewayServices" && args["ServiceName"] == "in": // Lictor sets it for terminating gateways only
			volatile = []string{"ServiceKind"}
		case r.Method == "Catalog.ServiceNodes" && args["Connect"] == true: // Consul omits the metadata if access is denied
			volatile = []string{"KnownLeader"}
		case strings.Contains(fmt.Sprint(got), "current modify index"):
			volatile = []string{"What"}
		}
		if diff := Diff(normalizeCatalogReply(got), normalizeCatalogReply(want), volatile...); diff != "" {
			p.t.Errorf("%s %v:\n%s", r.Method, args, diff)
		}
	}
}

// normalizeCatalogReply removes the server's own rows and sorts the lists whose order is random. It also makes an empty
// result nil: Consul sends either, and the client shows both as [].
func normalizeCatalogReply(reply any) any {
	fields, _ := reply.(Map)
	for name, field := range fields {
		rows, ok := field.([]any)
		if !ok || name == "Results" {
			continue
		}
		rows = slices.DeleteFunc(rows, func(row any) bool { return strings.Contains(fmt.Sprint(row), " Node:s1 ") })
		if name == "Sessions" || name == "Queries" || name == "Services" {
			slices.SortStableFunc(rows, func(a, b any) int { return strings.Compare(fmt.Sprint(a.(Map)["Name"]), fmt.Sprint(b.(Map)["Name"])) })
		}
		if fields[name] = rows; len(rows) == 0 {
			fields[name] = nil
		}
	}
	dropUnstoredFields(reply)
	return reply
}

// dropUnstoredFields removes the fields that Lictor's catalog does not store.
func dropUnstoredFields(value any) {
	children, _ := value.([]any)
	if fields, ok := value.(Map); ok {
		delete(fields, "OutputMaxSize")
		children = slices.Collect(maps.Values(fields))
	}
	for _, child := range children {
		dropUnstoredFields(child)
	}
}

func TestReplayCatalogAndKV(t *testing.T) {
	t.Parallel()
	p := startCatalogReplay(t)
	for _, r := range Load(t, "catalog-open") {
		if r.Method == "Coordinate.ListNodes" {
			Eventually(t, "the coordinate batch is written", func() bool { return strings.Contains(p.HTTP("GET", "/v1/coordinate/nodes", ""), "ext1") })
		}
		if r.Method == "Txn.Read" { // this write was not recorded
			p.HTTP("PUT", "/v1/kv/app/a", "beta")
		}
		p.replay(r)
		args := r.Args().(Map)
		if check, _ := args["Check"].(Map); check["Type"] == "alias" { // nor was the alias check's recovery
			check["Status"], check["Output"] = "passing", "All checks passing."
			p.MustCall(r.Method, args)
		}
	}
}

func TestReplayCatalogAndKVDenials(t *testing.T) {
	t.Parallel()
	p := startCatalogReplay(t, ACLs)
	rules := `key_prefix "app/" { policy = "write" } service_prefix "web" { policy = "write" } node_prefix "" { policy = "read" }`
	p.HTTP("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": "app", "Rules": %q}`, rules))
	const token = "bbbbbbbb-2222-2222-2222-222222222222"
	p.HTTP("PUT", "/v1/acl/token", `{"AccessorID": "6593e62b-2d12-17f4-7fc4-1c45edcea195", "SecretID": "`+token+`", "Policies": [{"Name": "app"}]}`)
	for _, r := range Load(t, "catalog-acl") {
		p.replay(r)
	}
	p.HTTP("PUT", "/v1/kv/secret", "x")
	for _, method := range []string{"KVS.List", "KVS.ListKeys", "Session.List"} {
		if reply := p.MustCall(method, Map{"Token": token}).(Map); reply["ResultsFilteredByACLs"] != true || strings.Contains(fmt.Sprint(reply), "secret") {
			t.Errorf("%s is not filtered: %v", method, reply)
		}
	}
}
