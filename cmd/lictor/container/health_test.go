package container

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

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

func TestHealthCheckUnderTLS(t *testing.T) {
	check := func(ctx context.Context, l net.Listener) error {
		return Image{Root: t.TempDir(), Getenv: func(string) string { return "https://" + l.Addr().String() }}.CheckHealth(ctx)
	}
	for _, auth := range []tls.ClientAuthType{tls.NoClientCert, tls.RequireAnyClientCert} {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		defer server.Close()
		server.TLS = &tls.Config{ClientAuth: auth}

		// Like a frozen agent, the listener accepts connections and nothing responds.
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if check(ctx, server.Listener) == nil {
			t.Errorf("%s: a frozen agent is healthy", auth)
		}
		server.StartTLS()
		if err := check(t.Context(), server.Listener); err != nil {
			t.Errorf("%s: %v", auth, err)
		}
	}
}

func TestHealthCheckAcceptsIPv6WithoutBrackets(t *testing.T) {
	im := Image{Root: t.TempDir(), Getenv: func(string) string { return "http://fd00::5:8500/" }}
	if got := im.target().Address; got != "[fd00::5]:8500" {
		t.Errorf("target is %s", got)
	}
}
