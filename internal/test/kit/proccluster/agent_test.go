package proccluster

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAgentConfiguration(t *testing.T) {
	a := New(t, Config{Servers: 3, HCL: "log_level = \"warn\"", Token: "secret", Settings: map[string]any{"bind_addr": "127.0.0.2"}}).Server(1)
	a.Flags = []string{"-ui"}
	Must(t, a.prepare())
	jsonFile, hclFile := filepath.Join(a.WorkDir, "agent.json"), filepath.Join(a.WorkDir, "agent.hcl")
	if want := []string{"agent", "-config-file=" + jsonFile, "-config-file=" + hclFile, "-ui"}; !slices.Equal(a.Args, want) {
		t.Errorf("arguments are %q, want %q", a.Args, want)
	}
	text, err := os.ReadFile(jsonFile)
	Must(t, err)
	for _, want := range []string{`"node_name": "s2"`, `"bootstrap_expect": 3`, `"grpc": -1`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %s in %s", want, text)
		}
	}
	if !strings.HasPrefix(a.Addr("server"), "127.0.0.2:") || !strings.HasPrefix(a.Addr("http"), "127.0.0.1:") {
		t.Errorf("RPC is at %s and HTTP at %s", a.Addr("server"), a.Addr("http"))
	}
	if env := a.CLI("members").Env; !slices.Contains(env, "CONSUL_HTTP_TOKEN=secret") || !slices.Contains(env, "CONSUL_HTTP_ADDR="+a.URL) {
		t.Error("the CLI lacks the agent's token or address")
	}
}

func TestAPI(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Consul-Token") != "secret" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.Copy(w, r.Body)
	}))
	defer server.Close()
	api := NewAPI(server.URL, nil)
	var echo []int
	if err := api.WithToken("secret").Call("PUT", "/", []int{1, 2}, &echo); err != nil || !slices.Equal(echo, []int{1, 2}) {
		t.Errorf("got %v, %v", echo, err)
	}
	if err, ok := errors.AsType[*StatusError](api.Put("k", "v")); !ok || err.Status != http.StatusForbidden || err.Body != "v" {
		t.Errorf("a write without a token returned %v", err)
	}
}
