//go:build meshtraffic && linux

package meshtraffic

import (
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/testport"
)

func TestWebSocket(t *testing.T) {
	const peer = "testdata/websocket_peer.py"
	forEachPair(t, "http", func(t *testing.T, m *mesh) {
		enforced := m.inbound == ""
		if enforced {
			m.permit("web", denyAdmin)
		}
		port := testport.Reserve(t)
		start(t, command(peer, "serve", strconv.Itoa(port)))
		m.startAPI("api", port)
		url := "ws://" + m.startWeb().upstream
		listening(t, loopback(port))
		_, err := run(peer, "echo", url+"/chat")
		must(t, err)
		if !enforced {
			return
		}

		output, _ := run(peer, "echo", url+"/admin")
		if !strings.Contains(output, "HTTP 403") {
			t.Errorf("want status 403 for a denied path, got:\n%s", output)
		}
		denied, allowed := start(t, command(peer, "hold", url+"/chat")), start(t, command(peer, "hold", url+"/news"))
		denied.expect(t, "open")
		allowed.expect(t, "open")
		m.permit("web", `{ Action = "allow", HTTP { PathPrefix = "/news" } }`)
		denied.expect(t, "closed")
		_, err = run(peer, "echo", url+"/news")
		must(t, err)
		if strings.Contains(allowed.output(t), "closed") {
			t.Error("the new intention closed a WebSocket that it allows")
		}
	})
}
