package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
)

func richConsulSnapshot(version string) string {
	return "../../internal/test/integration/testcluster/testdata/consul-" + version + "-rich.snap"
}

// fakeConsulAPI serves a snapshot file and fixed responses, and returns its URL. An int is an error status.
func fakeConsulAPI(t *testing.T, snapshot string, responses map[string]any) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch response := responses[strings.TrimPrefix(r.URL.Path, "/v1/")].(type) {
		case string:
			io.WriteString(w, response)
		case int:
			w.WriteHeader(response)
		default:
			switch {
			case r.URL.Path == "/v1/snapshot":
				http.ServeFile(w, r, snapshot)
			case r.URL.Path == "/v1/catalog/services":
				io.WriteString(w, "{}")
			case r.URL.Path == "/v1/acl/policies", strings.HasPrefix(r.URL.Path, "/v1/config/"):
				io.WriteString(w, "[]")
			default:
				http.NotFound(w, r)
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// consulConfigFile writes a valid configuration with more settings, and returns its path.
func consulConfigFile(t *testing.T, settings string) string {
	file := filepath.Join(t.TempDir(), "consul.hcl")
	if err := os.WriteFile(file, []byte(`data_dir = "data" bind_addr = "127.0.0.1" `+settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// snapshotOfVaultLogin returns a Consul snapshot whose CA logs in to Vault with an auth method of this type.
func snapshotOfVaultLogin(t *testing.T, kind string) string {
	type fields = map[string]any
	config := fields{"Address": "https://vault.test", "IntermediatePKIPath": "dc1", "AuthMethod": fields{"Type": kind, "Params": fields{"key": "s3cret"}}}
	content := []byte("\x81\xa9LastIndex\x01")
	for kind, row := range map[consulsnap.Kind]fields{
		consulsnap.ConnectCA: {"ID": "aa", "RootCert": "not parsed", "Active": true},
		consulsnap.CAConfig:  {"ClusterID": "f4181031-006b-ef0f-3fc9-75a3a8f0abb2", "Provider": "vault", "Config": config},
	} {
		var err error
		if content, err = msgp.AppendIntf(append(content, byte(kind)), row); err != nil {
			t.Fatal(err)
		}
	}
	var archive strings.Builder
	meta := snapshot.Meta{Version: 1, Index: 1, Size: int64(len(content))}
	if err := snapshot.Write(&archive, meta, meta.Size, strings.NewReader(string(content))); err != nil {
		t.Fatal(err)
	}
	return archive.String()
}

func TestMigrateCheckFindings(t *testing.T) {
	const vaultWithFile = `{"Provider":"vault","Config":{"AuthMethod":{"Type":"jwt","Params":{"path":"/run/vault/jwt"}}}}`
	for _, tc := range []struct {
		path            string
		response        any
		config, blocker string
	}{
		{},
		{path: "namespaces", response: `[{"Name":"default"}]`, config: `ports { grpc = 8502 }`},
		{path: "namespaces", response: `[{"Name":"default"},{"Name":"team"}]`, blocker: `namespaces: ["team"]`},
		{path: "operator/segment", response: `["","dmz"]`, blocker: `segments: ["dmz"]`},
		{path: "peerings", response: `[{"Name":"east"}]`, blocker: `peerings: ["east"]`},
		{path: "connect/ca/configuration", response: `{"Provider":"vault","Config":{"Token":"s3cret"}}`},
		{path: "connect/ca/configuration", response: `{"Provider":"aws-pca"}`, blocker: `provider "aws-pca"`},
		{path: "connect/ca/configuration", response: vaultWithFile, config: `server = true`, blocker: `these files: ["/run/vault/jwt"]`},
		{path: "connect/ca/configuration", response: vaultWithFile, config: `server = true token_dirs = "/run/vault"`},
		{path: "snapshot", response: snapshotOfVaultLogin(t, "aws"), blocker: `"aws" is not supported`},
		{path: "operator/autopilot/health", response: 429, blocker: "unhealthy"},
		{path: "agent/members", response: `[{"Name":"a","Status":1,"Tags":{"build":"1.6.2:"}}]`, blocker: "before 1.7"},
		{path: "snapshot", response: 403, blocker: "Failed to check the snapshot"},
		{config: `no_such_key = "s3cret"`, blocker: "no_such_key"},
	} {
		address := fakeConsulAPI(t, "../../raftstore/testdata/consul-1.21.snap", map[string]any{
			"agent/self": `{}`, "agent/members": `[]`, "operator/autopilot/health": `{"Healthy":true}`,
			"catalog/datacenters": `["dc1"]`, "connect/ca/configuration": `{"Provider":"consul"}`, tc.path: tc.response,
		})
		file := consulConfigFile(t, tc.config)
		code, out, stderr := invoke("migrate", "check", "-http-addr="+address, "-config-file="+file)
		found := regexp.MustCompile("BLOCKER .*" + regexp.QuoteMeta(tc.blocker)).MatchString(out)
		if tc.blocker == "" && code != 0 || tc.blocker != "" && (code != 2 || !found) || strings.Contains(out, "s3cret") {
			t.Errorf("%+v: exit code %d\n%s%s", tc, code, out, stderr)
		}
	}
}

func TestMigrateCheckCountsWhatItCouldNotCheck(t *testing.T) {
	address := fakeConsulAPI(t, "../../raftstore/testdata/consul-1.21.snap", map[string]any{
		"agent/self": `{}`, "agent/members": `[]`, "operator/autopilot/health": `{"Healthy":true}`,
		"catalog/datacenters": `["dc1"]`, "connect/ca/configuration": `{"Provider":"consul"}`,
	})
	code, out, stderr := invoke("migrate", "check", "-http-addr="+address)
	if code != 3 || !strings.Contains(out, `NOT CHECKED The check "dropped-checks"`) || !strings.Contains(out, "Not checked: 2.") {
		t.Errorf("without files: exit code %d\n%s%s", code, out, stderr)
	}
	if strings.Contains(out, "`kv export`") || strings.Contains(out, "Envoy") {
		t.Errorf("a datacenter without keys and proxies got notes about them:\n%s", out)
	}
}

func TestMigrateCheckOfGatewayFederation(t *testing.T) {
	// No gossip tag of Consul 1.16.4 shows the feature.
	const members = `[{"Name":"s1","Status":1,"Tags":{"acls":"0","build":"1.16.4:","dc":"dc1","expect":"3","ft_fs":"1","ft_si":"1",
		"grpc_port":"8502","grpc_tls_port":"8503","id":"f4181031-006b-ef0f-3fc9-75a3a8f0abb2","port":"8300","raft_vsn":"3","role":"consul",
		"segment":"","use_tls":"1","vsn":"2","vsn_max":"3","vsn_min":"2","wan_join_port":"8302"}}]`
	const key = `"DebugConfig":{"ConnectMeshGatewayWANFederationEnabled":true}`
	const server, lictor = `"Config":{"Server":true}`, `"Stats":{"build":{"lictor":"0.10.0"}}`
	const one, two = `["dc1"]`, `["dc1","dc2"]`
	for name, tc := range map[string]struct {
		self, datacenters, finding string
		code                       int
	}{
		"server":                   {server + "," + key, two, "BLOCKER This server would not federate", 2},
		"server, one datacenter":   {server + "," + key, one, "WARNING This server would not federate", 0},
		"direct federation":        {server, two, "", 0},
		"Lictor with leftover key": {server + "," + key + "," + lictor, two, "", 0},
		"client":                   {"", two, "WARNING The checks for federation through mesh gateways did not run", 0},
		"Lictor client with key":   {key + "," + lictor, two, "WARNING The checks for federation through mesh gateways did not run", 0},
		"client, one datacenter":   {"", one, "", 0},
	} {
		address := fakeConsulAPI(t, "../../raftstore/testdata/consul-1.21.snap", map[string]any{
			"agent/self": "{" + tc.self + "}", "agent/members": members, "operator/autopilot/health": `{"Healthy":true}`,
			"catalog/datacenters": tc.datacenters, "catalog/nodes": `[]`, "connect/ca/configuration": `{"Provider":"consul"}`,
		})
		file := consulConfigFile(t, "server = true")
		code, out, stderr := invoke("migrate", "check", "-http-addr="+address, "-config-file="+file)
		if code != tc.code || !strings.Contains(out, tc.finding) || strings.Contains(out, "mesh gateways") != (tc.finding != "") {
			t.Errorf("%s: exit code %d\n%s%s", name, code, out, stderr)
		}
	}
}

func TestMigrateCheckTrialImport(t *testing.T) {
	address := fakeConsulAPI(t, richConsulSnapshot("1.21"), map[string]any{"agent/self": `{}`, "agent/members": `[]`})
	_, out, _ := invoke("migrate", "check", "-http-addr="+address)
	const finding = ` .*consul-dataplane.*\n.*gRPC port and certificate`
	if !regexp.MustCompile("WARNING"+finding).MatchString(out) || strings.Contains(out, "FederationState") {
		t.Error(out)
	}

	const peering = "\x81\xa9LastIndex\x01\x23\x81\xa4Name\xa4east"
	var archive strings.Builder
	meta := snapshot.Meta{Version: 1, Index: 1, Size: int64(len(peering))}
	if err := snapshot.Write(&archive, meta, meta.Size, strings.NewReader(peering)); err != nil {
		t.Fatal(err)
	}
	address = fakeConsulAPI(t, "", map[string]any{"agent/self": `{}`, "snapshot": archive.String()})
	if _, out, _ := invoke("migrate", "check", "-http-addr="+address); !strings.Contains(out, `BLOCKER The import would drop PeeringWrite "east"`) ||
		!strings.Contains(out, "all connected peers must move together") {
		t.Error(out)
	}
}

func TestMigrateVerifyRichSnapshots(t *testing.T) {
	for _, version := range []string{"1.7", "1.21"} {
		a, file := newRealAgent(t, `server = true bootstrap = true`), richConsulSnapshot(version)
		code, out, _ := a.lictor("migrate", "verify", "-format=json", "-snapshot="+file)
		_, decoded, _ := invoke("snapshot", "decode", file)
		secrets := regexp.MustCompile(`"SecretID":"([0-9a-f-]{36})"`).FindAllStringSubmatch(decoded, -1)
		if code != 2 || len(secrets) == 0 || !strings.Contains(out, "ACL token") {
			t.Fatalf("%s before the restore: exit code %d, %d secrets\n%s", version, code, len(secrets), out)
		}
		for _, secret := range secrets {
			if strings.Contains(out, secret[1]) {
				t.Errorf("%s: printed the secret %s", version, secret[1])
			}
		}
		for _, args := range [][]string{{"snapshot", "restore", file}, {"kv", "delete", "-recurse", ""}, {"kv", "put", "new", "1"}} {
			if code, _, stderr := a.lictor(args...); code != 0 {
				t.Fatalf("%v: %s", args, stderr)
			}
			_, out, stderr := a.lictor("migrate", "verify", "-format=json", "-consul-addr="+fakeConsulAPI(t, file, nil))
			var report struct{ Counts map[string]map[string]int }
			if err := json.Unmarshal([]byte(out), &report); err != nil || report.Counts["ACL token"]["same"] == 0 {
				t.Fatalf("%s after %v: %v\n%s%s", version, args, err, out, stderr)
			}
			for kind, counts := range report.Counts {
				if counts["lost"] > 0 && kind != "unsupported record" {
					t.Errorf("%s after %v: lost %s\n%s", version, args, kind, out)
				}
			}
		}
	}
}
