//go:build wine

package wine

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/test/testport"
)

// agent holds the addresses of an agent.
type agent struct{ http, dns, serf string }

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
	return agent{addr(p[0]), addr(p[1]), addr(p[2])}
}

func (a agent) flag() string { return "-http-addr=" + a.http }

func (a agent) request(method, path, body string) (string, error) {
	req, err := http.NewRequest(method, "http://"+a.http+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Close = true // the agent may restart
	resp, err := (&http.Client{Timeout: timeout}).Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return string(text), err
}

func (a agent) put(t *testing.T, path, body string) {
	t.Helper()
	_, err := a.request(http.MethodPut, path, body)
	must(t, err)
}

// await polls a path until the response contains want.
func (a agent) await(t *testing.T, path, want string) {
	t.Helper()
	await(t, want, func() string {
		text, _ := a.request(http.MethodGet, path, "") // the agent may be starting
		return text
	})
}
