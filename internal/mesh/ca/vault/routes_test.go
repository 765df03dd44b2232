package vault

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/fakevault"
)

func trusted() bool { return true }

func serverCA(t *testing.T, server *httptest.Server) string {
	file := filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, file, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	return file
}

func redirectTo(address string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, address+r.URL.RequestURI(), http.StatusTemporaryRedirect)
	}
}

func appRoleAt(address string) object {
	settings := appRole()
	settings["Address"] = address
	return settings
}

func TestEnvironmentCA(t *testing.T) {
	server := httptest.NewTLSServer(fakevault.New(t))
	defer server.Close()
	file := serverCA(t, server)
	content, _ := os.ReadFile(file)
	for name, value := range map[string]string{"VAULT_CACERT": file, "VAULT_CAPATH": file, "VAULT_CACERT_BYTES": string(content)} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			use(t, newClient(t, appRoleAt(server.URL), Options{}), nil)
		})
	}
}

func TestEnvironmentSkipVerify(t *testing.T) {
	server := httptest.NewTLSServer(fakevault.New(t))
	defer server.Close()
	for _, c := range []struct {
		name, value string
		settings    object
		mustVerify  bool
		want        error
	}{
		{name: "set", value: "1"},
		{name: "false", value: "false", want: ErrUnavailable},
		{name: "invalid", value: "other", want: ErrUnavailable},
		{name: "CAFile", value: "true", settings: object{"CAFile": serverCA(t, server), "TLSServerName": "other"}, want: ErrUnavailable},
		{name: "CAPath", value: "true", settings: object{"CAPath": serverCA(t, server), "TLSServerName": "other"}, want: ErrUnavailable},
		{name: "tls_skip_verify", value: "true", settings: object{"tls_skip_verify": false}, want: ErrUnavailable},
		{name: "ca_config", value: "true", mustVerify: true, want: ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("VAULT_SKIP_VERIFY", c.value)
			settings := appRoleAt(server.URL)
			maps.Copy(settings, c.settings)
			var log strings.Builder
			use(t, newClient(t, settings, Options{MustVerify: c.mustVerify, Logger: slog.New(slog.NewTextHandler(&log, nil))}), c.want)
			if warned := strings.Contains(log.String(), "VAULT_SKIP_VERIFY"); warned != (c.want == nil) {
				t.Errorf("log: %s", &log)
			}
		})
	}
}

func TestEnvironmentCannotBreakConfiguration(t *testing.T) {
	v := fakevault.New(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, values := range r.Header {
			if values[0] == "other" {
				t.Errorf("the header %s came from the environment", name)
			}
		}
		v.ServeHTTP(w, r)
	}))
	defer server.Close()
	for _, names := range []string{
		"TOKEN NAMESPACE WRAP_TTL ADDR AGENT_ADDR TLS_SERVER_NAME PROXY_ADDR",
		"CACERT CAPATH CLIENT_CERT CLIENT_KEY MAX_RETRIES RATE_LIMIT HEADERS SKIP_VERIFY",
	} {
		for name := range strings.FieldsSeq(names) {
			t.Setenv("VAULT_"+name, "other")
		}
		settings := appRoleAt(server.URL)
		settings["CAPath"] = serverCA(t, server)
		use(t, newClient(t, settings, Options{Trusted: trusted}), nil)
		if os.Getenv("VAULT_TOKEN") != "other" {
			t.Error("the environment has changed")
		}
	}
}

func TestEnvironmentClientCertificateNeedsTrustedAddress(t *testing.T) {
	server := httptest.NewUnstartedServer(fakevault.New(t))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	cert, keyFile := serverCA(t, server), filepath.Join(t.TempDir(), "key.pem")
	writeFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	t.Setenv("VAULT_CACERT", cert)
	t.Setenv("VAULT_CLIENT_CERT", cert)
	t.Setenv("VAULT_CLIENT_KEY", keyFile)
	use(t, newClient(t, appRoleAt(server.URL), Options{}), ErrUnavailable)
	use(t, newClient(t, appRoleAt(server.URL), Options{Trusted: trusted}), nil)
}

func TestProxy(t *testing.T) {
	server := httptest.NewTLSServer(fakevault.New(t))
	defer server.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		upstream, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			return
		}
		defer upstream.Close()
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(conn, upstream)
		io.Copy(upstream, conn)
	}))
	defer proxy.Close()
	t.Setenv("VAULT_PROXY_ADDR", proxy.URL)
	settings := appRoleAt("https://example.com:8200")
	settings["CAFile"] = serverCA(t, server)
	use(t, newClient(t, settings, Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != proxy.Listener.Addr().String() {
			return nil, net.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}), nil)
}

func TestStandbyRedirects(t *testing.T) {
	v := fakevault.New(t)
	var requests atomic.Int32
	active := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		v.ServeHTTP(w, r)
	}))
	defer active.Close()
	secure, plain := httptest.NewTLSServer(redirectTo(active.URL)), httptest.NewServer(redirectTo(active.URL))
	defer secure.Close()
	defer plain.Close()
	settings := appRoleAt(secure.URL)
	settings["CAFile"] = serverCA(t, secure)
	use(t, newClient(t, settings, Options{}), ErrUnavailable)
	use(t, newClient(t, appRoleAt(serveSocket(t, redirectTo(active.URL))), Options{Trusted: trusted}), ErrUnavailable)
	if requests.Load() != 0 {
		t.Error("credentials followed a redirect to plain HTTP")
	}
	use(t, newClient(t, appRoleAt(plain.URL), Options{}), nil)
}

func serveSocket(t *testing.T, handler http.Handler) (address string) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	listener, err := net.Listen("unix", "vault.sock")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return "unix://vault.sock"
}

func TestSocketNeedsTrustedAddress(t *testing.T) {
	address := serveSocket(t, fakevault.New(t))
	use(t, newClient(t, appRoleAt(address), Options{}), ErrUnavailable)
	use(t, newClient(t, appRoleAt(address), Options{Trusted: trusted}), nil)
}
