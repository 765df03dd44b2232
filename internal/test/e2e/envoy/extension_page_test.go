//go:build e2e && linux

package envoy

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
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
