package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/foundation/tlsconfig"
)

func TestInitDomainWithTrailingDot(t *testing.T) {
	for _, flag := range []string{"-production", "-production=false"} {
		c := newClusterDir(t, flag, "-servers=1", "-address=10.0.0.1", "-domain=consul.")
		c.write("server-1/lictor.hcl", strings.Replace(c.read("server-1/lictor.hcl"), `"consul"`, `"consul."`, 1))
		c.run("add -server -address=10.0.0.2", 0, "")
		for _, name := range []string{"server-1", "server-2"} {
			chain, err := tlsconfig.Parse([]byte(c.read(name + "/cert.pem")))
			if err == nil {
				err = chain[0].VerifyHostname("server.dc1.consul")
			}
			if err != nil {
				t.Errorf("%s, %s: %v", flag, name, err)
			}
		}
	}
}

func TestInitRefusesDomainThatBreaksTheConfiguration(t *testing.T) {
	for _, domain := range []string{`a"b`, "${a"} {
		if code, text := runInit("-dir="+filepath.Join(t.TempDir(), "c"), "-domain="+domain); code != 1 || !strings.Contains(text, "-domain is") {
			t.Errorf("%s: exit %d: %s", domain, code, text)
		}
	}
}

func TestInitQuotesTheConfigurationDirectory(t *testing.T) {
	const dir, quoted = "/etc/it's a;b", `'/etc/it'\''s a;b'`
	for _, flag := range []string{"-production", "-production=false"} {
		c := newClusterDir(t, flag, "-servers=1", "-address=10.0.0.1", "-config-dir="+dir)
		got, err := exec.Command("sh", "-c", `. "$0" && printf %s "$CONSUL_CACERT"`, filepath.Join(c.dir, "cli", "cli.env")).CombinedOutput()
		if err != nil || string(got) != dir+"/ca.pem" {
			t.Errorf("%s: cli.env gives %q, %v", flag, got, err)
		}
		if steps := c.read("NEXT-STEPS.txt"); !strings.Contains(steps, "-config-dir "+quoted) || strings.Contains(steps, dir+"/cli.env") {
			t.Errorf("%s: %s", flag, steps)
		}
	}
}
