package container

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"lictor/agent/config"
)

func TestHealthCheckFindsListener(t *testing.T) {
	for _, kind := range []string{"HTTP", "HTTPS", "gossip", "not recorded"} {
		t.Run(kind, func(t *testing.T) {
			// The server accepts connections but never responds, which fails only a check that uses HTTP.
			server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
			defer server.Close()
			addr := server.Listener.Addr().String()
			im := Image{Root: t.TempDir(), Getenv: func(string) string { return server.URL }}
			if err := os.Mkdir(filepath.Join(im.Root, "tmp"), 0o700); err != nil {
				t.Fatal(err)
			}
			listen := []config.Listen{{Network: "tcp", Address: addr}}
			endpoints := map[string]*config.Endpoints{"HTTP": {HTTP: listen}, "HTTPS": {HTTPS: listen}, "gossip": {SerfBindLAN: netip.MustParseAddrPort(addr)}}
			if e := endpoints[kind]; e != nil {
				if err := im.RecordListener(e); err != nil {
					t.Fatal(err)
				}
			}
			if got := im.target().Address; got != addr {
				t.Fatalf("target is %s, want %s", got, addr)
			}
			if err, want := im.CheckHealth(t.Context()), kind == "HTTPS" || kind == "gossip"; (err == nil) != want {
				t.Errorf("got error %v, want healthy = %t", err, want)
			}
		})
	}
}
