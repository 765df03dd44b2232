package consulrpc

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"lictor/internal/consulwire"
	"lictor/internal/mesh/ca"
)

// An authzRow says which permissions one request needs.
type authzRow struct {
	methods string // separated by spaces
	args    Map
	needs   string // such as "node:read service:read"; each is required
	shows   string // appears only in authorized replies; if empty, other callers must be denied
	fails   string // the error of an authorized caller, if any
}

// authzOpen lists the methods that need no permission, and why.
var authzOpen = map[string]string{
	"ACL.BootstrapTokens":              "works only once",
	"ACL.Login":                        "the auth method verifies the caller",
	"ACL.Logout":                       "deletes only the caller's token",
	"ACL.ReplicationStatus":            "public in Consul",
	"AutoConfig.InitialConfiguration":  "the intro token authorizes it",
	"Catalog.ListDatacenters":          "public in Consul",
	"ConnectCA.Roots":                  "root certificates are public",
	"Coordinate.ListDatacenters":       "public in Consul",
	"FederationState.Apply":            "stores nothing without gateway federation; see TestStoredFederationStates",
	"Internal.ExportedPeeredServices":  "always empty",
	"Internal.ExportedServicesForPeer": "always empty",
	"Internal.PeeredUpstreams":         "always empty",
	"Status.Leader":                    "public in Consul",
	"Status.Peers":                     "public in Consul",
	"Status.Ping":                      "returns nothing",
}

type authzFixture struct {
	*Server
	tokens map[string]string // by permissions
}

func (f *authzFixture) create(method, path, body, field string) string {
	f.t.Helper()
	var made Map
	must(f.t, json.Unmarshal([]byte(f.HTTP(method, "/v1/"+path, body)), &made))
	return made[field].(string)
}

// token returns a token with permissions such as "key:read" on all names.
func (f *authzFixture) token(permissions []string) string {
	name := strings.ReplaceAll(strings.Join(permissions, "_"), ":", "-")
	if f.tokens[name] != "" {
		return f.tokens[name]
	}
	var rules string
	for _, p := range permissions {
		switch resource, level, _ := strings.Cut(p, ":"); resource {
		case "acl", "operator", "keyring", "mesh":
			rules += fmt.Sprintf("%s = %q\n", resource, level)
		case "intention":
			rules += fmt.Sprintf("service_prefix \"\" { policy = \"read\" intentions = %q }\n", level)
		default:
			rules += fmt.Sprintf("%s_prefix \"\" { policy = %q }\n", resource, level)
		}
	}
	f.HTTP("PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	f.tokens[name] = f.create("PUT", "acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), "SecretID")
	return f.tokens[name]
}

// call returns the reply or the error as text.
func (f *authzFixture) call(method string, args Map, token string) (text string, failed bool) {
	request := Map{"Datacenter": "dc1", "Token": token}
	maps.Copy(request, args)
	var body any = request
	if entry, ok := args["Entry"].(Map); ok {
		packed, err := consulwire.Encode(entry["Kind"], request)
		must(f.t, err)
		body = packed
	}
	reply, err := f.Call(method, body)
	if err != nil {
		return err.Error(), true
	}
	return fmt.Sprint(reply), false
}

func (f *authzFixture) check(method string, row authzRow) {
	needs := strings.Fields(row.needs)
	refused := map[string]string{"no token": "", "an unknown token": "99999999-9999-9999-9999-999999999999"}
	for i, p := range needs {
		lower := strings.NewReplacer(":write", ":read", ":read", ":deny").Replace(p)
		refused[lower] = f.token(slices.Replace(slices.Clone(needs), i, i+1, lower))
	}
	for caller, token := range refused {
		text, failed := f.call(method, row.args, token)
		denied := strings.Contains(text, "Permission denied") || strings.Contains(text, "ACL not found")
		if !denied && (failed || row.shows == "" || strings.Contains(text, row.shows)) {
			f.t.Errorf("%s with %s: %.300q", method, caller, text)
		}
	}
	text, failed := f.call(method, row.args, f.token(needs))
	if failed != (row.fails != "") || !strings.Contains(text, row.shows+row.fails) || strings.Contains(text, "Permission denied") {
		f.t.Errorf("%s with the required %s: %.300q", method, row.needs, text)
	}
}

// Each method serves a token with exactly its permissions, and no token that is missing, unknown or one level lower.
func TestAuthorizationOfAllMethods(t *testing.T) {
	tls := newTransportCA(t).serverConfig(false)
	f := &authzFixture{Start(t, ACLs, tls, `auto_encrypt { allow_tls = true } encrypt = "AAAAAAAAAAAAAAAAAAAAAA=="
		consul { coordinate { update_period = "10ms" } }`), map[string]string{}}
	covered := map[string]bool{}
	for _, row := range slices.Concat(f.catalogRows(), f.kvRows(), f.meshRows(), f.aclRows(), f.operatorRows()) {
		for _, method := range strings.Fields(row.methods) {
			covered[method] = true
			f.check(method, row)
		}
	}
	for method := range consulwire.Methods {
		if covered[method] == (authzOpen[method] != "") {
			t.Errorf("%s needs either a row in this test or an entry in authzOpen", method)
		}
	}
}

const authzDiscovery = "node:read service:read"

func (f *authzFixture) catalogRows() []authzRow {
	f.HTTP("PUT", "/v1/catalog/register", `{"Node": "n1", "Address": "10.6.6.6", "Service": {"Service": "billing"},
		"Check": {"Name": "ledger", "ServiceID": "billing", "Status": "passing"}}`)
	coord := Map{"Node": "n1", "Coord": Map{"Vec": make([]float64, 8), "Error": 1.5}}
	Eventually(f.t, "the coordinate is stored", func() bool {
		f.call("Coordinate.Update", coord, ManagementToken)
		return strings.Contains(f.HTTP("GET", "/v1/coordinate/nodes", ""), "n1")
	})
	id := f.create("POST", "query", `{"Name": "q", "Service": {"Service": "billing"}}`, "ID")
	query := Map{"QueryID": id, "QueryIDOrName": "q"}
	names := Map{"Node": "n1", "ServiceName": "billing", "State": "any"}
	return []authzRow{
		{methods: "Catalog.Register Catalog.Deregister", args: Map{"Node": "n2", "Address": "10.0.0.2"}, needs: "node:write"},
		{methods: "Catalog.Register", args: Map{"Node": "n1", "SkipNodeUpdate": true, "Service": Map{"Service": "new"}}, needs: "service:write"},
		{methods: "Catalog.ListNodes Coordinate.ListNodes Coordinate.Node", args: names, needs: "node:read", shows: "n1"},
		{methods: "Catalog.ListServices Catalog.ServiceList", needs: authzDiscovery, shows: "billing"},
		{methods: `Catalog.NodeServiceList Catalog.NodeServices Catalog.ServiceNodes Health.ChecksInState Health.NodeChecks Health.ServiceChecks
			Health.ServiceNodes Internal.NodeDump Internal.NodeInfo`, args: names, needs: authzDiscovery, shows: "billing"},
		{methods: "Internal.ServiceDump", needs: authzDiscovery, shows: "10.6.6.6"},
		{methods: "Internal.ServiceDump", needs: "service:read", shows: "billing"}, // gateway links name no node
		{methods: "Coordinate.Update", args: coord, needs: "node:write"},
		{methods: "PreparedQuery.Get PreparedQuery.List PreparedQuery.Explain", args: query, needs: "query:read", shows: "billing"},
		{methods: "PreparedQuery.Execute", args: query, needs: authzDiscovery, shows: "10.6.6.6"},
		{methods: "PreparedQuery.ExecuteRemote", args: Map{"Query": Map{"Service": Map{"Service": "billing"}}}, needs: authzDiscovery, shows: "10.6.6.6"},
		{methods: "PreparedQuery.Apply", args: Map{"Op": "create", "Query": Map{"Name": "new", "Service": Map{"Service": "a"}}}, needs: "query:write"},
		{methods: "PreparedQuery.Apply", args: Map{"Op": "delete", "Query": Map{"ID": id}}, needs: "query:write"},
	}
}

func (f *authzFixture) kvRows() []authzRow {
	f.HTTP("PUT", "/v1/kv/app/password", "x")
	id := f.create("PUT", "session/create", `{"TTL": "1h"}`, "ID")
	session := Map{"SessionID": id, "Node": "s1"}
	txn := func(verb string) Map {
		return Map{"Ops": []any{Map{"KV": Map{"Verb": verb, "DirEnt": Map{"Key": "app/password"}}}}}
	}
	var rows []authzRow
	for _, op := range []string{"set", "cas", "lock", "unlock", "delete", "delete-cas", "delete-tree"} {
		rows = append(rows, authzRow{methods: "KVS.Apply", args: Map{"Op": op, "DirEnt": Map{"Key": "k", "Session": id}}, needs: "key:write"})
	}
	return append(rows, []authzRow{
		{methods: "KVS.Get KVS.List KVS.ListKeys", args: Map{"Key": "app/password"}, needs: "key:read", shows: "password"},
		{methods: "Txn.Read", args: txn("get"), needs: "key:read", shows: "password"},
		{methods: "Txn.Apply", args: txn("set"), needs: "key:write"},
		{methods: "Session.Get Session.List Session.NodeSessions", args: session, needs: "session:read", shows: id},
		{methods: "Session.Renew", args: session, needs: "session:write"},
		{methods: "Session.Apply", args: Map{"Op": "create", "Session": Map{"Node": "s1"}}, needs: "session:write"},
		{methods: "Session.Apply", args: Map{"Op": "destroy", "Session": Map{"ID": id}}, needs: "session:write"},
	}...)
}

func (f *authzFixture) meshRows() []authzRow {
	for _, service := range []string{
		`"Service": "proxy", "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "billing"}`,
		`"Service": "out", "Kind": "terminating-gateway"`, `"Service": "border", "Kind": "mesh-gateway"`,
	} {
		f.HTTP("PUT", "/v1/catalog/register", `{"Node": "n1", "Address": "10.6.6.6", "Service": {"Port": 1, `+service+`}}`)
	}
	f.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "billing"}`)
	f.HTTP("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "bank", "Destination": {"Addresses": ["bank.example"], "Port": 443}}`)
	f.HTTP("PUT", "/v1/config", `{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "billing"}]}`)
	f.HTTP("POST", "/v1/connect/intentions", `{"SourceName": "shop", "DestinationName": "bank", "Action": "allow"}`)
	id := f.create("POST", "connect/intentions", `{"SourceName": "shop", "DestinationName": "billing", "Action": "allow"}`, "ID")
	Eventually(f.t, "the CA is initialized", func() bool {
		_, body := f.TryHTTP("", "GET", "/v1/connect/ca/roots", "")
		return strings.Contains(body, "BEGIN CERTIFICATE")
	})
	domain := f.create("GET", "connect/ca/roots", "", "TrustDomain")
	serviceCSR, _, err := ca.NewLeafRequest("spiffe://" + domain + "/ns/default/dc/dc1/svc/billing")
	must(f.t, err)
	agentCSR, _, err := ca.NewRequest(ca.PlaceholderDomain, "dc1", "n1", nil, nil)
	must(f.t, err)
	match := func(name string) Map {
		return Map{"Match": Map{"Type": "destination", "Entries": []any{Map{"Name": name, "Namespace": "default"}}}}
	}
	billing := Map{"Kind": "service-defaults", "Name": "billing", "ServiceName": "billing"}
	pair := Map{"SourceName": "a", "DestinationName": "b", "Action": "allow", "SourceType": "consul"}
	return []authzRow{
		{methods: "ConfigEntry.Get ConfigEntry.ResolveServiceConfig DiscoveryChain.Get Internal.ServiceTopology", args: billing, needs: "service:read"},
		{methods: "Catalog.VirtualIPForService", args: billing, needs: "service:read", shows: "240.0.0."},
		{methods: "Internal.AssignManualServiceVIPs", args: Map{"Service": "billing"}, needs: "service:write"},
		{methods: "ConfigEntry.List", args: billing, needs: "service:read", shows: "billing"},
		{methods: "ConfigEntry.ListAll", needs: "intention:read", shows: "bank"},
		{methods: "ConfigEntry.Apply ConfigEntry.Delete", args: Map{"Entry": Map{"Kind": "service-defaults", "Name": "new"}}, needs: "service:write"},
		{methods: "Catalog.GatewayServices Internal.GatewayServiceDump", args: Map{"ServiceName": "out"}, needs: "service:read"},
		{methods: "Internal.GatewayServiceDump", args: Map{"ServiceName": "out"}, needs: authzDiscovery, shows: "10.6.6.6"},
		{methods: "Internal.ServiceGateways", args: Map{"ServiceName": "billing", "ServiceKind": "terminating-gateway"}, needs: authzDiscovery, shows: "10.6.6.6"},
		{methods: "Intention.Get Intention.List", args: Map{"IntentionID": id}, needs: "intention:read", shows: "shop"},
		{methods: "Intention.Match", args: match("billing"), needs: "intention:read", shows: "shop"},
		{methods: "Internal.GatewayIntentions", args: match("out"), needs: "intention:read", shows: "shop"},
		{methods: "Intention.Check", args: Map{"Check": pair}, needs: "service:read"},
		{methods: "Intention.Apply", args: Map{"Op": "create", "Intention": pair}, needs: "intention:write"},
		{methods: "Internal.IntentionUpstreams", args: Map{"ServiceName": "shop"}, needs: authzDiscovery, shows: "billing"},
		{methods: "Internal.IntentionUpstreamsDestination", args: Map{"ServiceName": "shop"}, needs: "service:read", shows: "bank"},
		{methods: "FederationState.ListMeshGateways", needs: authzDiscovery, shows: "border"},
		{methods: "ConnectCA.Sign", args: Map{"CSR": serviceCSR}, needs: "service:write"},
		{methods: "ConnectCA.SignIntermediate", args: Map{"CSR": "none"}, needs: "operator:write", fails: "CSR"},
		{methods: "ConnectCA.Sign AutoEncrypt.Sign", args: Map{"CSR": agentCSR}, needs: "node:write"},
	}
}

func (f *authzFixture) aclRows() []authzRow {
	method := Map{"Name": "aws", "Type": "aws-iam", "Config": Map{"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:role/web"}}}
	f.MustCall("ACL.AuthMethodSet", Map{"Token": ManagementToken, "AuthMethod": method})
	ids := Map{
		"AuthMethodName": "aws", "TokenIDType": "accessor", "IncludeGlobal": true, "IncludeLocal": true,
		"PolicyID":      f.create("PUT", "acl/policy", `{"Name": "p"}`, "ID"),
		"RoleID":        f.create("PUT", "acl/role", `{"Name": "r"}`, "ID"),
		"TokenID":       f.create("PUT", "acl/token", `{}`, "AccessorID"),
		"BindingRuleID": f.create("PUT", "acl/binding-rule", `{"AuthMethod": "aws", "BindType": "service", "BindName": "a"}`, "ID"),
	}
	management := f.create("GET", "acl/token/self", "", "AccessorID")
	// Resolving needs no permission: only a token that links a policy or role gets it.
	policy := f.create("PUT", "acl/policy", `{"Name": "linked"}`, "ID")
	role := f.create("PUT", "acl/role", `{"Name": "linked", "Policies": [{"Name": "linked"}]}`, "ID")
	f.tokens["link-read"] = f.create("PUT", "acl/token", `{"Roles": [{"Name": "linked"}]}`, "SecretID")
	f.tokens["link-deny"] = f.token([]string{"key:write"})
	return []authzRow{
		{methods: "ACL.PolicyResolve ACL.RoleResolve", args: Map{"PolicyIDs": []string{policy}, "RoleIDs": []string{role}}, needs: "link:read", shows: "linked"},
		{methods: `ACL.AuthMethodList ACL.AuthMethodRead ACL.BindingRuleList ACL.BindingRuleRead ACL.PolicyList ACL.PolicyRead
			ACL.RoleList ACL.RoleRead ACL.TokenList ACL.TokenRead`, args: ids, needs: "acl:read"},
		{methods: "ACL.PolicyBatchRead ACL.TokenBatchRead", args: Map{"PolicyIDs": []string{policy}}, needs: "acl:read"},
		{methods: "ACL.TokenList", args: ids, needs: "acl:write", shows: ManagementToken},
		{methods: "ACL.TokenBatchRead", args: Map{"AccessorIDs": []string{management}}, needs: "acl:write", shows: ManagementToken},
		{methods: "ACL.TokenRead", args: Map{"TokenID": management, "TokenIDType": "accessor"}, needs: "acl:write", shows: ManagementToken},
		{methods: "ACL.AuthMethodSet", args: Map{"AuthMethod": method}, needs: "acl:write"},
		{methods: "ACL.BindingRuleSet", args: Map{"BindingRule": Map{"AuthMethod": "aws", "BindType": "service", "BindName": "b"}}, needs: "acl:write"},
		{methods: "ACL.PolicySet ACL.RoleSet ACL.TokenSet", args: Map{"Policy": Map{"Name": "new"}, "Role": Map{"Name": "new"}, "Create": true}, needs: "acl:write"},
		{methods: "ACL.TokenClone", args: Map{"ACLToken": Map{"AccessorID": ids["TokenID"]}}, needs: "acl:write"},
		{methods: "ACL.BindingRuleDelete ACL.AuthMethodDelete ACL.PolicyDelete ACL.RoleDelete ACL.TokenDelete", args: ids, needs: "acl:write"},
	}
}

func (f *authzFixture) operatorRows() []authzRow {
	event, err := consulwire.Encode(Map{"ID": ManagementToken, "n": "deploy", "v": 1})
	must(f.t, err)
	current := func(method string) Map { return Map{"Config": f.MustCall(method, Map{"Token": ManagementToken})} }
	return []authzRow{
		{methods: `Operator.AutopilotGetConfiguration Operator.AutopilotState Operator.RaftGetConfiguration Operator.ServerHealth Operator.Usage
			Internal.CatalogOverview FederationState.Get FederationState.List`, needs: "operator:read"},
		{methods: "Operator.AutopilotSetConfiguration", args: current("Operator.AutopilotGetConfiguration"), needs: "operator:write"},
		{methods: "ConnectCA.ConfigurationGet ConnectCA.ConfigurationSet", args: current("ConnectCA.ConfigurationGet"), needs: "operator:write"},
		{methods: "Operator.RaftRemovePeerByAddress", args: Map{"Address": "127.0.0.1:1"}, needs: "operator:write", fails: "was not found"},
		{methods: "Operator.RaftRemovePeerByID", args: Map{"ID": "none"}, needs: "operator:write", fails: "was not found"},
		{methods: "Internal.KeyringOperation", args: Map{"Operation": "list"}, needs: "keyring:read"},
		{methods: "Internal.KeyringOperation", args: Map{"Operation": "use", "Key": "AAAAAAAAAAAAAAAAAAAAAA=="}, needs: "keyring:write"},
		{methods: "Internal.EventFire", args: Map{"Name": "deploy", "Payload": event}, needs: "event:write"},
	}
}
