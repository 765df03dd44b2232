package join

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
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
