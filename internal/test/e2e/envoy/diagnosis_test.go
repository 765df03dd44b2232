//go:build e2e && linux

package envoy

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// awaitDiagnosis waits until "lictor troubleshoot service" succeeds, and prints exactly that many notes and all the texts.
func awaitDiagnosis(t *testing.T, a *proccluster.Agent, args string, notes int, texts ...string) {
	t.Helper()
	eventually(t, "troubleshoot service "+args+" names the cause", func() error {
		out, err := a.CLI(strings.Fields("troubleshoot service " + args)...).Run()
		if err != nil {
			return err
		}
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is missing in:\n%s", text, out)
			}
		}
		if strings.Count(out, "note   ") != notes {
			return fmt.Errorf("want %d notes in:\n%s", notes, out)
		}
		return nil
	})
}

func awaitFailure(t *testing.T, dial caller, p protocol) {
	t.Helper()
	eventually(t, p.name+": a new connection fails", proccluster.True(func() bool { return p.once(dial) != nil }))
}

// A diagnosed is a mesh in which web calls api and db through Envoy, and shop calls them through the built-in proxy.
type diagnosed struct {
	*peer
	web, shop, db *proxy
}

func TestTroubleshootService(t *testing.T) {
	t.Parallel()
	m := diagnosed{peer: startPeer(t, "east", peerOptions{acls: true})}
	m.put("agent/token/dns", object{"Token": managementToken})
	m.allow("web", "shop", "pod")
	m.launchSidecar(instance{service: "api"})
	m.db = m.launchSidecar(instance{service: "db"})
	m.shop = m.launchSidecar(instance{service: "shop", upstreams: upstreams("api", "db"), builtIn: true})
	m.web = m.startSidecar(instance{service: "web", upstreams: upstreams("api", "db")})
	m.requireHealthy(t)
	for _, c := range []struct {
		name string
		test func(diagnosed, *testing.T)
	}{
		{"stopped_sidecars", diagnosed.checkStoppedSidecars}, {"intentions", diagnosed.checkIntentions}, {"empty_subset", diagnosed.checkEmptySubset},
		{"application", diagnosed.checkApplication}, {"misspelled", diagnosed.checkMisspelled}, {"transparent_proxy", diagnosed.checkTransparent},
	} {
		if !t.Failed() {
			t.Run(c.name, func(t *testing.T) {
				sub := diagnosed{m.in(t), m.web, m.shop, m.db}
				c.test(sub, t)
				sub.requireHealthy(t)
			})
		}
	}
	if !t.Failed() {
		m.checkToken(t) // last, because the agent lists the hidden read for some minutes
	}
}

func (m diagnosed) requireHealthy(t *testing.T) {
	t.Helper()
	awaitAllowed(t, m.web.dial, httpRequests(), tcpStream())
	awaitAllowed(t, m.shop.dial, httpRequests(), tcpStream())
	m.bothSay(t, 0, `ok     upstream "api": 1 of 1`, `ok     upstream "db": 1 of 1`)
}

func (m diagnosed) bothSay(t *testing.T, notes int, texts ...string) {
	t.Helper()
	awaitDiagnosis(t, m.Agent, "web", notes, texts...)
	awaitDiagnosis(t, m.Agent, "shop", notes, texts...)
}

func (m diagnosed) checkStoppedSidecars(t *testing.T) {
	m.web.Kill()
	awaitDiagnosis(t, m.Agent, "web", 1, "calls from and to an instance of web fail: the sidecar web-sidecar-proxy", "connection refused")
	must(t, m.web.Start())
	m.db.Kill()
	awaitFailure(t, m.shop.dial, tcpStream())
	m.bothSay(t, 1, `note   upstream "db": none of its 1 instances is healthy: the sidecar db-sidecar-proxy`)
	must(t, m.db.Start())
}

func (m diagnosed) checkIntentions(t *testing.T) {
	m.write("service-intentions", "db", object{"Sources": allowed()})
	awaitDenied(t, m.web.dial, tcpStream())
	m.bothSay(t, 1, `note   upstream "db": the intention * => db denies the calls`)
	must(t, m.Call("DELETE", "/v1/config/service-intentions/db", nil, nil))
	awaitDiagnosis(t, m.Agent, "web", 1, "no intention allows web to call db", "lictor intention create -replace web db")
	_, err := m.CLI("intention", "create", "-replace", "web", "db").Run()
	must(t, err)
	awaitAllowed(t, m.web.dial, tcpStream())
	m.write("service-intentions", "api", object{"Sources": []object{
		{"Name": "web", "Permissions": []object{{"Action": "allow", "HTTP": object{"PathPrefix": "/public"}}}}}})
	awaitDenied(t, m.web.dial, httpRequests())
	awaitDiagnosis(t, m.Agent, "web", 1, "the intention web => api depends on the request")
	m.allow("web", "shop", "pod")
}

func (m diagnosed) checkEmptySubset(t *testing.T) {
	m.write("service-resolver", "api", object{"DefaultSubset": "v2", "Subsets": object{"v2": object{"Filter": "Service.Meta.version == v2"}}})
	awaitFailure(t, m.web.dial, httpRequests())
	m.bothSay(t, 1, `note   upstream "api", at subset "v2" of service "api": the subset is empty`)
	must(t, m.Call("DELETE", "/v1/config/service-resolver/api", nil, nil))
}

// Nothing listens on the port of rpc. The servers learn that only from a check.
func (m diagnosed) checkApplication(t *testing.T) {
	port := testport.Reserve(t)
	m.write("service-intentions", "rpc", object{"Sources": allowed("batch")})
	m.launchSidecar(instance{service: "rpc", port: port})
	batch := m.startSidecar(instance{service: "batch", upstreams: upstreams("rpc")})
	awaitDiagnosis(t, m.Agent, "batch", 0, "No check tests whether its application listens", "lictor troubleshoot proxy")
	awaitFailure(t, batch.dial, grpcCalls())
	m.put("agent/check/register", object{"Name": "rpc-port", "ServiceID": "rpc", "TCP": loopback(port), "Interval": "1s"})
	awaitDiagnosis(t, m.Agent, "batch", 1, "none of its 1 instances is healthy: the application", "Run lictor troubleshoot service rpc")
}

func (m diagnosed) checkMisspelled(t *testing.T) {
	m.startSidecar(instance{service: "typo", upstreams: upstreams("apii")})
	awaitDiagnosis(t, m.Agent, "typo", 1, `no service "apii" is registered`, "Did you mean: api?")
}

func (m diagnosed) checkToken(t *testing.T) {
	const rules = `agent_prefix "" { policy = "read" }
node_prefix "" { policy = "read" }
service_prefix "web" { policy = "read" }
service "api" { policy = "read" }`
	var created token
	m.put("acl/policy", object{"Name": "narrow", "Rules": rules})
	must(t, m.Call("PUT", "/v1/acl/token", object{"Policies": []object{{"Name": "narrow"}}}, &created))
	awaitDiagnosis(t, m.as(created.SecretID), "web", 3, `upstream "api": the token sees no healthy instance`, `upstream "db" was not checked: the token cannot read it`,
		"[read_hidden_by_acls")
}

func (m diagnosed) checkTransparent(t *testing.T) {
	outbound := testport.Reserve(t)
	m.write("service-defaults", "pod", transparent(outbound))
	m.startSidecar(instance{service: "pod"})
	dial := redirect(t, m.resolve("db.virtual.consul."), testport.Reserve(t), outbound)
	awaitAllowed(t, dial, tcpStream())
	awaitDiagnosis(t, m.Agent, "pod", 0, "pod has a transparent proxy", `ok     upstream "db": 1 of 1`)
	m.allow("web", "shop")
	awaitFailure(t, dial, tcpStream())
	awaitDiagnosis(t, m.Agent, "-upstream=db pod", 1, `has no route to "db": the intention * => db denies the calls`)
}

func TestTroubleshootServiceOfPeer(t *testing.T) {
	t.Parallel()
	east, west := startPeer(t, "east", peerOptions{}), startPeer(t, "west", peerOptions{})
	gateway := east.startGateway("mesh")
	east.intend(source("west", "web", "allow"))
	east.launchSidecar(instance{service: "api"})
	establish(t, side{"east", east.API, true}, side{"west", west.API, false})
	web := west.startSidecar(instance{service: "web", upstreams: peerUpstreams("east", "api")})
	awaitDiagnosis(t, west.Agent, "web", 1, "mesh traffic is off in this cluster")
	east.accept(west)
	awaitDiagnosis(t, west.Agent, "web", 1, "the peer does not export it")
	awaitFailure(t, web.dial, httpRequests())
	east.export([]string{"west"}, "api")
	awaitAllowed(t, web.dial, httpRequests())
	awaitDiagnosis(t, west.Agent, "web", 0, "is exported and healthy", fmt.Sprintf(`dial the mesh gateways of peer "east" at [%q]`, gateway.public))
}
