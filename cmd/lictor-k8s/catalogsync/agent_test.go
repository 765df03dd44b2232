package catalogsync

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/util/cert"
)

func TestChangedCAIsLoaded(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	other, _, err := cert.GenerateSelfSignedCertKey("other", nil, nil)
	must(t, err)
	file := filepath.Join(t.TempDir(), "ca.crt")
	must(t, os.WriteFile(file, other, 0o600))
	o, err := parseOptions([]string{"-http-addr", server.URL, "-ca-file", file, "-kubeconfig", newFakeKube(t, "east").kubeconfig}, nil)
	must(t, err)
	s, err := newSyncer(o, t.Output())
	must(t, err)
	if s.agent.put(t.Context(), "/", nil) == nil {
		t.Fatal("trusted a server of another CA")
	}
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	must(t, s.agent.put(t.Context(), "/", nil))
	must(t, os.WriteFile(file, []byte("incomplete"), 0o600))
	must(t, s.agent.put(t.Context(), "/", nil))
}

func TestSessionTTLBelowServerMinimum(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	w.await("web-app", bothPassing)
	r.intercept.Store(new(func(rw http.ResponseWriter, req *http.Request, _ []byte) bool {
		refused := req.URL.Path == "/v1/session/create"
		if refused {
			http.Error(rw, "Invalid Session TTL '10000000000', must be between [30s=24h0m0s]", http.StatusInternalServerError)
		}
		return refused
	}))
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync"}`)
	w.eventually("an error that names the flag and the setting", func() bool {
		return strings.Contains(fetch(r.listen, "/health/ready"), "-session-ttl=10s is below the servers' session_ttl_min")
	})
}

// awaitRegistered waits until the leader has flagged its lock.
func (w *world) awaitRegistered() {
	w.Helper()
	w.eventually("the flag on the lock", func() bool {
		var locks []struct{ Flags uint64 }
		err := w.admin.Get(w.Context(), "/v1/kv/lictor-k8s/sync/k8s-sync/east", nil, &locks)
		return err == nil && locks[0].Flags == 1
	})
}
