package health

import (
	"context"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
)

// logOfRuns returns what a check logs in three runs.
func logOfRuns(t *testing.T, conf Config, d catalog.CheckDefinition) string {
	t.Helper()
	var text strings.Builder
	conf.Log, conf.HoldProbes = slog.New(slog.NewTextHandler(&text, nil)), true
	s := New(conf)
	d.Interval = catalog.Duration(time.Hour)
	add(t, s, Check{ID: "c", Definition: &d})
	e := s.checks["c"]
	e.timer = time.NewTimer(time.Hour) // only this test starts runs
	for range 3 {
		s.run(e)
	}
	s.Stop()
	return text.String()
}

func TestFirstFailedRunIsLoggedOnce(t *testing.T) {
	closed := closedAddr(t)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/passing":
		case "/hung":
			<-r.Context().Done()
		case "/garbage":
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, "hunter2\r\n\r\n")
			conn.Close()
		default:
			http.Error(w, "hunter2", http.StatusInternalServerError)
		}
	})
	plain, secure := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return status.Error(codes.Unavailable, "hunter2") }))
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()

	type definition = catalog.CheckDefinition
	for name, c := range map[string]struct {
		def  definition
		want string // in the error, or "" if there must be none
	}{
		"HTTP":          {definition{HTTP: "http://hunter2:hunter2@" + closed + "/hunter2?token=hunter2"}, "refused"},
		"TCP":           {definition{TCP: closed}, "refused"},
		"gRPC":          {definition{GRPC: closed}, "refused"},
		"certificate":   {definition{HTTP: secure.URL}, "failed to verify certificate"},
		"no TLS":        {definition{TCP: plain.Listener.Addr().String(), TCPUseTLS: true}, "does not look like a TLS handshake"},
		"timeout":       {definition{HTTP: plain.URL + "/hung", Timeout: catalog.Duration(20 * time.Millisecond)}, "time"},
		"HTTP response": {definition{HTTP: plain.URL}, ""},
		"garbage":       {definition{HTTP: plain.URL + "/garbage"}, ""},
		"gRPC response": {definition{GRPC: listener.Addr().String()}, ""},
		"script":        {definition{ScriptArgs: []string{"sh", "-c", "echo hunter2; exit 2"}}, ""},
	} {
		got := logOfRuns(t, Config{}, c.def)
		_, cause, hasCause := strings.Cut(got, " error=")
		if strings.Count(got, "\n") != 1 || !strings.Contains(got, `level=INFO msg="check failed for the first time" check=c`) ||
			hasCause != (c.want != "") || !strings.Contains(cause, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: want one line with the error %q, got:\n%s", name, c.want, got)
		}
	}
	if got := logOfRuns(t, Config{}, definition{HTTP: plain.URL + "/passing"}); strings.Contains(got, "failed") {
		t.Errorf("a passing check logged:\n%s", got)
	}
	unknownPort := func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.DNSError{Err: "unknown port", Name: "tcp/hunter2@db"}
	}
	if got := logOfRuns(t, Config{Dial: unknownPort}, definition{TCP: "app:hunter2@db"}); got == "" || strings.Contains(got, "hunter2") {
		t.Errorf("an address with credentials logged %q", got)
	}
}
