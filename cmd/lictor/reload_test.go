package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestReloadNamesKeysThatNeedRestart(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Lictor-Restart-Required", "domain, ports.dns")
	}))
	defer s.Close()
	var stdout, stderr strings.Builder
	c := &cli.Console{Out: &stdout, Err: &stderr, Getenv: func(string) string { return "" }}
	code := run(t.Context(), c, []string{"reload", "-http-addr=" + s.URL})
	if code != 0 || stdout.String() != "Configuration reload triggered\n" || !strings.HasSuffix(stderr.String(), "restarts: domain, ports.dns\n") {
		t.Errorf("exit code %d, standard output %q, standard error %q", code, stdout.String(), stderr.String())
	}
}
