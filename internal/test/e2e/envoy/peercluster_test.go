//go:build e2e && linux

package envoy

import (
	"crypto"
	"fmt"
	"maps"
	"slices"
	"testing"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/proccluster"
)

// A peer is a cluster that can be peered. Its name is what its peers call it, and its datacenter is always dc1.
type peer struct {
	*mesh
	name        string
	cluster     *proccluster.Cluster
	caKey       crypto.Signer
	ca          *companyCA // nil without peerOptions.company
	trustDomain string
	gateway     *proxy // its mesh gateway, once that runs
}

type peerOptions struct {
	acls         bool
	defaultAllow bool
	production   bool       // three servers and a client agent, instead of one server that also serves the proxies
	clusterID    string     // the default is random
	company      *companyCA // signs the cluster's CA; the default is a self-signed one
}

func startPeer(t *testing.T, name string, o peerOptions) *peer {
	key, keyPEM, err := pki.NewKey()
	must(t, err)
	caConfig := object{"private_key": keyPEM}
	var ca *companyCA
	if o.company != nil {
		ca = newCompanyCA(t, name, o.company)
		key, caConfig = ca.key, object{"private_key": ca.keyPEM, "root_cert": ca.chainPEM}
	}
	if o.clusterID != "" {
		caConfig["cluster_id"] = o.clusterID
	}
	config := proccluster.Config{Servers: 1, Settings: object{"connect": object{"enabled": true, "ca_config": caConfig}, "default_intention_policy": "deny"}}
	if o.defaultAllow {
		config.Settings["default_intention_policy"] = "allow"
	}
	if o.acls {
		config.Token = managementToken
		config.Settings["acl"] = object{"enabled": true, "default_policy": "deny", "tokens": object{"initial_management": managementToken, "agent": managementToken}}
	}
	if o.production {
		config.Servers, config.Clients = 3, 1
	}
	c := proccluster.New(t, config)
	for _, s := range c.Servers {
		must(t, s.ReservePorts("grpc", "grpc_tls"))
	}
	for _, client := range c.Clients {
		must(t, client.ReservePorts("grpc"))
	}
	p := &peer{name: name, cluster: c, caKey: key, ca: ca,
		mesh: &mesh{options: options{acls: o.acls, drain: shortDrain}, Agent: c.Server(0), server: c.Server(0), t: t}}
	if o.production {
		p.Agent = c.Client(0)
	}
	c.Start()
	p.proxyDefaults(nil)
	for service, protocol := range services() {
		p.write("service-defaults", service, object{"Protocol": protocol})
	}
	eventually(t, "the CA signs certificates", func() error { return p.Call("GET", "/v1/agent/connect/ca/leaf/probe", nil, nil) })
	p.trustDomain = p.roots().TrustDomain
	return p
}

// in returns the peer for a subtest, at whose end the proxies that it starts are stopped.
func (p *peer) in(t *testing.T) *peer {
	sub, m := *p, *p.mesh
	sub.mesh, m.t, m.proxies = &m, t, slices.Clone(m.proxies)
	return &sub
}

// accept makes this cluster the acceptor of a peering, with mesh traffic on both sides.
func (p *peer) accept(dialer *peer) {
	p.t.Helper()
	establish(p.t, side{p.name, p.API, true}, side{dialer.name, dialer.API, true})
}

// A side is one end of a peering.
type side struct {
	name string
	api  *proccluster.API
	mesh bool
}

func establish(t *testing.T, acceptor, dialer side) {
	t.Helper()
	var created struct{ PeeringToken string }
	eventually(t, "the acceptor issues a token", func() error { // the servers must first agree on their features
		return acceptor.api.Call("POST", "/v1/peering/token", object{"PeerName": dialer.name, "Mesh": acceptor.mesh}, &created)
	})
	must(t, dialer.api.Call("POST", "/v1/peering/establish", object{"PeerName": acceptor.name, "PeeringToken": created.PeeringToken, "Mesh": dialer.mesh}, nil))
	awaitPeering(t, dialer.api, acceptor.name, "ACTIVE")
}

func awaitPeering(t *testing.T, api *proccluster.API, name, state string) {
	t.Helper()
	eventually(t, "the peering "+name+" is "+state, func() error {
		var peering struct{ State string }
		if err := api.Call("GET", "/v1/peering/"+name, nil, &peering); err != nil || peering.State == state {
			return err
		}
		return fmt.Errorf("it is %s", peering.State)
	})
}

func (p *peer) deletePeering(name string) {
	p.t.Helper()
	must(p.t, p.Call("DELETE", "/v1/peering/"+name, nil, nil))
}

// export replaces the exported services.
func (p *peer) export(consumers []string, names ...string) {
	p.t.Helper()
	var peers, exports []object
	for _, name := range consumers {
		peers = append(peers, object{"Peer": name})
	}
	for _, name := range names {
		exports = append(exports, object{"Name": name, "Consumers": peers})
	}
	p.write("exported-services", "default", object{"Services": exports})
}

// exportToWest exports the services, and more.
func (p *peer) exportToWest(more ...string) {
	p.t.Helper()
	p.export([]string{"west"}, slices.Concat(slices.Sorted(maps.Keys(services())), more)...)
}

// source returns a source of an intention. An empty peer means this cluster.
func source(peer, name, action string) object {
	return object{"Peer": peer, "Name": name, "Action": action}
}

// intend replaces the intentions of all services.
func (p *peer) intend(sources ...object) {
	p.t.Helper()
	for service := range services() {
		p.write("service-intentions", service, object{"Sources": sources})
	}
}

// admit defines further HTTP services, which west's web may call.
func (p *peer) admit(names ...string) {
	p.t.Helper()
	for _, name := range names {
		p.write("service-defaults", name, object{"Protocol": "http"})
		p.write("service-intentions", name, object{"Sources": []object{source("west", "web", "allow")}})
	}
}

func peerUpstreams(peer string, names ...string) []object {
	all := upstreams(names...)
	for _, u := range all {
		u["DestinationPeer"] = peer
	}
	return all
}

// A peering is east, which exports the services, and west, whose web may call them. So may east's own web.
type peering struct {
	east, west *peer
	services   map[string]*proxy
}

// startPeering starts east's mesh gateway and sidecars, and no proxy in west.
func startPeering(t *testing.T, o peerOptions) peering {
	p := peering{east: startPeer(t, "east", o), west: startPeer(t, "west", o)}
	p.east.accept(p.west)
	p.east.gateway = p.east.startGateway("mesh")
	p.startServices()
	return p
}

func (p *peering) startServices() {
	p.east.t.Helper()
	p.east.exportToWest()
	p.allowWeb()
	p.services = p.east.startServices()
}

func (p peering) allowWeb(more ...object) {
	p.east.t.Helper()
	p.east.intend(append(more, source("west", "web", "allow"), source("", "web", "allow"))...)
}

// run runs a subtest. Subtests share the clusters, so they run in order, and none runs after a failure.
func (p peering) run(name string, test func(*testing.T, peering)) {
	if parent := p.east.t; !parent.Failed() {
		parent.Run(name, func(t *testing.T) { test(t, peering{p.east.in(t), p.west.in(t), p.services}) })
	}
}

// startWeb starts a sidecar in west that has east's services as upstreams.
func (p peering) startWeb(more ...object) *proxy {
	p.west.t.Helper()
	return p.west.startSidecar(instance{service: "web", upstreams: append(peerUpstreams("east", "api", "rpc", "db"), more...)})
}

// disconnect breaks the connections to the servers' gRPC TLS ports, and refuses new ones until reconnect is called.
func (p *peer) disconnect() (reconnect func()) {
	p.t.Helper()
	rules := func(operation string) {
		for _, s := range p.cluster.Servers {
			for _, match := range []string{"--dport", "--sport"} {
				proccluster.Run(p.t, "iptables", "-w", operation, "INPUT", "-p", "tcp", match, fmt.Sprint(s.Ports["grpc_tls"]),
					"--tcp-flags", "RST", "NONE", "-j", "REJECT", "--reject-with", "tcp-reset")
			}
		}
	}
	rules("-I")
	return func() { rules("-D") }
}
