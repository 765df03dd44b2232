package main

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/httpapi"
	"lictor/httpapi/spec"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/fakeoidc"
)

const (
	secretManagement = "MARKED-management"
	secretToken      = "5ec2e700-0000-4000-8000-000000000001"
	secretGossipKey  = "MARKED/gossip/key/AAAA=="
)

// secretMarker matches every secret that TestNoReadReturnsASecret sets, and every private key. fakeoidc.ClientSecret starts with s3cret.
var secretMarker = regexp.MustCompile(`MARKED[\w/-]*|PRIVATE KEY|s3cret|` + secretToken)

// secretConfig has a secret of each sort that the agent uses. TestSanitizedShowsOnlyPublicKeys in agent/config covers every key.
// Nothing listens on port 1.
const secretConfig = `
	server = true bootstrap = true node_name = "n1" log_level = "trace" enable_local_script_checks = true
	encrypt = "` + secretGossipKey + `"
	acl { enabled = true default_policy = "deny" tokens {
		initial_management = "` + secretManagement + `" agent = "` + secretManagement + `"
		agent_recovery = "MARKED-recovery" replication = "MARKED-replication" dns = "MARKED-dns" } }
	service { name = "shop" port = 1 token = "` + secretManagement + `"
		checks = [
			{ id = "script" name = "script" interval = "1s" args = ["true", "--password=MARKED-argument"] },
			{ id = "tcp" name = "tcp" interval = "1s" tcp = "postgres://user:MARKED-tcp@127.0.0.1:1" },
			{ id = "http" name = "http" interval = "1s" http = "http://user:MARKED-url@127.0.0.1:1/?token=MARKED-query"
				method = "POST" body = "MARKED-body" header { Authorization = ["MARKED-header"] } },
		] }
	watches = [
		{ type = "nodes" token = "` + secretManagement + `" args = ["false", "MARKED-watch-argument"] },
		{ type = "nodes" token = "` + secretManagement + `" handler_type = "http"
			http_handler_config { path = "http://user:MARKED-watch-url@127.0.0.1:1/" header { Authorization = ["MARKED-watch-header"] } } },
	]
	snapshot_agent { aws_storage { s3_endpoint = "http://127.0.0.1:1" s3_region = "test" s3_bucket = "backups"
		access_key_id = "backups" secret_access_key = "MARKED-s3" } }
	kv_replication { datacenter = "dc2" token = "MARKED-source" write_token = "MARKED-destination" prefix { source = "global/" } }
	ui_config { enabled = true service_metrics = true metrics_proxy { base_url = "http://user:MARKED-metrics@127.0.0.1:1"
		add_headers = [{ name = "Authorization", value = "MARKED-metrics-header" }] } }`

// A secretAgent is an agent that has secrets in its configuration and its state.
type secretAgent struct {
	*realAgent
	ids []string // of the stored objects
}

// No route, log or debug archive shows a secret to a token that may only read.
func TestNoReadReturnsASecret(t *testing.T) {
	dir := t.TempDir()
	a := newSecretAgent(t, dir)
	readOnly := a.newToken(`{"Policies": [{"Name": "builtin/global-read-only"}]}`)
	a.write("PUT /v1/acl/policy", `{"Name": "metrics", "Rules": "agent_prefix \"\" { policy = \"read\" }"}`)
	readers := map[string]string{"builtin/global-read-only": readOnly, "agent:read": a.newToken(`{"Policies": [{"Name": "metrics"}]}`), "no token": ""}

	var capture sync.WaitGroup
	defer capture.Wait()
	capture.Go(func() {
		code, _, out := a.lictor("debug", "-token="+readOnly, "-duration=10s", "-interval=5s", "-archive=false", "-output="+filepath.Join(dir, "debug"))
		if code != 0 {
			t.Errorf("debug: exit %d: %s", code, out)
		}
	})
	for _, target := range a.readTargets() {
		for reader, token := range readers {
			_, body := a.send("GET "+target, "", token)
			if reader == "builtin/global-read-only" && strings.HasPrefix(target, "/v1/operator/keyring") { // it has keyring:read
				body = strings.ReplaceAll(body, secretGossipKey, "")
			}
			if found := secretMarker.FindAllString(body, -1); found != nil {
				t.Errorf("%s shows %q to %s", target, found, reader)
			}
		}
	}
	if _, body := a.send("GET /debug/pprof/cmdline", "", readOnly); body != os.Args[0] {
		t.Errorf("/debug/pprof/cmdline shows more than the program: %q", body)
	}
	a.checkFilters(readOnly)
	a.checkWriterReadsKey()
	capture.Wait()
	checkFilesHaveNoSecret(t, dir)
}

func newSecretAgent(t *testing.T, logDir string) *secretAgent {
	pair, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	hcl := secretConfig + fmt.Sprintf(`
		log_file = %q config_entries { bootstrap = [{ kind = "inline-certificate" name = "bootstrapped" certificate = %q private_key = %q }] }`,
		filepath.Join(logDir, "agent.log"), pair.Cert, pair.Key)
	a := &secretAgent{realAgent: newRealAgent(t, hcl)}
	a.write("PUT /v1/config", fmt.Sprintf(`{"Kind": "inline-certificate", "Name": "shop", "Certificate": %q, "PrivateKey": %q}`, pair.Cert, pair.Key))
	a.write("PUT /v1/acl/auth-method", fmt.Sprintf(`{"Name": "shop", "Type": "kubernetes",
		"Config": {"Host": "https://127.0.0.1:1", "CACert": %q, "ServiceAccountJWT": "e30.e30.MARKED-jwt"}}`, pair.Cert))
	a.write("PUT /v1/acl/auth-method", fmt.Sprintf(`{"Name": "sso", "Type": "oidc", "Config": {"OIDCDiscoveryURL": %q, "OIDCClientID": %q,
		"OIDCClientSecret": %q, "AllowedRedirectURIs": ["http://localhost:8550/"]}}`, fakeoidc.New(t).URL, fakeoidc.ClientID, fakeoidc.ClientSecret))
	token := a.write("PUT /v1/acl/token", `{"SecretID": "`+secretToken+`"}`)
	query := a.write("POST /v1/query", `{"Name": "shop", "Token": "`+secretToken+`", "Service": {"Service": "shop"}}`)
	a.ids = []string{token.AccessorID, query.ID, "shop"}
	eventually(t, "each check has run", func() bool {
		_, body := a.send("GET /v1/health/checks/shop?filter="+url.QueryEscape(`CheckID == script or Output != ""`), "", secretManagement)
		return strings.Count(body, `"CheckID"`) == 3
	})
	return a
}

// send sends a request such as "GET /v1/kv/a".
func (a *secretAgent) send(line, body, token string) (status int, text string) {
	a.t.Helper()
	method, target, _ := strings.Cut(line, " ")
	r, err := http.NewRequestWithContext(a.t.Context(), method, "http://"+a.HTTPAddrs()[0].String()+target, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	r.Header.Set("X-Consul-Token", token)
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	defer got.Body.Close()
	all, err := io.ReadAll(got.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	return got.StatusCode, string(all)
}

type storedIDs struct{ ID, AccessorID, SecretID string }

func (a *secretAgent) write(line, body string) (ids storedIDs) {
	a.t.Helper()
	status, text := a.send(line, body, secretManagement)
	if status != http.StatusOK {
		a.t.Fatalf("%s: %d %s", line, status, text)
	}
	_ = json.Unmarshal([]byte(text), &ids) // some writes return only true
	return ids
}

func (a *secretAgent) newToken(body string) string {
	return a.write("PUT /v1/acl/token", body).SecretID
}

// readTargets returns each GET operation for each stored object, alone and with each of its flags.
func (a *secretAgent) readTargets() []string {
	endless := []string{"/v1/watch", "/v1/agent/monitor", "/v1/agent/metrics/stream"} // other routes and the debug archive have their data
	all := []string{"/ui/", "/v1/config/", "/debug/pprof/", "/debug/pprof/goroutine?debug=2"}
	for _, e := range httpapi.Endpoints() {
		if slices.Contains(endless, e.Path) {
			continue
		}
		for _, o := range e.Operations[http.MethodGet] {
			for _, path := range a.expand(e.Path + o.Path) {
				all = append(all, withEachFlag(path, o.Params)...)
			}
		}
	}
	return all
}

func (a *secretAgent) expand(path string) []string {
	placeholder := regexp.MustCompile(`\{\w+\}`).FindString(path)
	if placeholder == "" {
		return []string{path}
	}
	values := map[string][]string{"{id}": a.ids, "{accessor}": a.ids, "{kind}": configentry.Kinds(), "{node}": {"n1"}, "{state}": {"any"},
		"{name}": {"shop", "sso", "bootstrapped"}}[placeholder]
	if values == nil {
		values = []string{"shop"}
	}
	var all []string
	for _, value := range values {
		all = append(all, a.expand(strings.Replace(path, placeholder, value, 1))...)
	}
	return all
}

func withEachFlag(path string, params []spec.Param) []string {
	target := path + "?"
	for _, p := range params {
		if p.IsRequired {
			target += p.Name + "=shop&"
		}
	}
	all := []string{target}
	for _, p := range params {
		if p.Type == "flag" {
			all = append(all, target+p.Name)
		}
	}
	return all
}

// checkFilters checks that a reader cannot guess a secret from the rows that a filter selects.
func (a *secretAgent) checkFilters(token string) {
	guess := secretToken[:13] // the log has each request's URL
	for path, expression := range map[string]string{
		"/v1/config/inline-certificate": `PrivateKey contains PRIVATE`,
		"/v1/acl/tokens":                `SecretID contains "` + guess + `"`,
		"/v1/query":                     `Token contains "` + guess + `"`,
	} {
		if status, body := a.send("GET "+path+"?filter="+url.QueryEscape(expression), "", token); status == http.StatusOK && body != "[]" {
			a.t.Errorf("%s: the filter %s selects %.100s", path, expression, body)
		}
	}
}

func (a *secretAgent) checkWriterReadsKey() {
	a.write("PUT /v1/acl/policy", `{"Name": "mesh", "Rules": "mesh = \"write\""}`)
	writer := a.newToken(`{"Policies": [{"Name": "mesh"}]}`)
	for _, path := range []string{"/v1/config/inline-certificate", "/v1/config/inline-certificate/shop"} {
		if _, body := a.send("GET "+path, "", writer); !strings.Contains(body, "PRIVATE KEY") {
			a.t.Errorf("%s: mesh:write gets no key: %.100s", path, body)
		}
	}
}

func checkFilesHaveNoSecret(t *testing.T, dir string) {
	var names []string
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		names = append(names, entry.Name())
		text, err := os.ReadFile(path)
		if found := secretMarker.FindAll(text, 10); found != nil {
			t.Errorf("%s has %q", entry.Name(), found)
		}
		return err
	})
	if all := strings.Join(names, " "); err != nil || !strings.Contains(all, "agent.json") || strings.Count(all, ".log") < 2 {
		t.Errorf("want the log and a debug archive, got %s, %v", all, err)
	}
}

const markedInTest = "TestNoReadReturnsASecret marks it"

// secretFields accounts for each text field of a read whose name suggests a secret.
var secretFields = map[string]string{
	"store.Token.SecretID":                   markedInTest,
	"preparedquery.Query.Token":              markedInTest,
	"configentry.Certificate.PrivateKey":     markedInTest,
	"ca.Leaf.PrivateKeyPEM":                  markedInTest,
	"configentry.CertificateFile.PrivateKey": "a path on the gateway's host",
	"top.Backlog.Token":                      "an accessor ID",
}

func TestEverySecretFieldIsMarked(t *testing.T) {
	found := map[string]bool{}
	seen := map[reflect.Type]bool{nil: true}
	for _, e := range httpapi.Endpoints() {
		for _, o := range e.Operations[http.MethodGet] {
			findSecretFields(reflect.TypeOf(o.Response), seen, found)
			for _, v := range o.Variants {
				findSecretFields(reflect.TypeOf(v.Body), seen, found)
			}
		}
	}
	for _, kind := range configentry.Kinds() {
		content, err := (&configentry.Entry{Kind: kind, Text: "{}"}).Content()
		if err != nil {
			t.Fatal(err)
		}
		findSecretFields(reflect.TypeOf(content), seen, found)
	}
	for field := range found {
		if secretFields[field] == "" {
			t.Errorf("%s may hold a secret: mark it in newSecretAgent, and add it to secretFields", field)
		}
	}
	for field := range secretFields {
		if !found[field] {
			t.Errorf("%s: remove it from secretFields", field)
		}
	}
}

var secretName = regexp.MustCompile(`(?i)secret|token$|private_?key(pem)?$|password|credential|jwt$`)

func findSecretFields(t reflect.Type, seen map[reflect.Type]bool, found map[string]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		findSecretFields(t.Elem(), seen, found)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Tag.Get("json") == "-" {
				continue
			}
			isText := f.Type.ConvertibleTo(reflect.TypeFor[[]byte]())
			if isText && secretName.MatchString(f.Name) {
				found[t.String()+"."+f.Name] = true
			}
			findSecretFields(f.Type, seen, found)
		}
	}
}
