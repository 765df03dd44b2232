//go:build e2e && linux

package meshtraffic

import (
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

// The instance's health check still passes, and its callers give up before the proxy's connect timeout.
func TestUnreachableInstanceIsEjected(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		m := startMesh(t, options{protocol: protocol, withoutPortCheck: true})
		m.permit("web", denyAdmin)
		lost, staying := startBackend(t, protocol), startBackend(t, protocol)
		proxy := m.startAPI("lost", lost.port)
		for _, s := range []sidecar{proxy, m.startAPI("staying", staying.port)} {
			must(t, s.WaitListening(s.public))
		}
		web := m.startWeb()
		startImpatientLoad(t, web.upstream)
		lost.serves(t, 10)
		staying.serves(t, 10)

		dropPackets(t, "--dport", proxy.public)
		must(t, web.WaitLog("ejected an instance"))
		must(t, h2load("http://"+web.upstream+"/", 50, "2xx", "--h1"))
	})
}

// startImpatientLoad sends requests that time out after a second, until the test ends. It ignores their results.
func startImpatientLoad(t *testing.T, addr string) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	client := &http.Client{Timeout: time.Second}
	for range 4 {
		clients.Go(func() {
			for t.Context().Err() == nil {
				response, err := client.Get("http://" + addr + "/")
				if err == nil {
					response.Body.Close()
				}
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
}

// dropPackets drops packets to (--dport) or from (--sport) an address until restore is called or the test ends.
// It drops them on arrival, so that their sender gets no error.
func dropPackets(t *testing.T, direction, addr string) (restore func()) {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	must(t, err)
	rule := []string{"INPUT", "--wait", "-p", "tcp", direction, port, "-j", "DROP"}
	_, err = command("iptables", append([]string{"-A"}, rule...)...).Run()
	must(t, err)
	restore = sync.OnceFunc(func() {
		if _, err := command("iptables", append([]string{"-D"}, rule...)...).Run(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(restore)
	return restore
}
