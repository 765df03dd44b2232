package join

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

func TestPrimaryGatewaysKeepTheLastDiscovery(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	p := &Primary{Configured: []string{"gateway.test:443", "provider=aws tag_key=role", "192.0.2.1", "[2001:db8::1]"}}
	const static = "gateway.test:443 192.0.2.1:8443 [2001:db8::1]:8443 "
	for _, c := range []struct{ script, want, err string }{
		{"echo 192.0.2.2 2001:db8::2", "192.0.2.2:8443 [2001:db8::2]:8443", "refused"},
		{"echo no credentials >&2; exit 1", "192.0.2.2:8443 [2001:db8::2]:8443", "no credentials"},
		{"echo 192.0.2.3:443", "192.0.2.3:443", "refused"},
	} {
		if err := os.WriteFile(filepath.Join(dir, "discover"), []byte("#!/bin/sh\n"+c.script), 0o700); err != nil {
			t.Fatal(err)
		}
		var got string
		err := p.attempt(t.Context(), func() error {
			got = strings.Join(p.Gateways(), " ")
			return errors.New("refused")
		})
		if got != static+c.want || err == nil || !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: joined through %q: %v", c.script, got, err)
		}
	}
}

func TestPrimaryGatewaysReportFailuresWithoutCredentials(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if err := os.WriteFile(filepath.Join(dir, "discover"), []byte("#!/bin/sh\necho \"$2\"; exit 1"), 0o700); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	p := &Primary{Configured: []string{"provider=test api_token=s3cret"}, Log: log, Problems: problem.NewTracker(log, problem.Kinds())}
	defer p.Problems.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var text string
	p.rejoin(ctx, func() bool {
		text = p.Problems.LastError(problem.WANJoinFailed)
		return text == ""
	}, func() error { return errors.New("refused") })
	if !strings.Contains(text, "api_token=hidden") || !strings.Contains(text, "refused") || strings.Contains(text, "s3cret") {
		t.Errorf("reported %q", text)
	}
	if list := p.Problems.List(); len(list) > 0 {
		t.Errorf("after the loop: %+v", list)
	}
}
