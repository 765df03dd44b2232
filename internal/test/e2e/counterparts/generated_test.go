//go:build e2e && linux

package counterparts

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/proccluster"
)

const (
	generatedToken    = "6d1f0c52-7a44-4b0e-9c1d-2f6b8e3a5c70"
	generatedAccessor = "0b9e4c1a-52d7-4f38-a6c0-7e1d3b8f2a94"
)

// generatedOutput is what the programs in testdata/generated print before the config entries.
const generatedOutput = `discovered 10.0.0.1 8080
wrote true
read 00ff68656c6c6f
watched ahoy
lock delay 15000000000
acquired true false
held true 3304740253564472344
released true
restored ahoy
service web-1 true
service web-1-proxy true
token deployer
`

func TestGeneratedPythonClient(t *testing.T) {
	if !isolated(t) {
		return
	}
	dir, output := generateClient(t, "openapi-python-client generate")
	if strings.Contains(strings.ToLower(output), "warning") {
		t.Errorf("the generator omitted a part of the API:\n%s", output)
	}
	runGeneratedClient(t, proccluster.Command{Path: "python3-openapi-client", Args: []string{"main.py"}, Dir: dir})
}

func TestGeneratedGoClient(t *testing.T) {
	// With the build cache and the flags of this test, the standard library is not compiled again.
	cache := cmp.Or(os.Getenv("GOCACHE"), strings.TrimSpace(proccluster.Run(t, "go", "env", "GOCACHE")))
	if !isolated(t, "GOCACHE="+cache, "GOFLAGS="+os.Getenv("GOFLAGS"), "GOTOOLCHAIN=local", "GOPROXY=off", "CGO_ENABLED=0") {
		return
	}
	dir, _ := generateClient(t, "-g go ")
	runSlowCommand(t, dir, "go telemetry off && printf 'module example\\ngo 1.23\\n' >go.mod && go build -o client .")
	runGeneratedClient(t, proccluster.Command{Path: filepath.Join(dir, "client"), Dir: dir})
}

func TestGeneratedJavaClient(t *testing.T) {
	if !isolated(t) {
		return
	}
	dir, _ := generateClient(t, "-g java ")
	runSlowCommand(t, dir, "find lictor-java/src/main -name '*.java' >sources && javac-openapi-client @sources")
	runSlowCommand(t, dir, "javac-openapi-client -Xlint:all,-classfile -Werror Main.java")

	// A client that compiles can still send something else than the file's content.
	agent := proccluster.NewDevAgent(t, "")
	agent.Ports["http"] = 8500
	proccluster.Must(t, agent.Start())
	api := proccluster.NewAPI("http://127.0.0.1:8500", nil)
	proccluster.Eventually(t, "the agent accepts writes", func() error { return api.Put("probe", "1") })
	runSlowCommand(t, dir, "java-openapi-client Main")
	var entries []struct {
		Flags uint64
		Value []byte
	}
	proccluster.Must(t, api.Call("GET", "/v1/kv/hello/greeting", nil, &entries))
	if got := entries[0]; string(got.Value) != "ahoy" || got.Flags != 0x2ddccbc058a50c18 {
		t.Errorf("the key has the value %q and the flags %#x", got.Value, got.Flags)
	}
}

// generateClient runs the manual's command that contains a text, in a copy of testdata/generated. It returns that directory and the output.
func generateClient(t *testing.T, text string) (dir, output string) {
	t.Helper()
	dir, docs := t.TempDir(), os.DirFS("../../../../docs")
	proccluster.Must(t, os.CopyFS(dir, os.DirFS("testdata/generated")))
	file, err := fs.ReadFile(docs, "reference/openapi.yaml")
	proccluster.Must(t, err)
	proccluster.Must(t, os.WriteFile(filepath.Join(dir, "openapi.yaml"), file, 0o644))
	page, err := fs.ReadFile(docs, "guides/applications.md")
	proccluster.Must(t, err)
	lines := strings.Split(strings.ReplaceAll(string(page), "\\\n", ""), "\n")
	i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) })
	if i < 0 {
		t.Fatalf("applications.md has no command with %q", text)
	}
	return dir, runSlowCommand(t, dir, lines[i])
}

// runSlowCommand runs a shell command that may need more than proccluster.Timeout on a busy machine, and returns its output.
func runSlowCommand(t *testing.T, dir, text string) string {
	t.Helper()
	out, err := proccluster.Command{Path: "sh", Args: []string{"-c", text}, Dir: dir}.Cmd(t.Context()).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", text, err, out[max(0, len(out)-4000):])
	}
	return string(out)
}

// runGeneratedClient runs a program against a new agent. It checks the output, and that writing the objects back has not changed them.
func runGeneratedClient(t *testing.T, program proccluster.Command) {
	t.Helper()
	agent := proccluster.NewAgent(t, "server", map[string]any{
		"server": true, "bootstrap_expect": 1, "connect": map[string]any{"enabled": true},
		"acl": map[string]any{"enabled": true, "default_policy": "deny", "tokens": map[string]any{"initial_management": generatedToken, "agent": generatedToken}},
	})
	agent.Ports["http"] = 8500 // the server in the OpenAPI file
	proccluster.Must(t, agent.Start())
	api := proccluster.NewAPI("http://127.0.0.1:8500", nil).WithToken(generatedToken)
	proccluster.Eventually(t, "the agent accepts writes", func() error { return api.Put("probe", "1") })
	writeObjects(t, api)
	before := readObjects(t, api)

	want := generatedOutput
	for _, kind := range configentry.Kinds() {
		switch kind {
		case configentry.SamenessGroup: // cannot be written
		case configentry.BoundAPIGateway:
			want += kind + " is read-only\n"
		default:
			want += kind + " true\n"
		}
	}
	program.Env = proccluster.Environ("CONSUL_HTTP_TOKEN="+generatedToken, "ACCESSOR="+generatedAccessor, "KINDS="+strings.Join(configentry.Kinds(), " "))
	got, err := program.Run()
	proccluster.Must(t, err)
	if got != want {
		t.Errorf("the program printed:\n%s\nwant:\n%s", got, want)
	}
	for path, after := range readObjects(t, api) {
		if !reflect.DeepEqual(after, before[path]) {
			t.Errorf("%s changed\nfrom %v\nto   %v", path, before[path], after)
		}
	}
}

// writeObjects creates the services, the token and the config entries that the programs write back.
func writeObjects(t *testing.T, api *proccluster.API) {
	t.Helper()
	put := func(path string, body any) { proccluster.Must(t, api.Call("PUT", path, body, nil)) }
	put("/v1/catalog/register", `{"Node": "external", "Address": "10.0.0.2", "Service": {"ID": "web-1", "Service": "web", "Port": 80, "Tags": ["v1"],
		"Meta": {"team": "shop"}, "Weights": {"Passing": 5, "Warning": 0}, "TaggedAddresses": {"wan": {"Address": "10.1.0.2", "Port": 81}}}}`)
	put("/v1/catalog/register", `{"Node": "external", "Address": "10.0.0.2", "Service": {"ID": "web-1-proxy", "Service": "web-proxy", "Port": 21000,
		"Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "web", "Config": {"local_request_timeout_ms": 5000},
		"Upstreams": [{"DestinationName": "db", "LocalBindPort": 5432}]}}}`)
	put("/v1/acl/policy", `{"Name": "reader", "Rules": "operator = \"read\""}`)
	put("/v1/acl/role", `{"Name": "operators"}`)
	put("/v1/acl/token", `{"AccessorID": "`+generatedAccessor+`", "Description": "deployer", "ExpirationTTL": "1h", "Local": true,
		"Policies": [{"Name": "reader"}], "Roles": [{"Name": "operators"}], "ServiceIdentities": [{"ServiceName": "web", "Datacenters": ["dc1"]}],
		"NodeIdentities": [{"NodeName": "external", "Datacenter": "dc1"}],
		"TemplatedPolicies": [{"TemplateName": "builtin/service", "TemplateVariables": {"Name": "db"}}]}`)

	text, err := os.ReadFile("testdata/generated/entries.json")
	proccluster.Must(t, err)
	var entries []json.RawMessage
	proccluster.Must(t, json.Unmarshal(text, &entries))
	for _, entry := range entries {
		put("/v1/config", entry)
	}
	put("/v1/config", inlineCertificate(t))
	proccluster.Eventually(t, "the API gateway is bound", func() error { return api.Call("GET", "/v1/config/bound-api-gateway/api", nil, nil) })
}

// inlineCertificate returns a config entry with the certificate of package httptest.
func inlineCertificate(t *testing.T) map[string]string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	proccluster.Must(t, err)
	return map[string]string{
		"Kind": configentry.InlineCertificate, "Name": "site",
		"Certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
		"PrivateKey":  string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
	}
}

// readObjects returns the objects of writeObjects by path, with exact numbers, and without the fields that the servers change by themselves.
func readObjects(t *testing.T, api *proccluster.API) map[string]any {
	t.Helper()
	paths := []string{"/v1/catalog/node-services/external", "/v1/acl/token/" + generatedAccessor}
	for _, kind := range slices.DeleteFunc(configentry.Kinds(), func(kind string) bool { return kind == configentry.BoundAPIGateway }) {
		paths = append(paths, "/v1/config/"+kind)
	}
	objects := map[string]any{}
	for _, path := range paths {
		var text string
		proccluster.Must(t, api.Call("GET", path, nil, &text))
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		var object any
		proccluster.Must(t, decoder.Decode(&object))
		deleteFields(object, "ModifyIndex", "Status", "Hash") // the hash covers the status of a gateway or route
		objects[path] = object
	}
	return objects
}

// deleteFields removes fields from decoded JSON, at any depth.
func deleteFields(value any, names ...string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			deleteFields(element, names...)
		}
	case map[string]any:
		for name, field := range value {
			if deleteFields(field, names...); slices.Contains(names, name) {
				delete(value, name)
			}
		}
	}
}
