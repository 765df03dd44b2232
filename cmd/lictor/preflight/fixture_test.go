package preflight

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/agent/config"
	"lictor/internal/apiclient"
)

// A fixture is the server s1 with ACLs that deny by default, and the client agent c1, in a datacenter that uses no feature.
// It maps paths to other responses. These keys are special:
type fixture map[string]string

const (
	debugConfig = "DebugConfig" // fields that replace those of the agent's settings
	version     = "Version"
	node        = "Node"
	configFile  = "agent.hcl" // without it, no files are given
	storedCheck = "checks/a"
)

func (f fixture) with(others ...fixture) fixture {
	merged := maps.Clone(f)
	for _, other := range others {
		maps.Copy(merged, other)
	}
	return merged
}

func (f fixture) body(path string) string {
	self := fmt.Sprintf(`{"Config":{"Datacenter":"dc1","NodeName":%q,"Version":%q},"Stats":{"build":{"lictor":"0.13.0"}},
		"DebugConfig":{"ServerMode":true,"ACLsEnabled":true,"ACLDefaultPolicy":"deny",%s}}`,
		cmp.Or(f[node], "s1"), cmp.Or(f[version], "1.21.4"), cmp.Or(f[debugConfig], `"GRPCPort":-1`))
	empty := fixture{
		"/v1/agent/self": self, "/v1/agent/members": members("1"), "/v1/catalog/services": `{}`, "/v1/connect/ca/roots": `{}`,
		"/v1/connect/intentions/check": `{"Allowed":false}`, "/v1/agent/services": `{}`,
	}
	return cmp.Or(f[path], empty[path], `[]`)
}

// members lists c1, and servers with these values of the tag "acls".
func members(acls ...string) string {
	list := `[{"Name":"c1","Status":1,"Tags":{"role":"node"}}`
	for i, tag := range acls {
		list += fmt.Sprintf(`,{"Name":"s%d","Status":1,"Tags":{"role":"consul","acls":%q}}`, i+1, tag)
	}
	return list + "]"
}

// open connects to the fixture. Reads of the denied path fail.
func (f fixture) open(t *testing.T, denied string) *Cluster {
	t.Helper()
	k, err := open(func(path string, _ url.Values) ([]byte, error) {
		if path == denied {
			return nil, &apiclient.Status{Code: http.StatusForbidden, Text: "Permission denied"}
		}
		return []byte(f.body(path)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if text, given := f[configFile]; given {
		k.Files = f.load(t, text)
	}
	return k
}

func (f fixture) load(t *testing.T, text string) *config.Loaded {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "checks", "state"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"0.hcl": `bind_addr = "127.0.0.1"`, configFile: text, storedCheck: f[storedCheck]} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	loaded, err := config.Load(config.Options{DataDir: dir, Paths: []string{dir}})
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

func files(hcl string) fixture { return fixture{configFile: hcl} }

// withoutACLs is a datacenter without ACLs, whose server has more settings.
func withoutACLs(fields ...string) fixture {
	settings := append([]string{`"ACLsEnabled":false,"ACLDefaultPolicy":"allow"`}, fields...)
	return fixture{debugConfig: strings.Join(settings, ","), "/v1/agent/members": members("0")}
}

// onClient sends the command to c1, which has no ACL settings but these.
func onClient(fields ...string) fixture {
	settings := append([]string{`"ServerMode":false,"ACLsEnabled":false,"ACLDefaultPolicy":"allow"`}, fields...)
	return fixture{node: "c1", debugConfig: strings.Join(settings, ",")}
}

// policies stores the policies p0, p1 and so on.
func policies(rules ...string) fixture {
	f, list := fixture{}, []string{}
	for i, text := range rules {
		quoted, _ := json.Marshal(text)
		list = append(list, fmt.Sprintf(`{"ID":"%d"}`, i))
		f[fmt.Sprint("/v1/acl/policy/", i)] = fmt.Sprintf(`{"ID":"%d","Name":"p%d","Rules":%s}`, i, i, quoted)
	}
	f["/v1/acl/policies"] = "[" + strings.Join(list, ",") + "]"
	return f
}

// sidecars registers those of web on s1 and of api on c1. The one of web has more fields.
func sidecars(web string) fixture {
	const sidecar = `[{"Node":%q,"ServiceKind":"connect-proxy","ServiceName":"%s-sidecar-proxy","ServiceProxy":{"DestinationServiceName":%[2]q,%s}}]`
	return fixture{
		"/v1/catalog/services":                  `{"web-sidecar-proxy":[],"api-sidecar-proxy":[]}`,
		"/v1/catalog/service/web-sidecar-proxy": fmt.Sprintf(sidecar, "s1", "web", cmp.Or(web, `"Mode":""`)),
		"/v1/catalog/service/api-sidecar-proxy": fmt.Sprintf(sidecar, "c1", "api", `"Mode":""`),
	}
}

// gateway registers the gateway gw on c1, beside the sidecars of a fixture.
func gateway(kind string) fixture {
	return fixture{
		"/v1/catalog/services":   `{"web-sidecar-proxy":[],"api-sidecar-proxy":[],"gw":[]}`,
		"/v1/catalog/service/gw": `[{"Node":"c1","ServiceName":"gw","ServiceKind":"` + kind + `"}]`,
	}
}

// intentions takes intentions of the form "SOURCE DESTINATION FIELDS".
func intentions(all ...string) fixture {
	var list []string
	for _, text := range all {
		words := strings.SplitN(text, " ", 3)
		list = append(list, fmt.Sprintf(`{"SourceName":%q,"DestinationName":%q,%s}`, words[0], words[1], words[2]))
	}
	return fixture{"/v1/connect/intentions": "[" + strings.Join(list, ",") + "]"}
}

func entry(kind, fields string) fixture {
	return fixture{"/v1/config/" + kind: `[{"Kind":"` + kind + `",` + fields + `}]`}
}
