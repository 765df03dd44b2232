package enroll

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"lictor/agent/config"
	"lictor/internal/foundation/sys/atomicfile"
)

// publish writes the world-readable files from which the CLI and applications learn the agent's address and CA.
func publish(c *config.Config, roots []string) error {
	dir := c.Enrollment.PublicDir
	if dir == "" {
		return nil
	}
	if _, err := os.Stat(dir); err != nil {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := atomicfile.IgnoreFixedMode(os.Chmod(dir, 0o755)); err != nil { // despite the umask
			return err
		}
	}
	var bundle strings.Builder
	for _, root := range roots {
		bundle.WriteString(strings.TrimSpace(root) + "\n")
	}
	if err := replaceIfChanged(filepath.Join(dir, "ca.pem"), bundle.String()); err != nil {
		return err
	}
	if c.Enrollment.InPlace { // the CLI keeps the address and the CA that it has used
		return nil
	}
	return replaceIfChanged(filepath.Join(dir, "endpoint"), endpoint(&c.Network.Endpoints)+"\n")
}

// replaceIfChanged spares the applications that reload when the file changes.
func replaceIfChanged(path, content string) error {
	if old, err := os.ReadFile(path); err == nil && string(old) == content {
		return nil
	}
	return atomicfile.Replace(path, []byte(content), 0o644)
}

// endpoint returns the URL of the first API listener, preferably with HTTPS, or "".
func endpoint(e *config.Endpoints) string {
	for _, l := range e.HTTPS {
		if l.Network == "tcp" {
			return "https://" + dialable(l.Address)
		}
	}
	switch {
	case len(e.HTTP) == 0:
		return ""
	case e.HTTP[0].Network == "unix":
		return "unix://" + e.HTTP[0].Address
	}
	return "http://" + dialable(e.HTTP[0].Address)
}

// dialable replaces a wildcard with loopback.
func dialable(address string) string {
	if a, err := netip.ParseAddrPort(address); err == nil && a.Addr().IsUnspecified() {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), a.Port()).String()
	}
	return address
}
