//go:build e2e && linux

package meshtraffic

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"lictor/internal/test/kit/testport"
)

// fromManual returns the code block of the proxy's manual that starts with a file name, with each old text replaced by the new.
func fromManual(t *testing.T, file string, replacements map[string]string) string {
	page, err := os.ReadFile(root + "/docs/mesh/proxy.md")
	must(t, err)
	_, rest, _ := strings.Cut(string(page), "\n# "+file+"\n")
	block, _, _ := strings.Cut(rest, "```")
	for old, replacement := range replacements {
		if !strings.Contains(block, old) {
			t.Fatalf("the manual's %s lacks %q", file, old)
		}
		block = strings.ReplaceAll(block, old, replacement)
	}
	return writeFile(t, file, block)
}

func TestTraefikIngress(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{protocol: "http"})
	m.permit("traefik", denyAdmin)
	app, ingress := startBackend(t, "http"), testport.Addr(t)
	m.cli("services", "register", fromManual(t, "api.hcl", map[string]string{"8081": fmt.Sprint(app.port)}))
	m.startProxy("", "api")
	start(t, "traefik", "--configFile", fromManual(t, "traefik.yaml", map[string]string{":8000": ingress, "127.0.0.1:8500": m.Addr("http")}))

	checkRequests(t, ingress)
	checkDenial(t, ingress)
	identity := app.clientCert.Load().(string)
	if !strings.HasSuffix(identity, "/svc/traefik") {
		t.Errorf("X-Forwarded-Client-Cert is %q, want the identity of Traefik", identity)
	}
	m.permit("web", denyAdmin)
	eventually(t, "Traefik is denied without an intention", func() error { return expectStatus(ingress, "/", http.StatusForbidden) })
}
