package cli

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
)

func TestConnectionFindsEnrolledAgent(t *testing.T) {
	const local = "https://127.0.0.1:8501"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "endpoint"), []byte(local+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ca := filepath.Join(dir, "ca.pem")
	for name, c := range map[string]struct {
		flags           []string
		env             map[string]string
		address, caFile string
	}{
		"nothing set":   {address: local, caFile: ca},
		"another agent": {flags: []string{"-http-addr=https://b:8501"}, address: "https://b:8501", caFile: ca},
		"variables":     {env: map[string]string{"CONSUL_HTTP_ADDR": "b:8500", "CONSUL_CACERT": "b.pem"}, address: "b:8500", caFile: "b.pem"},
		"CA directory":  {flags: []string{"-ca-path=roots"}, address: local},
		"not enrolled":  {env: map[string]string{"LICTOR_PUBLIC_DIR": t.TempDir()}},
	} {
		console := &Console{PublicDir: dir, Getenv: func(name string) string { return c.env[name] }}
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		cn := console.ClientFlags(fs)
		if err := fs.Parse(c.flags); err != nil {
			t.Fatal(err)
		}
		if caFile, _ := cn.CA(); cn.address() != c.address || caFile != c.caFile {
			t.Errorf("%s: address %q, CA %q", name, cn.address(), caFile)
		}
	}
}
