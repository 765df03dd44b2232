//go:build e2e && linux

package envoy

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// writeExample stores the config entry that follows a heading in docs/mesh/extensions.md.
func (m *mesh) writeExample(heading string) {
	m.t.Helper()
	page, err := os.ReadFile("../../../../docs/mesh/extensions.md")
	must(m.t, err)
	match := regexp.MustCompile("(?s)\n## " + heading + "\n.*?```hcl\n(.*?)```").FindSubmatch(page)
	if match == nil {
		m.t.Fatalf("the page has no example under %q", heading)
	}
	file := filepath.Join(m.t.TempDir(), "example.hcl")
	must(m.t, os.WriteFile(file, match[1], 0o600))
	_, err = m.CLI("config", "write", file).Run()
	must(m.t, err)
}

func TestExtensionExamples(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{drain: shortDrain})
	m.launchSidecar(instance{service: "api"})
	web := m.startSidecar(instance{service: "web", upstreams: upstreams("api")})

	m.writeExample("Lua")
	awaitHeaders(t, web.dial, "api", map[string]string{"Seen-X-Caller": "web"})

	a := startAuthorizer(t, "http", 9300)
	m.writeExample("External authorization")
	awaitReply(t, web.dial, nil, http.StatusForbidden, deniedByAuthorizer)
	a.allows.Store(true)
	awaitAllowed(t, web.dial, httpRequests())

	m.writeExample("Property override")
	m.awaitConfig(web, "dynamic_active_clusters", `"connect_timeout":"9s"`)
	awaitAllowed(t, web.dial, httpRequests())
	a.stop()
	awaitDenied(t, web.dial, httpRequests())
}

func TestLuaExampleDropsForgedHeader(t *testing.T) {
	forEach(t, map[string]string{"with_metadata": "web", "sanitized": ""}, func(t *testing.T, want string) {
		m := startMesh(t, options{})
		m.write("mesh", "mesh", object{"HTTP": object{"SanitizeXForwardedClientCert": want == ""}})
		m.writeExample("Lua")
		web := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api"})})
		awaitAllowed(t, web, httpRequests())
		r, err := get(web, "api", http.Header{"X-Caller": {"admin", "root"}})
		must(t, err)
		if got := strings.Join(r.header.Values("Seen-X-Caller"), " "); r.status != http.StatusOK || got != want {
			t.Errorf("got status %d and caller %q, want 200 and %q", r.status, got, want)
		}
	})
}
