package consulexport

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot"
)

func archiveFor(t *testing.T, target Target, archive []byte) ([]byte, map[string]int) {
	t.Helper()
	e := must(target.Convert(bytes.NewReader(archive), t.TempDir()))
	defer e.Close()
	var out bytes.Buffer
	return must(&out, e.WriteArchive(&out)).Bytes(), e.Omitted
}

func exportFor(t *testing.T, version string, lictor []byte) ([]byte, map[string]int) {
	t.Helper()
	archive, omitted := archiveFor(t, Target{Version: must(ParseVersion(version))}, archiveOf(lictor))
	return stateIn(archive), omitted
}

// rowsFor exports rows that the target lacks in part.
func rowsFor(t *testing.T, version string, rows ...tableRow) map[string][]any {
	t.Helper()
	consul, omitted := exportFor(t, version, stateOf(rows...))
	if len(omitted) == 0 {
		t.Errorf("%s: nothing is reported", version)
	}
	return rowsOf(consul)
}

func entryRow(kind, name, text string) tableRow {
	return tableRow{"config-entries", &configentry.Entry{Kind: kind, Name: name, Text: text}}
}

// column joins the named fields of each row.
func column(rows any, names ...string) string {
	var values []string
	list, _ := rows.([]any)
	for _, row := range list {
		for _, name := range names {
			values = append(values, fmt.Sprint(row.(fields)[name]))
		}
	}
	return strings.Join(values, " ")
}

func TestEveryTargetGetsOnlyItsKinds(t *testing.T) {
	lictor := importState(stateIn(must(os.ReadFile(recordings[1]))))
	for minor := 7; minor <= 21; minor++ {
		version := fmt.Sprint("1.", minor)
		consul, omitted := exportFor(t, version, lictor)
		for kind := range rowsOf(consul) {
			if !must(ParseVersion(version)).HasKind(kind) || (minor < 9 && kind == "SystemMetadata") || (minor < 11 && strings.HasSuffix(kind, "VirtualIP")) {
				t.Errorf("%s gets %s", version, kind)
			}
		}
		if minor == 21 && len(omitted) > 0 {
			t.Errorf("1.21 loses its own data: %v", omitted)
		}
		importState(consul) // for the next cutover
	}
}

func TestOldTargetFindsItsCAKey(t *testing.T) {
	recorded := stateIn(must(os.ReadFile("testdata/consul-1.7-secondary.snap")))
	exported, _ := exportFor(t, "1.7.3", importState(recorded))
	got, want := column(rowsOf(exported)["ConnectCAProviderState"], "ID"), column(rowsOf(recorded)["ConnectCAProviderState"], "ID")
	if !slices.Contains(strings.Fields(got), want) {
		t.Errorf("IDs %s lack %s", got, want)
	}
}

func TestOnlyATargetExtendsTheMetadata(t *testing.T) {
	content := stateOf()
	saved := Meta{Meta: snapshot.Meta{Size: int64(len(content))}, Configuration: RaftConfiguration{[]RaftServer{{ID: "a", Address: "127.0.0.1:8300"}}}}
	var lictor bytes.Buffer
	must(0, snapshot.Write(&lictor, saved, saved.Size, bytes.NewReader(content)))
	old := Target{must(ParseVersion("1.16.4")), "dc2"}
	for target, want := range map[Target]Meta{{Datacenter: "dc2"}: {}, old: {Configuration: saved.Configuration, ConsulVersion: "1.16.4", Datacenter: "dc2"}} {
		archive, _ := archiveFor(t, target, lictor.Bytes())
		var got Meta
		want.Meta = must(snapshot.ReadExtended(bytes.NewReader(archive), &got, func(io.Reader) error { return nil }))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if _, err := old.Convert(bytes.NewReader(archive), t.TempDir()); err == nil {
			t.Error("a Consul snapshot passed as an export for a target")
		}
	}
}

func TestUnenforceableIntentionsDeny(t *testing.T) {
	const jwt = `"JWT":{"Providers":[{"Name":"idp"}]}`
	l7 := entryRow("service-intentions", "db", `{"Sources":[{"Name":"peer","Peer":"p","Action":"allow"},
		{"Name":"path","Permissions":[{"Action":"allow","HTTP":{"PathExact":"/"}}]},
		{"Name":"jwt","Permissions":[{"Action":"allow",`+jwt+`}]},
		{"Name":"case","Permissions":[{"Action":"deny","HTTP":{"Header":[{"Name":"h","Exact":"x","IgnoreCase":true}]}}]},
		{"Name":"*","Action":"allow"}]}`)
	guarded := entryRow("service-intentions", "db", `{`+jwt+`,"Sources":[{"Name":"web","Action":"allow"}]}`)
	provider := entryRow("jwt-provider", "idp", `{"JSONWebKeySet":{"Remote":{"JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"/ca"}}}}}}`)
	for _, tc := range []struct {
		version, want string
		rows          []tableRow
	}{
		{"1.16.4", "peer allow path <nil> jwt <nil> case deny * allow", []tableRow{l7, provider}},
		{"1.12", "path <nil> jwt deny case deny * allow", []tableRow{l7}},
		{"1.15", "web deny * deny", []tableRow{guarded}},
		{"1.16.0", "web deny * deny", []tableRow{guarded, provider}},
		{"1.14", "* deny", []tableRow{entryRow("service-defaults", "db", `{"EnvoyExtensions":[{"Name":"builtin/ext-authz"}]}`)}},
	} {
		if got := column(rowsFor(t, tc.version, tc.rows...)["service-intentions"][0].(fields)["Sources"], "Name", "Action"); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.version, got, tc.want)
		}
	}
	if got := column(rowsFor(t, "1.7", l7)["Intention"], "SourceName", "Action", "Precedence"); got != "path deny 9 jwt deny 9 case deny 9 * allow 8" {
		t.Errorf("legacy intentions: %s", got)
	}
}

func TestGatewaysDoNotLoseTheirProtection(t *testing.T) {
	rows := rowsFor(t, "1.16.4", entryRow("file-system-certificate", "site", `{}`),
		entryRow("api-gateway", "a", `{"Listeners":[{"Name":"plain"},{"Name":"tls","TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"site"}]}}]}`),
		entryRow("api-gateway", "b", `{"Listeners":[{"Name":"plain"}]}`),
		entryRow("http-route", "r", `{"Parents":[{"Name":"b"}],"Rules":[{"Filters":{"JWT":{"Providers":[{"Name":"idp"}]}}}]}`))
	if got := column(rows["api-gateway"], "Name", "Listeners"); got != "a [map[Name:plain]]" || len(rows["http-route"])+len(rows["file-system-certificate"]) > 0 {
		t.Errorf("exported %v", rows)
	}
	if got := rowsFor(t, "1.10", entryRow("ingress-gateway", "in", `{"Listeners":[{"Port":443,"TLS":{"Enabled":true}}]}`))["ingress-gateway"]; got != nil {
		t.Errorf("exported without TLS: %v", got)
	}
}

func TestTemplatedPoliciesKeepTheirRules(t *testing.T) {
	grants := aclstore.Grants{TemplatedPolicies: []aclstore.TemplatedPolicy{{TemplateName: "builtin/dns", Datacenters: []string{"dc2"}},
		{TemplateName: serviceTemplate, TemplateVariables: &aclstore.TemplateVariables{Name: "web"}}}}
	token := tableRow{"acl-tokens", &aclstore.Token{Grants: grants}}
	rows := rowsFor(t, "1.16.4", token, tableRow{"acl-roles", &aclstore.Role{Grants: grants}})
	if got := column(rows["ACLPolicy"], "Rules", "Datacenters"); got != aclstore.FindTemplate("builtin/dns", "").Template+" [dc2]" {
		t.Errorf("policies: %s", got)
	}
	id := column(rows["ACLPolicy"], "ID")
	for _, kind := range []string{"ACLToken", "ACLRole"} {
		row := rows[kind][0].(fields)
		if column(row["Policies"], "ID") != id || column(row["ServiceIdentities"], "ServiceName") != "web" || row["TemplatedPolicies"] != nil {
			t.Errorf("%s: %v", kind, row)
		}
	}
	rows = rowsFor(t, "1.16.4", token, tableRow{"acl-policies", &aclstore.Policy{ID: id, Rules: `acl = "write"`}})
	if column(rows["ACLToken"][0].(fields)["Policies"], "ID") == id {
		t.Error("the token links to the edited policy of an earlier export")
	}
}

func TestMeshRuleStillRestricts(t *testing.T) {
	for mesh, denied := range map[string]bool{"deny": true, "read": true, "write": false} {
		rows := rowsFor(t, "1.7",
			tableRow{"acl-policies", &aclstore.Policy{ID: "o", Rules: `operator = "write"`}},
			tableRow{"acl-policies", &aclstore.Policy{ID: "m", Rules: fmt.Sprintf("operator = \"read\"\nmesh = %q", mesh)}},
			tableRow{"acl-roles", &aclstore.Role{ID: "r", Grants: aclstore.Grants{Policies: []aclstore.Link{{ID: "o"}}}}},
			tableRow{"acl-tokens", &aclstore.Token{Grants: aclstore.Grants{Policies: []aclstore.Link{{ID: "m"}}, Roles: []aclstore.Link{{ID: "r"}}}}})
		if got := column(rows["ACLToken"], "Policies"); strings.Contains(got, "exported-mesh-rule") != denied {
			t.Errorf("mesh = %s: %s", mesh, got)
		}
	}
}

func TestLoginIsDeniedUnlessAllItsLimitsApply(t *testing.T) {
	rule := func(method, bindType, name string) tableRow {
		vars := &aclstore.TemplateVariables{Name: "web"}
		return tableRow{"acl-binding-rules", &aclstore.BindingRule{AuthMethod: method, BindType: bindType, BindName: name, BindVars: vars}}
	}
	rows := []tableRow{
		{"acl-auth-methods", &aclstore.AuthMethod{Name: "ttl", Type: "kubernetes", MaxTokenTTL: time.Hour}}, rule("ttl", "role", "r"),
		{"acl-auth-methods", &aclstore.AuthMethod{Name: "jwt", Type: "jwt"}}, rule("jwt", "role", "r"),
		rule("mixed", "role", "admin"), rule("Mixed", "policy", "deny-secrets"), rule("template", "templated-policy", serviceTemplate),
	}
	for version, want := range map[string]string{"1.16": "ttl role r jwt role r template service web", "1.7": "template service web"} {
		if got := column(rowsFor(t, version, rows...)["ACLBindingRule"], "AuthMethod", "BindType", "BindName"); got != want {
			t.Errorf("%s: %s, want %s", version, got, want)
		}
	}
}

func TestInvalidPoliciesKeepTheirStrictReading(t *testing.T) {
	for rules, want := range map[string]string{
		`operator = "read" operator = "write"`:                                       `operator = "read"`,
		`key_prefix "a\"b" { policy = "deny" policy = "write" }`:                     `key_prefix "a\"b" { policy = "deny" }`,
		`service "web" { policy = "read" policy = "write" }`:                         `service "web" { policy = "read" }`,
		`service "web" { policy = "read" intentions = "deny" intentions = "write" }`: `service "web" { policy = "read" intentions = "deny" }`,

		"# old\racl = \"deny\"":         `acl = "deny"`,
		`key "/a/" { policy = "deny" }`: "key \"/a/\" { policy = \"deny\" }\nkey_prefix \"a/\" { policy = \"deny\" }",
	} {
		rows := rowsFor(t, "1.16.4", tableRow{"acl-policies", &aclstore.Policy{Rules: rules}})
		if got := strings.TrimSpace(column(rows["ACLPolicy"], "Rules")); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	broken := archiveOf(stateOf(tableRow{"acl-policies", &aclstore.Policy{Name: "broken", Rules: `key "a" { policy = "deny`}}))
	_, err := Target{Version: must(ParseVersion("1.16.4"))}.Convert(bytes.NewReader(broken), t.TempDir())
	if err == nil || !strings.Contains(err.Error(), `"broken"`) {
		t.Errorf("a policy that denies all access: got %v", err)
	}
}

func TestExportWithoutAVersionKeepsWidenedDenies(t *testing.T) {
	const widened, plain = `key "a/*" { policy = "deny" }`, `key "a" { policy = "deny" } # a comment`
	for rules, want := range map[string]string{widened: widened + "\n" + `key_prefix "a/" { policy = "deny" }` + "\n", plain: plain} {
		archive, _ := archiveFor(t, Target{}, archiveOf(stateOf(tableRow{"acl-policies", &aclstore.Policy{Rules: rules}})))
		if got := column(rowsOf(stateIn(archive))["ACLPolicy"], "Rules"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIntentionsThatNeedNormalizationDeny(t *testing.T) {
	intentions := entryRow("service-intentions", "db", `{"Sources":[
		{"Name":"path","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/public"}}]},
		{"Name":"header","Permissions":[{"Action":"deny","HTTP":{"Header":[{"Name":"x-admin","Present":true}]}}]},
		{"Name":"any path","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/"}}]},
		{"Name":"method","Permissions":[{"Action":"allow","HTTP":{"Methods":["GET"]}}]}]}`)
	for _, tc := range []struct{ version, settings, denied string }{
		{"1.16.4", `"MergeSlashes":true`, "path"},
		{"1.9", `"PathWithEscapedSlashesAction":"REJECT_REQUEST"`, "path"},
		{"1.20.0", `"HeadersWithUnderscoresAction":"DROP_HEADER"`, "header"},
		{"1.20.1", `"MergeSlashes":true,"HeadersWithUnderscoresAction":"DROP_HEADER"`, ""},
		{"1.16.4", `"InsecureDisablePathNormalization":true,"PathWithEscapedSlashesAction":"KEEP_UNCHANGED","HeadersWithUnderscoresAction":"ALLOW"`, ""},
		{"1.16.4", ``, ""},
	} {
		mesh := entryRow("mesh", "mesh", `{"HTTP":{"Incoming":{"RequestNormalization":{`+tc.settings+`}}}}`)
		consul, omitted := exportFor(t, tc.version, stateOf(intentions, mesh))
		if strings.Contains(fmt.Sprint(omitted), "rely on RequestNormalization") != (tc.denied != "") {
			t.Errorf("%s with {%s}: the report is %v", tc.version, tc.settings, omitted)
		}
		sources := rowsOf(consul)["service-intentions"][0].(fields)["Sources"].([]any)
		denied := slices.DeleteFunc(sources, func(s any) bool { return s.(fields)["Action"] != "deny" })
		if got := column(denied, "Name"); got != tc.denied {
			t.Errorf("%s with {%s}: denied %q, want %q", tc.version, tc.settings, got, tc.denied)
		}
	}
}

func TestFieldsAfterConsul121NeedTheirTarget(t *testing.T) {
	lictor := stateOf(tableRow{"nodes", &catalog.Node{Node: "n"}},
		tableRow{"services", &catalog.Instance{Node: "n", ID: "web", Port: 80, Ports: []catalog.NamedPort{{Name: "http", Port: 80, Default: true}}}},
		entryRow("service-defaults", "web", `{"MaxRequestHeadersKB": 96}`),
		entryRow("api-gateway", "edge", `{"Listeners": [{"Name": "l", "MaxRequestHeadersKB": 96}]}`))
	for version, want := range map[string]struct {
		ports                 string
		headerLimits, omitted int
	}{
		"":       {"80 <nil>", 0, 3},
		"1.21.4": {"80 <nil>", 0, 3},
		"1.22":   {"<nil> [map[Default:true Name:http Port:80]]", 0, 2},
		"2.1.1":  {"<nil> [map[Default:true Name:http Port:80]]", 2, 0},
	} {
		archive, omitted := archiveFor(t, Target{Version: consulversion.Of(version)}, archiveOf(lictor))
		consul := stateIn(archive)
		ports := column([]any{rowsOf(consul)["Register"][1].(fields)["Service"]}, "Port", "Ports")
		if limits := bytes.Count(consul, []byte("MaxRequestHeadersKB")); ports != want.ports || limits != want.headerLimits || len(omitted) != want.omitted {
			t.Errorf("%q: got the ports %s and %d header limits, and omitted %v", version, ports, limits, omitted)
		}
	}
}
