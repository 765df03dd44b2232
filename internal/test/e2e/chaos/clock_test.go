//go:build e2e

package chaos

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/movedclock"
	"lictor/internal/test/kit/proccluster"
)

// runWithClock runs the skewable binary in dir.
func runWithClock(t *testing.T, c *movedclock.Clock, dir string, args ...string) {
	t.Helper()
	_, err := proccluster.Command{Path: movedclock.Binary(), Args: args, Env: proccluster.Environ(c.Env()), Dir: dir}.Run()
	proccluster.Must(t, err)
}

// TestNetworkClock checks that the skewable binary applies the clock's current skew.
func TestNetworkClock(t *testing.T) {
	c := movedclock.New(t, filepath.Join(t.TempDir(), "clock"), 0)
	for _, skew := range []time.Duration{0, 30 * time.Hour, -30 * time.Hour} {
		proccluster.Must(t, c.Set(skew))
		dir := t.TempDir()
		runWithClock(t, c, dir, "tls", "ca", "create")
		notBefore := readCert(t, filepath.Join(dir, "consul-agent-ca.pem")).NotBefore
		if off := time.Until(notBefore) - skew; off > 0 || off < -3*time.Minute {
			t.Errorf("new certificate has NotBefore %s, which is %s off the skew of %s", notBefore, off, skew)
		}
	}
}

func readCert(t *testing.T, path string) *x509.Certificate {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		t.Fatalf("%s is not PEM", path)
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}
