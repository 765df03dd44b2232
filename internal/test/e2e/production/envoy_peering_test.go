//go:build e2e && linux

package production

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

const westClient, westName = "10.1.0.11", "lictor.west.example.com"

// TestEnvoyPeering runs the example of peering.md on two independent production clusters.
func TestEnvoyPeering(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		const page, callAPI = "peering.md", "curl -s 127.0.0.1:9191"
		s := bootSite(t, proccluster.Binary())
		s.buildCluster(t)
		east := s.meshHost(t, clientAddr)
		s.runText(t, page, east.section(page, "Open the peering port in east"))
		s.buildWest(t)
		west := s.meshHost(t, westClient)

		east.serve(east.host, "127.0.0.1", "8081", "hello from east\n")
		east.follow(page, "Start a mesh gateway in east")
		east.follow(page, "Export api in east")
		east.follow(page, "Generate a token in east")
		west.write("peering.token", east.run("cat peering.token"))
		west.follow(page, "Establish the peering in west")
		west.follow(page, "Call api from west")
		west.await("troubleshoot finds no fault", "lictor troubleshoot service web", `service "api" of peer "east" is exported and healthy`)

		west.follow(page, "Start a mesh gateway in east", clientAddr, westClient)
		east.follow(page, "Peer through mesh gateways")
		west.follow(page, "Peer through mesh gateways")
		east.follow(page, "Generate a token in east")
		west.write("peering.token", east.run("cat peering.token"))
		west.follow(page, "Establish the peering in west")
		for _, h := range []*meshHost{west, east} {
			h.await("the peering's connection passes the gateway on "+h.host.addr,
				`curl -s 127.0.0.1:19003/stats | grep '^cluster.server.dc1.peering.*upstream_cx_rx_bytes_total: [1-9]'`, "peering")
		}
		west.await("web still reaches api", callAPI, "hello from east")

		east.run("lictor config delete -kind=service-intentions -name=api")
		west.await("east denies web", callAPI, "RBAC: access denied")
		east.run("lictor services deregister -id=mesh-gateway")
		west.await("troubleshoot names the gateway", "lictor troubleshoot service web", "it is exported, but the peer has no mesh gateway")
		east.run("lictor config delete -kind=exported-services -name=default")
		west.await("troubleshoot names the export", "lictor troubleshoot service web", "the peer does not export it")
		expectText(t, east.run("lictor peering delete -name=west 2>&1"), "apply to the next peer of that name")
	})
}

// buildCluster follows production.md up to Prometheus, and points the site at the new cluster. It takes pairs of old and new text.
func (s *site) buildCluster(t *testing.T, pairs ...string) {
	page, err := os.ReadFile(repo + "/docs/operations/production.md")
	proccluster.Must(t, err)
	steps, _, found := strings.Cut(string(page), "**7. Install Prometheus")
	if !found {
		t.Fatal("production.md has no step 7 that installs Prometheus")
	}
	s.runText(t, "production.md", with(steps, pairs...))
	s.readCredentials(t)
}

// buildWest builds a second cluster in 10.1.0.0/24.
func (s *site) buildWest(t *testing.T) {
	servers := []string{"10.1.0.1", "10.1.0.2", "10.1.0.3"}
	records, err := os.ReadFile(s.hostsFile)
	proccluster.Must(t, err)
	for _, addr := range servers {
		records = fmt.Appendln(records, addr, westName)
	}
	proccluster.Must(t, os.WriteFile(s.hostsFile, records, 0o644))
	s.addHosts(t, append(servers, westClient)...)
	s.buildCluster(t, "10.0.0.", "10.1.0.", serversName, westName, "lictor-admin", "west-admin")
}

// runText runs a part of a page in the administrator's shell.
func (s *site) runText(t *testing.T, name, text string) {
	page, err := manual.Parse(name, text)
	proccluster.Must(t, err)
	s.shell.RunPage(t, page)
}
