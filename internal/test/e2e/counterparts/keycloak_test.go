//go:build e2e && linux

package counterparts

import (
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	keycloakURL = "http://127.0.0.1:8080"
	// keycloakRealm has the manual's client, a member of the manual's group, and another user.
	keycloakRealm = `{"realm": "example", "id": "example", "enabled": true, "groups": [{"name": "ops"}],
		"clients": [{"id": "lictor", "clientId": "lictor", "secret": "SECRET", "redirectUris": ["http://localhost:8550/oidc/callback"]}],
		"users": [
			{"username": "member", "enabled": true, "email": "member@example.com", "firstName": "Test", "lastName": "Member", "groups": ["/ops"],
				"credentials": [{"type": "password", "value": "password"}]},
			{"username": "guest", "enabled": true, "email": "guest@example.com", "firstName": "Test", "lastName": "Guest",
				"credentials": [{"type": "password", "value": "password"}]}]}`
)

// The steps build on each other, and share one Keycloak, because it is slow to start.
func TestKeycloak(t *testing.T) {
	if !isolated(t) {
		return
	}
	s := startSSO(t)

	t.Log("a new realm lacks the scope groups")
	s.expectRefusal("member", "Invalid scopes")

	t.Log("with full group paths, the manual's selector does not match")
	mapper := func(fullPath string) string {
		return `{"id": "groups", "name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
			"config": {"claim.name": "groups", "id.token.claim": "true", "full.path": "` + fullPath + `"}}`
	}
	s.admin("POST", "/example/client-scopes", `{"id": "groups", "name": "groups", "protocol": "openid-connect", "protocolMappers": [`+mapper("true")+`]}`, nil)
	s.admin("PUT", "/example/clients/lictor/optional-client-scopes/groups", nil, nil)
	s.expectRefusal("member", "Permission denied")
	proccluster.Must(t, s.agent.WaitLog("no binding rule matches"))

	t.Log("only the group's member gets its policy and its role")
	s.admin("PUT", "/example/client-scopes/groups/protocol-mappers/models/groups", mapper("false"), nil)
	s.expectGrants()
	s.expectRefusal("guest", "Permission denied")

	t.Log("a login succeeds right after a key rotation")
	oldKey, oldProvider := s.signingKey()
	s.admin("POST", "/example/components", `{"name": "rotated", "parentId": "example", "providerId": "rsa-generated",
		"providerType": "org.keycloak.keys.KeyProvider", "config": {"priority": ["200"]}}`, nil)
	s.admin("DELETE", "/example/components/"+oldProvider, nil, nil)
	if key, _ := s.signingKey(); key == oldKey {
		t.Fatalf("Keycloak still signs with the key %s", key)
	}
	s.expectGrants()
}

// An sso is Keycloak and a server with the auth method of login.md.
type sso struct {
	t     *testing.T
	agent *proccluster.Agent
	dir   string // the user's home and working directory
	// login and useToken are the manual's commands that get a token and put it to use.
	login, useToken string
}

func startSSO(t *testing.T) *sso {
	const management = "0b5ad1c6-52a3-4f0c-8d0e-6c1f7e2b9a41"
	steps := strings.Split("\n"+strings.TrimSpace(blockUnder(t, "docs/operations/login.md", "## OIDC")), "\n$ ")[1:]
	config, ok := strings.CutPrefix(steps[0], "cat sso.json\n")
	if !ok || len(steps) != 5 {
		t.Fatalf("the manual's example has changed: %q", steps)
	}
	s := &sso{t: t, login: steps[3], useToken: steps[4],
		dir: saveFiles(t, map[string]string{"sso.json": strings.Replace(config, "https://login.example.com", keycloakURL+"/realms/example", 1)})}
	proccluster.Must(t, os.Symlink(proccluster.Binary(), filepath.Join(s.dir, "lictor")))

	startKeycloak(t)
	s.admin("POST", "", keycloakRealm, nil)
	s.agent = proccluster.Start(t, proccluster.Config{Servers: 1, Token: management,
		HCL: `acl { enabled = true default_policy = "deny" tokens { initial_management = "` + management + `" agent = "` + management + `" } }`}).Server(0)
	s.run("export CONSUL_HTTP_TOKEN="+management,
		`lictor acl policy create -name=operators -rules='key_prefix "operations/" { policy = "write" }'`,
		`lictor acl policy create -name=deploy -rules='key_prefix "deploy/" { policy = "write" }'`,
		`lictor acl role create -name=deployers -policy-name=deploy`,
		steps[1], steps[2],
		`lictor acl binding-rule create -method=sso -bind-type=role -bind-name=deployers -selector='"ops" in list.groups'`)
	return s
}

// startKeycloak runs a copy of the installation, because development mode writes to it. Keycloak has no update check.
func startKeycloak(t *testing.T) {
	script, err := exec.LookPath("kc.sh")
	if err != nil {
		t.Fatalf("%v: run .ci/counterparts", err)
	}
	script, err = filepath.EvalSymlinks(script)
	proccluster.Must(t, err)
	home := filepath.Join(t.TempDir(), "keycloak")
	proccluster.Run(t, "cp", "-R", filepath.Dir(filepath.Dir(script)), home)
	startProgram(t, proccluster.Command{
		Path: "sh", Dir: home,
		Args: []string{"bin/kc.sh", "start-dev", "--db=dev-mem", "--http-host=127.0.0.1", "--metrics-enabled=false", "--tracing-enabled=false"},
		Env: proccluster.Environ("KC_BOOTSTRAP_ADMIN_USERNAME=admin", "KC_BOOTSTRAP_ADMIN_PASSWORD=password",
			"JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1"), // the optimizing compiler only slows a short run
	}, func() error { return proccluster.NewAPI(keycloakURL, nil).Call("GET", "/realms/master", nil, nil) })
}

// admin calls Keycloak's API under /admin/realms. It gets a new token each time, because one lasts only a minute.
func (s *sso) admin(method, path string, body, result any) {
	s.t.Helper()
	form := url.Values{"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"admin"}, "password": {"password"}}
	api := proccluster.NewAPI(keycloakURL, nil)
	api.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	var token struct {
		Access string `json:"access_token"`
	}
	proccluster.Must(s.t, api.Call("POST", "/realms/master/protocol/openid-connect/token", form.Encode(), &token))
	api.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token.Access}}
	proccluster.Must(s.t, api.Call(method, "/admin/realms"+path, body, result))
}

// signingKey returns the IDs of the realm's active RS256 key and of its provider.
func (s *sso) signingKey() (key, provider string) {
	s.t.Helper()
	var all struct {
		Active map[string]string
		Keys   []struct{ Kid, ProviderID string }
	}
	s.admin("GET", "/example/keys", nil, &all)
	for _, k := range all.Keys {
		if k.Kid == all.Active["RS256"] {
			return k.Kid, k.ProviderID
		}
	}
	s.t.Fatalf("no active RS256 key in %+v", all)
	return "", ""
}

func (s *sso) shell(lines ...string) proccluster.Command {
	return proccluster.Command{Path: "sh", Args: []string{"-ec", strings.Join(lines, "\n")}, Dir: s.dir,
		Env: []string{"HOME=" + s.dir, "PATH=" + s.dir + ":" + os.Getenv("PATH"), "CONSUL_HTTP_ADDR=" + s.agent.Addr("http")}}
}

func (s *sso) run(lines ...string) string {
	s.t.Helper()
	out, err := s.shell(lines...).Run()
	proccluster.Must(s.t, err)
	return out
}

// logIn runs the manual's login command while the user signs in, and returns its exit code and output.
func (s *sso) logIn(user string) (code int, output string) {
	s.t.Helper()
	p := proccluster.StartProcess(s.t, "login", s.shell("exec "+s.login))
	proccluster.Must(s.t, p.WaitLog("Waiting for the callback"))
	page, cookies := s.browse("GET", regexp.MustCompile(regexp.QuoteMeta(keycloakURL)+`\S+`).FindString(p.Log()), nil, nil)
	if form := regexp.MustCompile(`<form id="kc-form-login"[^>]* action="([^"]+)"`).FindStringSubmatch(page); form != nil {
		page, _ = s.browse("POST", html.UnescapeString(form[1]), url.Values{"username": {user}, "password": {"password"}}, cookies)
	}
	if !strings.Contains(page, "<title>Lictor</title>") {
		s.t.Fatalf("the browser did not reach the command's callback:\n%s", page)
	}
	code, err := p.Wait(proccluster.Timeout)
	proccluster.Must(s.t, err)
	return code, p.Log()
}

// browse loads a page, following redirects, and returns it with its cookies.
func (s *sso) browse(method, address string, form url.Values, cookies []*http.Cookie) (string, []*http.Cookie) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, address, strings.NewReader(form.Encode()))
	proccluster.Must(s.t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, cookie := range cookies {
		request.AddCookie(cookie)
	}
	response, err := (&http.Client{Timeout: proccluster.Timeout}).Do(request)
	proccluster.Must(s.t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	proccluster.Must(s.t, err)
	return string(page), response.Cookies()
}

func (s *sso) expectRefusal(user, reason string) {
	s.t.Helper()
	if code, output := s.logIn(user); code == 0 || !strings.Contains(output, reason) {
		s.t.Errorf("login of %s: exit code %d, want a failure with %q:\n%s", user, code, reason, output)
	}
}

// expectGrants logs in as the group's member, uses the token, and logs out.
func (s *sso) expectGrants() {
	s.t.Helper()
	if code, output := s.logIn("member"); code != 0 {
		s.t.Fatalf("login: exit code %d:\n%s", code, output)
	}
	var token struct{ Policies, Roles []struct{ Name string } }
	text := s.run(s.useToken, "lictor acl token read -self -format=json")
	proccluster.Must(s.t, json.Unmarshal([]byte(text), &token))
	if len(token.Policies) != 1 || token.Policies[0].Name != "operators" || len(token.Roles) != 1 || token.Roles[0].Name != "deployers" {
		s.t.Errorf("want the policy operators and the role deployers, got %s", text)
	}
	s.run(s.useToken, "lictor kv put operations/key value", "lictor kv put deploy/key value")
	if output, err := s.shell(s.useToken, "lictor kv put other/key value").Run(); err == nil || !strings.Contains(output, "Permission denied") {
		s.t.Errorf("a write outside the grants: %v: %s", err, output)
	}
	s.run(s.useToken, "lictor logout", `rm -f "$CONSUL_HTTP_TOKEN_FILE"`)
}
