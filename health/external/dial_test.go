package external

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/health"
)

// firstResult runs a check once with an allow list. It verifies that a refusal is recognizable by its error.
func firstResult(t *testing.T, allowed string, d catalog.CheckDefinition) (status, output string) {
	t.Helper()
	s := health.New(health.Config{Dial: allowList{networks: []netip.Prefix{netip.MustParsePrefix(allowed)}}.dial, MaxFirstDelay: time.Millisecond})
	defer s.Stop()
	d.Interval = catalog.Duration(time.Hour)
	done := make(chan struct{})
	refused := false
	err := s.Add(health.Check{ID: "c", Definition: &d, Report: func(s, o string) { status, output = s, o; close(done) },
		Admit: func(run health.Run) bool { refused = errors.Is(run.Err, errNotAllowed); return true }})
	if err != nil {
		t.Fatal(err)
	}
	<-done
	if refused != strings.Contains(output, errNotAllowed.Error()) {
		t.Errorf("refused is %t for the output %q", refused, output)
	}
	return status, output
}

func TestEveryCheckTypeObeysTheAllowList(t *testing.T) {
	var connections atomic.Int32
	target := httptest.NewUnstartedServer(http.NotFoundHandler())
	target.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	target.Start()
	defer target.Close()
	_, port, _ := net.SplitHostPort(target.Listener.Addr().String())
	plain := false
	for _, host := range []string{"127.0.0.1", "localhost", "[::ffff:127.0.0.1]"} {
		address := host + ":" + port
		for name, d := range map[string]catalog.CheckDefinition{
			"http": {HTTP: "http://" + address}, "https": {HTTP: "https://" + address}, "https unverified": {HTTP: "https://" + address, TLSSkipVerify: true},
			"tcp": {TCP: address}, "tls": {TCP: address, TCPUseTLS: true}, "udp": {UDP: address},
			"grpc": {GRPC: address}, "grpc tls": {GRPC: address, GRPCUseTLS: true}, "h2": {H2PING: address}, "h2c": {H2PING: address, H2PingUseTLS: &plain},
		} {
			if status, output := firstResult(t, "127.9.0.0/16", d); status != catalog.Critical || !strings.Contains(output, "not in external_checks.allowed_cidrs") {
				t.Errorf("%s to %s: %s %s", name, host, status, output)
			}
		}
	}
	if n := connections.Load(); n != 0 {
		t.Errorf("the target saw %d connection events", n)
	}
	if status, output := firstResult(t, "127.0.0.1/32", catalog.CheckDefinition{TCP: "localhost:" + port}); status != catalog.Passing {
		t.Errorf("an allowed target: %s %s", status, output)
	}
}

func TestRedirectsObeyTheAllowList(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := r.URL.Query().Get("to"); host != "" {
			_, port, _ := net.SplitHostPort(r.Host)
			http.Redirect(w, r, "http://"+host+":"+port, http.StatusFound)
		}
	}))
	defer target.Close()
	if status, output := firstResult(t, "127.0.0.1/32", catalog.CheckDefinition{HTTP: target.URL + "?to=127.0.0.1"}); status != catalog.Passing {
		t.Errorf("an allowed redirect: %s %s", status, output)
	}
	status, output := firstResult(t, "127.0.0.1/32", catalog.CheckDefinition{HTTP: target.URL + "?to=127.0.0.2"})
	if status != catalog.Critical || !strings.Contains(output, "not in external_checks.allowed_cidrs") {
		t.Errorf("a refused redirect: %s %s", status, output)
	}
}

func TestChecksPresentNoClientCertificate(t *testing.T) {
	agent := &tls.Config{ServerName: "kept", Certificates: make([]tls.Certificate, 1),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return nil, nil }}
	got := withoutClientCertificate(func() *tls.Config { return agent })()
	if got.Certificates != nil || got.GetClientCertificate != nil || got.ServerName != "kept" || agent.Certificates == nil {
		t.Errorf("got %+v", got)
	}
}
