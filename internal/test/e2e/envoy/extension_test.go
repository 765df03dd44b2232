//go:build e2e && linux

package envoy

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// extend replaces the Envoy extensions in the service-defaults of a service.
func (m *mesh) extend(service string, extensions ...object) {
	m.t.Helper()
	m.write("service-defaults", service, object{"Protocol": services()[service], "EnvoyExtensions": extensions})
}

func required(extension object) object { return with(extension, object{"Required": true}) }

func lua(direction, script string) object {
	return object{"Name": "builtin/lua", "Arguments": object{"Listener": direction, "Script": script}}
}

// marking returns a script that adds its name to the header X-Request of requests, and to X-Response of responses.
func marking(name string) string {
	return fmt.Sprintf(`
function envoy_on_request(handle) handle:headers():add("x-request", %[1]q) end
function envoy_on_response(handle) handle:headers():add("x-response", %[1]q) end`, name)
}

func extAuthz(config, arguments object) object {
	return object{"Name": "builtin/ext-authz", "Arguments": with(object{"ProxyType": "connect-proxy", "Config": config}, arguments)}
}

// patch returns a property-override that sets a field, or removes it if the value is nil.
func patch(direction, resourceType, path string, value any) object {
	p := object{"ResourceFilter": object{"ResourceType": resourceType, "TrafficDirection": direction}, "Op": "remove", "Path": path}
	if value != nil {
		p["Op"], p["Value"] = "add", value
	}
	return object{"Name": "builtin/property-override", "Arguments": object{"ProxyType": "connect-proxy", "Patches": []object{p}}}
}

// A reply is a complete HTTP response.
type reply struct {
	status int
	header http.Header
	body   string
}

// get sends a request to a service on a new connection.
func get(dial caller, service string, header http.Header) (reply, error) {
	conn, err := dial(service)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	request, err := http.NewRequest("GET", "http://api.example/", nil)
	if err != nil {
		return reply{}, err
	}
	request.Header = header
	if err := request.Write(conn); err != nil {
		return reply{}, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return reply{response.StatusCode, response.Header, string(body)}, err
}

// awaitReply waits until api responds with a status and a body.
func awaitReply(t *testing.T, dial caller, header http.Header, status int, body string) {
	t.Helper()
	eventually(t, fmt.Sprintf("the response is %d %q", status, body), func() error {
		r, err := get(dial, "api", header)
		if err == nil && (r.status != status || r.body != body) {
			err = fmt.Errorf("got %+v", r)
		}
		return err
	})
}

// awaitHeaders waits until a service responds with 200 and these headers. Spaces separate the values of a repeated header.
func awaitHeaders(t *testing.T, dial caller, service string, want map[string]string) {
	t.Helper()
	eventually(t, fmt.Sprint(service, " responds with ", want), func() error {
		r, err := get(dial, service, nil)
		for name, values := range want {
			if err == nil && (r.status != http.StatusOK || strings.Join(r.header.Values(name), " ") != values) {
				err = fmt.Errorf("got %+v", r)
			}
		}
		return err
	})
}

// marks returns the headers of a response after scripts from marking have seen the request and the response.
func marks(request, response string) map[string]string {
	return map[string]string{"Seen-X-Request": request, "X-Response": response}
}

// awaitConfig waits until Envoy's active resources of a type, such as dynamic_active_clusters, have all the texts in their compact JSON.
func (m *mesh) awaitConfig(p *proxy, resources string, texts ...string) {
	m.t.Helper()
	eventually(m.t, fmt.Sprint(resources, " have ", texts), func() error {
		var dump any
		if err := p.Call("GET", "/config_dump?include_eds&resource="+resources, nil, &dump); err != nil {
			return err
		}
		compact, err := json.Marshal(dump)
		for _, text := range texts {
			if err == nil && !strings.Contains(string(compact), text) {
				err = fmt.Errorf("%s is missing", text)
			}
		}
		return err
	})
}

// A middle is the sidecar of api, with traffic in both directions: web may call it, and it calls rpc.
type middle struct {
	*mesh
	api        *proxy
	web, other caller
}

func startMiddle(t *testing.T) middle {
	m := startMesh(t, options{drain: shortDrain})
	m.allow("web", "api")
	m.launchSidecar(instance{service: "rpc"})
	api := m.startSidecar(instance{service: "api", upstreams: upstreams("rpc")})
	to := map[string]*proxy{"api": api}
	s := middle{m, api, m.native("web", to), m.native("other", to)}
	s.awaitClosed("")
	return s
}

// awaitClosed waits until new connections fail in one direction, or in none, and work in the others.
func (s middle) awaitClosed(direction string) {
	s.t.Helper()
	eventually(s.t, fmt.Sprintf("the closed direction is %q", direction), func() error {
		inbound, outbound := httpRequests().once(s.web), grpcCalls().once(s.api.dial)
		if (inbound != nil) != (direction == "inbound") || (outbound != nil) != (direction == "outbound") {
			return fmt.Errorf("errors: %q", fmt.Sprint("inbound: ", inbound, ", outbound: ", outbound))
		}
		return nil
	})
}
