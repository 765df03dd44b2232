//go:build e2e && linux

package routine

import (
	"cmp"
	"fmt"
	"net/http"

	"lictor/internal/test/kit/proccluster"
)

// applications start in order, and use the client agents with tokens of their own. start returns once the application works.
var applications = []struct {
	name  string
	start func(*scenario, *observer)
}{
	{"Patroni", startPatroni},
	{"lictor lock", startLockHolder},
	{"DNS", startLookups},
	{"service list watcher", startListWatchers},
	{"health watcher", startHealthWatchers},
	{"lictor watch", startWatchCommands},
	{"KV client", startKVClients},
	{"new HTTPS connections", startHandshakes},
	{"mesh traffic", startMeshTraffic},
}

// ACL rules.
const (
	readCatalog   = `node_prefix "" { policy = "read" }` + "\n" + `service_prefix "" { policy = "read" }`
	writeSessions = `session_prefix "" { policy = "write" }`
)

// startKVClients writes a counter through each client agent, and reads it back.
func startKVClients(s *scenario, o *observer) {
	token := s.newToken("kv", `key_prefix "counter/" { policy = "write" }`)
	for _, a := range s.clients {
		api, path, counter := s.newAPI(a, token), "/v1/kv/counter/"+a.Name, 0
		o.loop(via(a, func() error {
			counter++
			if _, err := o.call(api, "PUT", path, fmt.Sprint(counter)); err != nil {
				return err
			}
			response, err := o.call(api, "GET", path+"?raw", "")
			return cmp.Or(err, expect(response.Body == fmt.Sprint(counter), "read %q after writing %d", response.Body, counter))
		}))
	}
}

// startHandshakes verifies a client agent's certificate continuously. The other applications reuse connections, and would miss an expiry.
func startHandshakes(s *scenario, o *observer) {
	a := s.clients[0]
	o.loop(via(a, func() error {
		conn, err := a.dialHTTPS(o.ctx)
		if err != nil {
			return connectionError{err}
		}
		conn.Close()
		return nil
	}))
}

// startMeshTraffic calls api through the sidecar of web, on reused and on new connections. No restart excuses a failure.
func startMeshTraffic(s *scenario, o *observer) {
	a, token := s.clients[0], s.newServiceToken("web")
	proccluster.Must(s.t, a.WithToken(token).Call("PUT", "/v1/agent/service/register", `{
		"Name": "web", "Port": 2000,
		"Connect": {"SidecarService": {"Port": 2001, "Proxy": {"Upstreams": [{"DestinationName": "api", "LocalBindPort": 2002}]}}}
	}`, nil))
	proxy := s.startProxy(a, "web", token)
	for _, connection := range []string{"keep-alive", "close"} {
		upstream := proccluster.NewAPI("http://127.0.0.1:2002", nil)
		upstream.Header = http.Header{"Connection": {connection}}
		request := func() error {
			_, err := o.call(upstream, "POST", "/", "order") // net/http would retry a GET
			return err
		}
		proccluster.Must(s.t, proxy.Await(proccluster.Timeout, request))
		o.steady(request)
	}
	s.api.hasCallers = true
}
