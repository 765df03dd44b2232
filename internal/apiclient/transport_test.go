package apiclient

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

// newAgentTLS returns a new CA's certificate, and the configuration of an agent that it signed.
func newAgentTLS(t *testing.T) ([]byte, *tls.Config) {
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	options := tlsconfig.AgentLeaf("client", "dc1", "consul")
	options.Valid = time.Hour
	leaf, err := tlsconfig.Issue(ca, options)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(leaf.Cert, leaf.Key)
	if err != nil {
		t.Fatal(err)
	}
	return ca.Cert, &tls.Config{Certificates: []tls.Certificate{pair}}
}

func TestClientFollowsCARotation(t *testing.T) {
	oldRoot, oldAgent := newAgentTLS(t)
	newRoot, newAgent := newAgentTLS(t)
	var agent atomic.Pointer[tls.Config]
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return agent.Load(), nil }}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.SetKeepAlivesEnabled(false)
	server.StartTLS()
	defer server.Close()

	file := filepath.Join(t.TempDir(), "ca.pem")
	trust := func(roots []byte) {
		if err := os.WriteFile(file, roots, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trust(oldRoot)
	c, err := New(Config{Address: server.URL, TLS: TLS{CAFile: file}})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name  string
		roots []byte
		agent *tls.Config
		works bool
	}{
		{"an unknown CA", oldRoot, newAgent, false},
		{"an empty file", nil, newAgent, false},
		{"the file changes before the agent", newRoot, oldAgent, true},
		{"the agent switches", newRoot, newAgent, true},
		{"the retired CA", newRoot, oldAgent, false},
	} {
		trust(step.roots)
		agent.Store(step.agent)
		var echoed int
		err := c.Call(t.Context(), Request{Method: http.MethodPut, Path: "/v1/kv/a", Body: strings.NewReader("7")}, &echoed)
		if (err == nil && echoed == 7) != step.works {
			t.Errorf("%s: response %d, error %v", step.name, echoed, err)
		}
	}
}
