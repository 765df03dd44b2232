//go:build e2e && linux

package production

import "testing"

// TestEnvoyMeshGateway lets web in dc1 call api in dc2 through the mesh gateways of both.
func TestEnvoyMeshGateway(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		f := startFederation(t, "", clientAddr, dc2, dc2Client)
		f.addDatacenter(t, dc2)
		f.enroll(t, dc1, "client", clientAddr)
		f.enroll(t, dc2, "client", dc2Client)
		local, remote := f.meshHost(t, clientAddr), f.meshHost(t, dc2Client)
		remote.follow("overview.md", "Quick start")
		for _, h := range []*meshHost{local, remote} {
			h.follow("gateways.md", "Mesh gateway", "10.0.0.5", h.host.addr, "198.51.100.5", h.host.addr)
		}
		local.registerWeb(local.serviceToken, `{ destination_name = "api", datacenter = "dc2", local_bind_port = 9191 }`)
		local.startEnvoy(local.sidecarCommand("web"))
		local.await("web reaches api in dc2", "curl -s 127.0.0.1:9191", "v1")

		// A gateway's clusters are named by their SNI.
		for h, cluster := range map[*meshHost]string{local: "dc2.internal.", remote: "api.default.dc2.internal."} {
			h.await("the response passed the gateway on "+h.host.addr,
				"curl -s 127.0.0.1:19003/stats | grep '^cluster."+cluster+".*upstream_cx_rx_bytes_total: [1-9]'", cluster)
		}
		local.run("lictor intention delete web api")
		local.await("dc2 denies web", "curl -s 127.0.0.1:9191 || echo failed", "failed")
	})
}
