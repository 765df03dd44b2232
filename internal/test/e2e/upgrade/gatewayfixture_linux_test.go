//go:build e2e

package upgrade

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// firstWithGatewayFederation is the first release that stores federation states.
const firstWithGatewayFederation = "0.10.0"

// A gatewayFixture is a federation of two servers that reach each other only through mesh gateways.
type gatewayFixture struct {
	t                  *testing.T
	release            release
	primary, secondary *agent
}

// newGatewayFixture configures the servers, whose data directories are in dir, and starts their gateways.
func newGatewayFixture(t *testing.T, r release, dir, bindAddr string) gatewayFixture {
	ca := newAuthority(t)
	f := gatewayFixture{t, r, newAgent(t, dir, "primary", ca.config("server", "dc1"), object{"server": true, "bootstrap": true}), newSecondary(dir, ca)}
	delete(f.secondary.Settings, "retry_join_wan")
	for _, s := range f.servers() {
		s.Set(object{"bind_addr": bindAddr, "advertise_addr_wan": "127.0.65.9", // nothing listens on the latter
			"connect": object{"enabled": true, "enable_mesh_gateway_wan_federation": true}, "primary_gateways_interval": "1s"})
	}
	for _, s := range f.servers() {
		f.startGateway(fmt.Sprint(f.gatewayHost(), ":", f.gatewayPort(s)))
	}
	return f
}

func (f gatewayFixture) servers() []*agent { return []*agent{f.primary, f.secondary} }

// gatewayHost is stored in the fixture, so it is fixed. Each release has its own, because their tests run in parallel.
func (f gatewayFixture) gatewayHost() string { return "127." + f.release.Version }

func (f gatewayFixture) gatewayPort(s *agent) int {
	if s == f.primary {
		return 8443
	}
	return 8444
}

// startGateway runs a stand-in for a mesh gateway until the test ends. It forwards each connection to the server that its SNI names.
func (f gatewayFixture) startGateway(address string) {
	l, err := net.Listen("tcp", address)
	proccluster.Must(f.t, err)
	f.t.Cleanup(func() { l.Close() })
	servers := map[string]string{"dc1.consul": f.primary.Addr("server"), "dc2.consul": f.secondary.Addr("server")}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go forwardBySNI(conn, servers)
		}
	}()
}

// A helloReader lets crypto/tls parse a ClientHello, and discards its response.
type helloReader struct {
	net.Conn
	r io.Reader
}

func (h helloReader) Read(p []byte) (int, error) { return h.r.Read(p) }
func (helloReader) Write(p []byte) (int, error)  { return len(p), nil }

// forwardBySNI returns when the server closes the connection.
func forwardBySNI(conn net.Conn, servers map[string]string) {
	defer conn.Close()
	var hello bytes.Buffer
	var domain string
	_ = tls.Server(helloReader{conn, io.TeeReader(conn, &hello)}, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		_, domain, _ = strings.Cut(h.ServerName, "server.")
		return nil, errors.ErrUnsupported // ends the handshake
	}}).Handshake()
	if servers[domain] == "" {
		return
	}
	server, err := net.Dial("tcp", servers[domain])
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, io.MultiReader(&hello, conn))
		server.Close()
	}()
	_, _ = io.Copy(conn, server)
}

func (f gatewayFixture) start(binary string) {
	f.t.Helper()
	for _, s := range f.servers() {
		s.start(binary)
	}
	for _, s := range f.servers() {
		s.waitReady()
	}
}

func (f gatewayFixture) kill() {
	for _, s := range f.servers() {
		s.Kill()
	}
}

// registerGateways adds a gateway to each datacenter, and waits until both datacenters have stored both.
func (f gatewayFixture) registerGateways(id string) {
	f.t.Helper()
	for _, s := range f.servers() {
		s.must("PUT /v1/catalog/register", fmt.Sprintf(`{"Node": "gateway", "Address": %[2]q,
			"Service": {"ID": %[1]q, "Service": "gateway", "Kind": "mesh-gateway", "Port": %[3]d, "Meta": {"consul-wan-federation": "1"},
				"TaggedAddresses": {"wan": {"Address": %[2]q, "Port": %[3]d}}},
			"Check": {"CheckID": %[1]q, "Name": "listening", "ServiceID": %[1]q, "Status": "passing"}}`, id, f.gatewayHost(), f.gatewayPort(s)))
	}
	f.waitForGateways(id)
}

func (f gatewayFixture) waitForGateways(id string) {
	f.t.Helper()
	for _, s := range f.servers() {
		for _, datacenter := range []string{"dc1", "dc2"} {
			s.waitFor("/v1/internal/federation-state/"+datacenter, `"CheckID":"`+id+`"`)
		}
	}
}

// verifyFederation waits until the feature is in effect, and each server forwards requests to the other.
func (f gatewayFixture) verifyFederation() {
	f.t.Helper()
	for _, s := range f.servers() {
		s.waitFor(gatewayStatus, `"InEffect":true`)
	}
	f.primary.waitFor("/v1/catalog/nodes?dc=dc2", `"Node":"secondary"`)
	f.secondary.waitFor("/v1/catalog/nodes?dc=dc1", `"Node":"primary"`)
}

// storedBy returns the state of one of the fixture's servers.
func storedBy(t *testing.T, files archive, server string) tables {
	t.Helper()
	state := decodeSnapshot(t, files[server+".snap"]).stable(server)
	if n := len(state["federation-states"]); n != 2 {
		t.Fatalf("the fixture of %s has %d federation states, want 2", server, n)
	}
	return state.withoutMeshCA()
}

func TestGenerateFixturesOfGatewayFederation(t *testing.T) {
	if !*generate {
		t.Skip("run by make upgrade-fixtures")
	}
	r := proccluster.Previous()
	dir := t.TempDir()
	f := newGatewayFixture(t, r, dir, "127.0.65.5") // see fixture.generate
	f.secondary.Set(object{"primary_gateways": []string{fmt.Sprint(f.gatewayHost(), ":", f.gatewayPort(f.primary))}})
	f.start(previousBinary)
	f.registerGateways(string(inSnapshot))
	f.secondary.waitFor("/v1/agent/connect/ca/leaf/app", "BEGIN CERTIFICATE")
	for _, s := range f.servers() {
		s.snapshot() // also takes a Raft snapshot
	}
	f.registerGateways(string(inLog))
	f.verifyFederation()
	for _, s := range f.servers() {
		if snapshot, last := s.raftIndexes(); snapshot == 0 || snapshot == last {
			t.Fatalf("%s lacks a Raft snapshot or a log tail: snapshot at %d, log ends at %d", s.Name, snapshot, last)
		}
	}
	f.kill()
	files := readTree(t, dir)

	f.start(previousBinary)
	for _, s := range f.servers() {
		files[s.Name+".snap"] = s.snapshot()
	}
	files.save(t, archivePath(r.Version, "gateways"))
}

// The secondary has no primary_gateways here, so only the stored federation states lead to the other datacenter.
func TestReleasedGatewayFederationOpens(t *testing.T) {
	forEachRelease(t, firstWithGatewayFederation, func(t *testing.T, r release) {
		files := loadArchive(t, r.Version, "gateways")
		f := newGatewayFixture(t, r, files.extract(t), "127.0.0.1")
		f.start(proccluster.Binary())
		f.verifyFederation()
		f.waitForGateways(string(inSnapshot))
		f.waitForGateways(string(inLog))
		for _, s := range f.servers() {
			proccluster.Must(t, compare(s.tables().stable(s.Name), storedBy(t, files, s.Name)))
		}

		f.registerGateways("upgraded")
		f.kill()
		f.start(previousBinary)
		f.verifyFederation()
		f.waitForGateways("upgraded")
	})
}

func TestReleasedFederationStatesRestore(t *testing.T) {
	forEachRelease(t, firstWithGatewayFederation, func(t *testing.T, r release) {
		files := loadArchive(t, r.Version, "gateways")
		server := newAgent(t, t.TempDir(), "primary", object{"server": true, "bootstrap": true}) // without the key, it writes no state of its own
		server.start(proccluster.Binary())
		server.waitReady()
		server.must("PUT /v1/snapshot", string(files["primary.snap"]))
		server.waitReady()
		proccluster.Must(t, compare(server.tables(), tables{"federation-states": storedBy(t, files, "primary")["federation-states"]}))
		server.expectFeature("gateway-federation")
	})
}
