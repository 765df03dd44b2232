//go:build e2e && linux

package envoy

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"testing"
)

// A terminating gateway replaces the filter chain at the first rule for paths, and the old chain does not normalize them.
func TestFirstPathRuleOnOpenConnections(t *testing.T) {
	type pathCase struct {
		normalization object
		status        int
		paths         []string
	}
	forEach(t, map[string]pathCase{
		"allowed": {nil, http.StatusOK, []string{"/public/", "/public/.a/b..c", "/public/a%20%C3%a9", "/public/a%2Fb//c", "/public/?to=/../%2e"}},
		"denied": {nil, http.StatusForbidden, []string{"/admin", "/public/../admin", "/public/%2e%2E/admin", `/public/..\admin`, "/public/..",
			"/public/./secret", "/public/%73ecret", "/public/..?a"}},
		"slashes": {object{"MergeSlashes": true, "PathWithEscapedSlashesAction": "UNESCAPE_AND_FORWARD"}, http.StatusForbidden,
			[]string{"/public//secret", "/public/..%2Fadmin", "/public/..%5cadmin"}},
	}, func(t *testing.T, c pathCase) {
		m := startMesh(t, options{})
		web, open := m.native("web", m.startExternalServices()), map[string]*connection{}
		for _, path := range c.paths {
			open[path] = httpRequests().connect(t, web)
		}
		if c.normalization != nil {
			m.awaitIncrease(m.proxies[0], func() {
				m.write("mesh", "mesh", object{"HTTP": object{"Incoming": object{"RequestNormalization": c.normalization}}})
			}, `^listener_manager\.listener_modified$`)
		}
		m.write("service-intentions", "api", object{"Sources": []object{{"Name": "web", "Permissions": []object{
			{"Action": "deny", "HTTP": object{"PathPrefix": "/public/secret"}}, {"Action": "allow", "HTTP": object{"PathPrefix": "/public/"}}}}}})
		awaitDenied(t, web, httpRequests())
		for path, conn := range open {
			if got := conn.statusOf(t, path); got != c.status {
				t.Errorf("%s: got status %d, want %d", path, got, c.status)
			}
		}
	})
}

// statusOf requests a path exactly as it is written.
func (c *connection) statusOf(t *testing.T, path string) int {
	t.Helper()
	_, err := fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: api.example\r\n\r\n", path)
	must(t, err)
	response, err := http.ReadResponse(bufio.NewReader(c.conn), nil)
	must(t, err)
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	must(t, err)
	return response.StatusCode
}
