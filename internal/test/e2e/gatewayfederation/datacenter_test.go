//go:build e2e && linux

package gatewayfederation

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

const (
	managementToken  = "11111111-0000-4000-8000-000000000000"
	replicationToken = "22222222-0000-4000-8000-000000000000"
	gatewayToken     = "33333333-0000-4000-8000-000000000000"
	sidecarToken     = "44444444-0000-4000-8000-000000000000"

	edgeAddress = "10.0.0.10"
	gatewayPort = "8443"
)

// An agentCA signs the agents' certificates.
type agentCA struct {
	key  crypto.Signer
	cert *x509.Certificate
	file string
}

func newAgentCA(t testing.TB) *agentCA {
	key, _, err := pki.NewKey()
	proccluster.Must(t, err)
	template := newTemplate("agent CA")
	template.IsCA, template.KeyUsage = true, x509.KeyUsageCertSign
	text, err := pki.Sign(template, template, key.Public(), key)
	proccluster.Must(t, err)
	cert, err := pki.ParseCertificate(text)
	proccluster.Must(t, err)
	return &agentCA{key, cert, writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), text)}
}

func newTemplate(name string) *x509.Certificate {
	return &x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
}

func writeFile(t testing.TB, path, text string) string {
	t.Helper()
	proccluster.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// newAgent configures an agent with the default ports, verified TLS, encrypted gossip, and ACLs that deny by default.
func (ca *agentCA) newAgent(t testing.TB, n *namespace, id identity) *proccluster.Agent {
	a := proccluster.NewAgent(t, id.node)
	key, keyPEM, err := pki.NewKey()
	proccluster.Must(t, err)
	name := id.role + "." + id.datacenter + ".consul"
	template := newTemplate(name)
	template.DNSNames, template.ExtKeyUsage = []string{name, id.node + "." + name}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	cert, err := pki.Sign(template, ca.cert, key.Public(), ca.key)
	proccluster.Must(t, err)
	tokens := object{"agent": managementToken}
	if id.role == "server" && id.datacenter == "dc1" {
		tokens["initial_management"] = managementToken
	} else if id.role == "server" {
		tokens["replication"] = replicationToken
	}
	a.Set(object{
		"datacenter": id.datacenter, "primary_datacenter": "dc1", "server": id.role == "server", "bind_addr": id.address, "client_addr": id.address,
		"encrypt": strings.Repeat("A", 43) + "=", "connect": object{"enabled": true},
		"acl": object{"enabled": true, "default_policy": "deny", "enable_token_replication": true, "tokens": tokens},
		"tls": object{"internal_rpc": object{"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true, "ca_file": ca.file,
			"cert_file": writeFile(t, filepath.Join(a.WorkDir, "cert.pem"), cert), "key_file": writeFile(t, filepath.Join(a.WorkDir, "key.pem"), keyPEM)}},
	})
	a.Ports = map[string]int{"http": 8500, "dns": 8600, "server": 8300, "serf_lan": 8301, "serf_wan": 8302, "grpc": 8502, "grpc_tls": -1}
	a.Name, a.Wrapper, a.API = id.node+"."+id.datacenter, n.wrapper(), n.api("http://"+a.Addr("http")).WithToken(managementToken)
	return a
}

// An identity describes an agent.
type identity struct {
	node, datacenter, address string
	role                      string // server or client
}

// A datacenter has servers in one namespace. Its client agent and proxies are in another, the edge.
type datacenter struct {
	name       string
	inner      *namespace
	edge       *namespace
	servers    []*proccluster.Agent
	client     *proccluster.Agent
	gateway    *envoyproc.Envoy
	sidecar    *envoyproc.Envoy // nil unless the federation has mesh services
	wanAddress string           // of the gateway
}

func (f *federation) newDatacenter(name string, servers int) *datacenter {
	t := f.t
	d := &datacenter{name: name, inner: newNamespace(t), edge: newNamespace(t)}
	var addresses []string
	for i := range servers {
		addresses = append(addresses, fmt.Sprint("10.0.0.", i+1))
	}
	d.inner.link(t, addresses, d.edge, edgeAddress)
	d.wanAddress = d.edge.joinWAN(t)
	for i, address := range addresses {
		s := f.ca.newAgent(t, d.inner, identity{fmt.Sprint("s", i+1), name, address, "server"})
		s.Set(object{"bootstrap_expect": servers, "retry_join": slices.Delete(slices.Clone(addresses), i, i+1),
			"connect":     object{"enabled": true, "enable_mesh_gateway_wan_federation": true},
			"performance": object{"raft_multiplier": 2}, "autopilot": object{"server_stabilization_time": "1s"}})
		s.Set(f.serverSettings)
		if name != "dc1" {
			s.Set(object{"primary_gateways": []string{primaryGatewayName + ":" + gatewayPort}, "primary_gateways_interval": "1s"})
			s.Wrapper = withHostsFile(s.Wrapper, f.hostsFile)
		}
		d.servers = append(d.servers, s)
	}
	if name != "dc1" {
		d.inner.joinWAN(t)
	}
	d.client = f.ca.newAgent(t, d.edge, identity{"c1", name, edgeAddress, "client"})
	d.client.Set(object{"retry_join": addresses})
	d.gateway = d.newEnvoy(t, "mesh-gateway", gatewayToken, "-gateway=mesh", "-register", "-expose-servers",
		"-address="+edgeAddress+":"+gatewayPort, "-wan-address="+d.wanAddress+":"+gatewayPort, "--", "--file-flush-interval-msec", "100")
	return d
}

// newEnvoy prepares an Envoy on the client agent.
func (d *datacenter) newEnvoy(t testing.TB, proxyID, token string, flags ...string) *envoyproc.Envoy {
	agent := *d.client
	agent.API = agent.WithToken(token)
	e := envoyproc.New(t, &agent, proxyID, append([]string{"-grpc-addr=" + agent.Addr("grpc")}, flags...)...)
	e.Name, e.API = e.Name+" in "+d.name, d.edge.api(e.URL)
	return e
}

func (d *datacenter) agents() []*proccluster.Agent { return append(slices.Clone(d.servers), d.client) }

func (d *datacenter) runningServers() []*proccluster.Agent {
	return slices.DeleteFunc(slices.Clone(d.servers), func(s *proccluster.Agent) bool { return !s.Running() })
}

// kill ends all processes at once, as a power failure does.
func (d *datacenter) kill() {
	for _, a := range d.agents() {
		a.Kill()
	}
	d.gateway.Kill()
	if d.sidecar != nil {
		d.sidecar.Kill()
	}
}

// allowEgress decides whether a secondary's servers can reach the WAN without their gateway.
func (d *datacenter) allowEgress(t testing.TB, allow bool) {
	t.Helper()
	d.inner.run(t, "iptables -w -F OUTPUT")
	if !allow {
		d.inner.run(t, "iptables -w -A OUTPUT -o wan -j DROP")
	}
}

// moveGateway stops the gateway, and gives it another WAN address for its next start.
func (d *datacenter) moveGateway(t testing.TB) {
	t.Helper()
	d.gateway.Kill()
	former := d.wanAddress
	d.wanAddress = d.edge.newWANAddress(t)
	d.gateway.Args[slices.Index(d.gateway.Args, "-wan-address="+former+":"+gatewayPort)] = "-wan-address=" + d.wanAddress + ":" + gatewayPort
}
