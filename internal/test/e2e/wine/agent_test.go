//go:build e2e

package wine

import (
	"fmt"
	"net/http"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// agent holds the addresses of an agent.
type agent struct {
	*proccluster.API
	http, dns, serf, rpc string
}

// configure writes C:\NAME.hcl for an agent on free loopback ports.
func (w prefix) configure(t *testing.T, name, extra string) agent {
	p := testport.ReserveN(t, 4)
	w.write(t, name+".hcl", fmt.Sprintf(`node_name = %q
bind_addr = "127.0.0.1"
log_level = "info"
enable_script_checks = true
disable_remote_exec = false
ports { http = %d, dns = %d, serf_lan = %d, server = %d, serf_wan = -1, grpc = -1, grpc_tls = -1 }
%s
`, name, p[0], p[1], p[2], p[3], extra))
	addr := func(port int) string { return fmt.Sprint("127.0.0.1:", port) }
	api := proccluster.NewAPI("http://"+addr(p[0]), nil)
	api.Header = http.Header{"Connection": {"close"}} // the agent may restart
	return agent{api, addr(p[0]), addr(p[1]), addr(p[2]), addr(p[3])}
}

func (a agent) flag() string { return "-http-addr=" + a.http }

func (a agent) put(t *testing.T, path, body string) {
	t.Helper()
	proccluster.Must(t, a.Call(http.MethodPut, "/v1/"+path, body, nil))
}

// await polls a path until the response contains want.
func (a agent) await(t *testing.T, path, want string) {
	t.Helper()
	await(t, want, func() (text string) {
		_ = a.Call(http.MethodGet, "/v1/"+path, nil, &text) // the agent may be starting
		return text
	})
}
