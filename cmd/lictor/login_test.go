package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/test/kit/fakeoidc"
)

const managementToken = "11111111-1111-4111-8111-111111111111"

// authURL waits for the command to print the login URL and returns it.
func (j *job) authURL(t *testing.T) string {
	t.Helper()
	select {
	case <-j.stdout.Seen:
	case code := <-j.code:
		t.Fatalf("the command exited: %d %s", code, j.stderr.String())
	}
	for _, line := range strings.Split(j.stdout.Text.String(), "\n") {
		if u, err := url.Parse(strings.TrimSpace(line)); err == nil && u.Host != "" {
			return u.String()
		}
	}
	t.Fatalf("no address: %s", j.stdout.Text.String())
	return ""
}

func getPage(t *testing.T, address string) (int, string) {
	t.Helper()
	r, err := http.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(body)
}

func TestLoginWithABrowser(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true node_name = "n1" acl { enabled = true default_policy = "deny" tokens { initial_management = "`+managementToken+`" agent = "`+managementToken+`" } }`)
	p := fakeoidc.New(t)
	p.SendIssuer = true
	eventually(t, "the agent leads", func() bool {
		code, _, _ := a.lictor("acl", "policy", "list", "-token="+managementToken)
		return code == 0
	})
	addr := a.HTTPAddrs()[0].String()
	listen := fmt.Sprintf("localhost:%d", freePorts(t, 1)...)
	callback := "http://" + listen + "/oidc/callback"
	config := filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(config, mustJSON(t, map[string]any{"OIDCDiscoveryURL": p.URL, "OIDCClientID": fakeoidc.ClientID, "OIDCClientSecret": fakeoidc.ClientSecret,
		"AllowedRedirectURIs": []string{callback}, "ClaimMappings": map[string]string{"sub": "user"}}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range [][]string{
		{"acl", "auth-method", "create", "-name=people", "-type=oidc", "-config=@" + config},
		{"acl", "binding-rule", "create", "-method=people", "-bind-type=service", "-bind-name=of-${value.user}"},
	} {
		if code, _, stderr := a.lictor(append(line, "-token="+managementToken)...); code != 0 {
			t.Fatal(stderr)
		}
	}
	sink := filepath.Join(t.TempDir(), "token")
	login := func(more ...string) *job {
		return startJob(addr, append([]string{"login", "-type=oidc", "-method=people", "-token-sink-file=" + sink, "-oidc-callback-listen-addr=" + listen}, more...)...)
	}

	j := login("-meta=from=here")
	loginURL := j.authURL(t)
	for _, unrelated := range []string{callback + "?state=x&code=y", callback, strings.TrimSuffix(callback, "/oidc/callback") + "/"} {
		if status, body := getPage(t, unrelated); status != http.StatusBadRequest && status != http.StatusNotFound {
			t.Errorf("%s: %d %s", unrelated, status, body)
		}
	}
	if status, body := getPage(t, loginURL); status != http.StatusOK || !strings.Contains(body, "close this window") {
		t.Errorf("%d %s", status, body)
	}
	if got := j.wait(); !strings.HasPrefix(got, "0 ") {
		t.Fatal(got)
	}
	secret, err := os.ReadFile(sink)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(sink); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	_, out, stderr := a.lictor("acl", "token", "read", "-self", "-token="+string(secret))
	if !strings.Contains(out, "of-alice") || !strings.Contains(out, `token created via login: {"from":"here"}`) {
		t.Errorf("%s%s", out, stderr)
	}

	// The provider's error is reported, and is never rendered as HTML.
	j = login()
	state := func(address string) string {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}
		return u.Query().Get("state")
	}
	status, body := getPage(t, callback+"?"+url.Values{"state": {state(j.authURL(t))}, "error": {"access_denied"}, "error_description": {"<b>not you"}}.Encode())
	if status != http.StatusOK || strings.Contains(body, "<b>") || !strings.Contains(body, "not logged in") {
		t.Errorf("%d %s", status, body)
	}
	if got := j.wait(); !strings.HasPrefix(got, "1 ") || !strings.Contains(got, `Error logging in: the OIDC provider rejected the login: "<b>not you"`) {
		t.Error(got)
	}

	// A callback with a wrong or missing issuer is rejected.
	for iss, want := range map[string]string{"&iss=https://evil.example": "names a different issuer (iss)", "": "lacks the issuer parameter (iss)"} {
		j = login()
		if status, body := getPage(t, callback+"?code=x&state="+state(j.authURL(t))+iss); status != http.StatusOK {
			t.Errorf("%d %s", status, body)
		}
		if got := j.wait(); !strings.HasPrefix(got, "1 ") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", iss, got)
		}
	}

	// Without a callback, the command waits until it is interrupted.
	j = login()
	j.authURL(t)
	j.signals <- os.Interrupt
	if got := j.wait(); !strings.HasPrefix(got, "1 ") || !strings.Contains(got, "interrupted") {
		t.Error(got)
	}
	for want, line := range map[string][]string{
		"unauthorized RedirectURI":     {"-oidc-callback-listen-addr=127.0.0.1:0"},
		"-oidc-callback-listen-addr:":  {"-oidc-callback-listen-addr=nowhere"},
		"'-bearer-token-file'":         {"-bearer-token-file=x"},
		`auth method "none" not found`: {"-method=none"},
	} {
		if got := login(line...).wait(); !strings.HasPrefix(got, "1 ") || !strings.Contains(got, want) {
			t.Errorf("%v: %s", line, got)
		}
	}
}

// A token that cannot be written to the sink file is logged out.
func TestLoginLogsOutWhenSinkFails(t *testing.T) {
	token, requests := aclstore.Token{SecretID: "made"}, make(chan string, 3)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.URL.Path + " " + r.Header.Get("X-Consul-Token")
		_ = json.NewEncoder(w).Encode(&token)
	}))
	defer server.Close()
	bearerFile := filepath.Join(t.TempDir(), "proof")
	if err := os.WriteFile(bearerFile, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := startJob(server.URL, "login", "-method=m", "-token=mine", "-bearer-token-file="+bearerFile, "-token-sink-file="+filepath.Join(bearerFile, "none")).wait()
	if !strings.HasPrefix(got, "1 ") || !strings.Contains(got, "Error writing token to file sink") {
		t.Error(got)
	}
	close(requests)
	for _, want := range []string{"/v1/acl/login mine", "/v1/acl/logout made"} {
		if got := <-requests; got != want {
			t.Errorf("request %q, want %q", got, want)
		}
	}
}

// The authorization URL from the agent must be a web URL with a state parameter, which identifies the callback.
func TestLoginRejectsInvalidAuthURL(t *testing.T) {
	for _, invalid := range []string{"file:///etc/passwd?state=x", "-option", "javascript:x?state=x", "https://login.example.com/?client_id=x", ""} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(aclstore.OIDCAddress{AuthURL: invalid})
		}))
		j := startJob(server.URL, "login", "-type=oidc", "-method=m", "-token-sink-file=x", "-oidc-callback-listen-addr=127.0.0.1:0")
		select {
		case code := <-j.code:
			if stderr := j.stderr.String(); code != 1 || !strings.Contains(stderr, "invalid authorization URL") {
				t.Errorf("%s: %d %s", invalid, code, stderr)
			}
		case <-j.stdout.Seen:
			t.Errorf("%s: the user is sent there", invalid)
			j.signals <- os.Interrupt
			<-j.code
		}
		server.Close()
	}
}

func mustJSON(t *testing.T, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
