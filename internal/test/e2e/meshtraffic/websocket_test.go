//go:build e2e && linux

package meshtraffic

import (
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/kit/testport"
)

func TestWebSocket(t *testing.T) {
	const peer = "testdata/websocket_peer.py"
	forEachPair(t, "http", func(t *testing.T, m *mesh) {
		m.permit("web", denyAdmin)
		port := testport.Reserve(t)
		server := start(t, peer, "serve", strconv.Itoa(port))
		m.startAPI("api", port)
		url := "ws://" + m.startWeb().upstream
		must(t, server.WaitListening(loopback(port)))
		_, err := command(peer, "echo", url+"/chat").Run()
		must(t, err)

		output, _ := command(peer, "echo", url+"/admin").Run()
		if !strings.Contains(output, "HTTP 403") {
			t.Errorf("want status 403 for a denied path, got:\n%s", output)
		}
		denied, allowed := start(t, peer, "hold", url+"/chat"), start(t, peer, "hold", url+"/news")
		must(t, denied.WaitLog("open"))
		must(t, allowed.WaitLog("open"))
		m.permit("web", `{ Action = "allow", HTTP { PathPrefix = "/news" } }`)
		must(t, denied.WaitLog("closed"))
		exitCode(t, denied)
		_, err = command(peer, "echo", url+"/news").Run()
		must(t, err)
		if strings.Contains(allowed.Log(), "closed") {
			t.Error("the new intention closed a WebSocket that it allows")
		}
	})
}
