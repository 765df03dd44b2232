//go:build e2e && linux

package envoy

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"lictor/internal/test/kit/testport"
)

// askEnvoy runs a troubleshoot command with a proxy's token until it exits with 0 and prints all texts. A text after "!" must be absent.
func (m *mesh) askEnvoy(p *proxy, command string, texts ...string) {
	m.t.Helper()
	args := append(strings.Fields("troubleshoot "+command), "-envoy-admin-endpoint="+strings.TrimPrefix(p.Admin.URL, "http://"))
	var out string
	eventually(m.t, fmt.Sprintf("%s prints %q", command, texts), func() (err error) {
		out, err = m.as(p.token.SecretID).CLI(args...).Run()
		if strings.Contains(out, "PRIVATE KEY") || (m.acls && strings.Contains(out, p.token.SecretID)) {
			m.t.Fatalf("the output has a secret:\n%s", out)
		}
		for _, text := range texts {
			text, absent := strings.CutPrefix(text, "!")
			if err == nil && strings.Contains(out, text) == absent {
				err = fmt.Errorf("wrong about %q:\n%s", text, out)
			}
		}
		return err
	})
	m.t.Logf("troubleshoot %s\n%s", command, out)
}

func TestTroubleshootProxy(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{acls: true})
	m.write("service-resolver", "db", object{"Failover": object{"*": object{"Service": "spare"}}})
	m.startSidecar(instance{service: "api"})
	dbPort := testport.Reserve(t)
	db := m.startSidecar(instance{service: "db", port: dbPort})
	web := m.startSidecar(instance{service: "web", upstreams: upstreams("api", "db", "absent")})
	awaitAllowed(t, web.dial, httpRequests())

	// A healthy mesh.
	m.askEnvoy(web, "upstreams", "Explicit upstreams: 3", web.upstreams["api"], "api.default.dc1.internal.", "Transparent proxy upstreams: 0")
	m.askEnvoy(web, "proxy -upstream-envoy-id=api", "!FOUND", "!note", "is connected", "certificate is valid", "1 of 1", "allow web to call api")
	m.askEnvoy(web, "proxy -upstream-envoy-id=db", "!FOUND", "!note", "failover-target~0~db.", "allow web to call db")

	m.askEnvoy(web, "proxy -upstream-envoy-id=typo", "FOUND  Envoy has no listener for upstream typo")
	m.askEnvoy(web, "proxy -upstream-envoy-id=absent", "has no healthy endpoint")

	// An application that does not listen, and then does.
	eventually(t, "db's sidecar fails to connect", func() error {
		_ = tcpStream().once(web.dial)
		return atLeast(m.sum(db.Envoy, `^cluster\.local_app\.upstream_cx_connect_fail$`), 1)
	})
	m.askEnvoy(db, "proxy -upstream-envoy-id=none", "FOUND  the local application at "+loopback(dbPort)+" is unreachable")
	l, err := net.Listen("tcp", loopback(dbPort))
	must(t, err)
	defer l.Close()
	m.askEnvoy(db, "proxy -upstream-envoy-id=none", "!is unreachable", "since Envoy started. The cause may be gone")

	// Intentions.
	m.allow()
	m.askEnvoy(web, "proxy -upstream-envoy-id=api", "FOUND  intentions deny calls from web to api")
	anyPath := object{"Action": "allow", "HTTP": object{"PathPrefix": "/"}}
	m.write("service-intentions", "api", object{"Sources": []object{{"Name": "web", "Permissions": []object{anyPath}}}})
	m.askEnvoy(web, "proxy -upstream-envoy-id=api", "!FOUND", "depends on the request")

	// A transparent proxy.
	m.allow("shop")
	m.write("service-defaults", "shop", transparent(testport.Reserve(t)))
	shop := m.startSidecar(instance{service: "shop"})
	var virtual []struct {
		ServiceTaggedAddresses map[string]struct{ Address string }
	}
	must(t, m.Call("GET", "/v1/catalog/connect/api", nil, &virtual))
	ip := virtual[0].ServiceTaggedAddresses["consul-virtual"].Address
	m.askEnvoy(shop, "upstreams", "Explicit upstreams: 0", ip, "api.default.dc1.internal.")
	m.askEnvoy(shop, "proxy -upstream-ip="+ip, "!FOUND", "!note", "allow shop to call api")
	m.askEnvoy(shop, "proxy -upstream-ip=240.9.9.9", "FOUND  Envoy has no listener for upstream 240.9.9.9")

	m.Kill()
	m.askEnvoy(shop, "proxy -upstream-ip="+ip, "FOUND  the Envoy of shop is not connected to its agent", "intentions were not checked")
}

func TestTroubleshootProxyRejectionAndGateway(t *testing.T) {
	t.Parallel()
	dc1, dc2 := startFederation(t)
	gateway := testport.Reserve(t) // registered without a check, and never started
	dc1.put("agent/service/register", object{"Kind": "mesh-gateway", "Name": "mesh", "Address": "127.0.0.1", "Port": gateway})
	dc2.startSidecar(instance{service: "api"})
	taken, err := net.Listen("tcp", loopback(testport.Reserve(t)))
	must(t, err)
	defer taken.Close()
	web := dc1.launchSidecar(instance{service: "web", upstreams: append(remoteUpstreams("api"),
		object{"DestinationName": "db", "LocalBindPort": taken.Addr().(*net.TCPAddr).Port})})
	web.ExpectRejection()
	dc1.askEnvoy(web, "proxy -upstream-envoy-id=db", "FOUND  Envoy rejected listener db:", "Address already in use", "!Add the upstream")
	must(t, taken.Close())
	dc1.askEnvoy(web, "proxy -upstream-envoy-id=db", "!Envoy rejected listener", "has a listener for upstream db", "rejected updates since Envoy started")

	eventually(t, "web's sidecar fails to connect", func() error {
		_ = httpRequests().once(web.dial)
		return atLeast(dc1.sum(web.Envoy, `^cluster\.api\..*\.upstream_cx_connect_fail$`), 1)
	})
	dc1.askEnvoy(web, "proxy -upstream-envoy-id=api?dc=dc2", "FOUND  the sidecar or gateway at "+loopback(gateway)+" is unreachable")
}

func TestTroubleshootProxyOfPeer(t *testing.T) {
	t.Parallel()
	p := startPeering(t, peerOptions{})
	web := p.startWeb()
	p.west.askEnvoy(web, "upstreams", "api?peer=east")
	p.west.askEnvoy(web, "proxy -upstream-envoy-id=api?peer=east", "!FOUND", "healthy endpoints", "api is a service of a peer")
}
