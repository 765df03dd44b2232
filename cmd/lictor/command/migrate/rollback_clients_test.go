//go:build unix

package migrate

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"lictor/internal/snapshot/consulexport"
	"lictor/internal/test/kit/testport"
)

func TestRollbackRejoinsOnlyRunningClients(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	running := consulexport.Client{Name: "new", Address: netip.MustParseAddrPort(listener.Addr().String())}
	stopped := consulexport.Client{Name: "stopped", Address: netip.MustParseAddrPort(testport.Addr(t))}
	const old = "alive: s2 127.0.0.2:8301\nevent-clock: 7\nalive: retired 127.0.0.3:8301\nclock: "
	for name, tc := range map[string]struct {
		clients []consulexport.Client
		want    string
	}{
		"no clients":      {nil, old},
		"stopped clients": {[]consulexport.Client{stopped}, old},
		"running client":  {[]consulexport.Client{stopped, running}, "event-clock: 7\nalive: new " + listener.Addr().String() + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newRollbackHost(t)
			writeFile(t, "data/"+serfSnapshot, old)
			h.meta.Clients = tc.clients
			h.prepare()
			if got := h.files()[serfSnapshot]; got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
			if told := strings.Contains(h.output.String(), "retry_join"); told != (tc.want != old) {
				t.Errorf("the servers need a client to find each other: %t, but the output is:\n%s", !told, &h.output)
			}
		})
	}
}
