//go:build e2e && linux

package envoy

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/dataplaneclient"
	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// The node of all pods, which has no agent.
const podNode, podNodeID = "worker-1-virtual", "0b7f2c58-1e64-4a3d-8c19-5e6f7a8b9c02"

// A pod is a service instance that exists only in the catalog, with the stand-in for consul-dataplane.
type pod struct {
	*dataplaneclient.Client
	options  dataplaneclient.Options
	envoy    *envoyproc.Envoy
	app      *application
	upstream string // the address at which web reaches api

	upstreamPeer string // where that api is; the default is this cluster
}

func (p *pod) dial(string) (net.Conn, error) { return net.Dial("tcp", p.upstream) }

// register adds an instance and its sidecar through the leader. The pod will be told of one server only.
func (c *podCluster) register(service string, server *proccluster.Agent) *pod {
	c.t.Helper()
	p := c.newPod(service, server)
	c.addToCatalog(c.Leader(), service, p)
	return p
}

func (c *podCluster) newPod(service string, server *proccluster.Agent) *pod {
	return &pod{app: startApplication(c.t, "http"), options: dataplaneclient.Options{
		Address: hostOf(server), Port: grpcTLSPort, TLS: c.tls, NodeName: podNode, ProxyID: service + "-sidecar-proxy-0"}}
}

func (c *podCluster) addToCatalog(through *proccluster.Agent, service string, p *pod) {
	c.t.Helper()
	proxy := object{"DestinationServiceName": service, "DestinationServiceID": service + "-0", "LocalServicePort": p.app.port}
	if service == "web" {
		port := testport.Reserve(c.t)
		p.upstream, proxy["Upstreams"] = loopback(port), []object{{"DestinationName": "api", "DestinationPeer": p.upstreamPeer, "LocalBindPort": port}}
	}
	for _, s := range []object{
		{"Service": service, "ID": service + "-0", "Port": p.app.port},
		{"Service": service + "-sidecar-proxy", "ID": p.options.ProxyID, "Kind": "connect-proxy", "Port": testport.Reserve(c.t), "Proxy": proxy},
	} {
		must(c.t, through.Call("PUT", "/v1/catalog/register", object{
			"Node": podNode, "ID": podNodeID, "Address": "127.0.1.1", "NodeMeta": object{"synthetic-node": "true"}, "SkipNodeUpdate": true,
			"Service": with(s, object{"Address": "127.0.0.1"}),
			"Check":   object{"CheckID": fmt.Sprint("default/", s["ID"]), "Name": "ready", "Status": "passing", "ServiceID": s["ID"]}}, nil))
	}
}

// connect starts the pod's client and returns its bootstrap parameters.
func (c *podCluster) connect(p *pod) *dataplaneclient.Params {
	c.t.Helper()
	p.Client = dataplaneclient.Start(c.t, p.options)
	params, err := p.Bootstrap()
	must(c.t, err)
	return params
}

// launch starts the pod's client and its Envoy.
func (c *podCluster) launch(p *pod) *pod {
	c.t.Helper()
	params := c.connect(p)
	ads, err := p.ServeADS()
	must(c.t, err)
	p.envoy = envoyproc.NewWithBootstrap(c.t, p.options.ProxyID, func(admin string) ([]byte, error) { return p.EnvoyConfig(params, ads, admin) })
	must(c.t, p.envoy.Start())
	return p
}

func (p *pod) withToken(t token) *pod {
	p.options.Token = t.SecretID
	return p
}

// startPair starts api and web on one server with static tokens, and waits until they know all servers and a request flows.
func (c *podCluster) startPair(server *proccluster.Agent) (api, web *pod) {
	c.t.Helper()
	api, web = c.launch(c.register("api", server).withToken(c.newToken("api"))), c.launch(c.register("web", server).withToken(c.newToken("web")))
	c.awaitAllServers(api, web)
	awaitAllowed(c.t, web.dial, httpRequests())
	return api, web
}

func (c *podCluster) awaitAllServers(pods ...*pod) {
	c.t.Helper()
	want := []string{hostOf(c.Server(0)), hostOf(c.Server(1)), hostOf(c.Server(2))}
	for _, p := range pods {
		eventually(c.t, p.options.ProxyID+" knows all servers", proccluster.True(func() bool {
			s := p.Status()
			return s.Server != "" && slices.Equal(s.Known, want)
		}))
	}
}

// denialArrives denies web until a request is refused, and then allows it until one flows.
func (c *podCluster) denialArrives(through *proccluster.Agent, web *pod) {
	c.t.Helper()
	c.intend(through, "deny")
	awaitDenied(c.t, web.dial, httpRequests())
	c.intend(through, "allow")
	awaitAllowed(c.t, web.dial, httpRequests())
}

// awaitFailure waits until each pod has given up a server with an error that contains a text.
func (c *podCluster) awaitFailure(text string, pods ...*pod) {
	c.t.Helper()
	for _, p := range pods {
		eventually(c.t, fmt.Sprintf("%s gets the error %q", p.options.ProxyID, text), proccluster.True(func() bool {
			return strings.Contains(fmt.Sprint(p.Status().Failures), text)
		}))
	}
}

// requireUnmoved fails if a pod has ever given up a server.
func (c *podCluster) requireUnmoved(pods ...*pod) {
	c.t.Helper()
	for _, p := range pods {
		if failures := p.Status().Failures; len(failures) > 0 {
			c.t.Fatalf("%s changed its server: %v", p.options.ProxyID, failures)
		}
	}
}

// lookup sends one DNS query through a pod, and fails unless it gets a reply.
func (c *podCluster) lookup(p *pod, network, name string, recordType uint16) *dns.Msg {
	c.t.Helper()
	query, err := new(dns.Msg).SetQuestion(name, recordType).Pack()
	must(c.t, err)
	packed, err := p.ForwardDNS(network, query)
	must(c.t, err)
	reply := new(dns.Msg)
	must(c.t, reply.Unpack(packed))
	return reply
}

// answers fails unless a query has one answer, which contains a text.
func (c *podCluster) answers(p *pod, network string, question dns.Question, text string) error {
	c.t.Helper()
	if reply := c.lookup(p, network, question.Name, question.Qtype); len(reply.Answer) != 1 || !strings.Contains(reply.Answer[0].String(), text) {
		return fmt.Errorf("want one answer with %q, got:\n%v", text, reply)
	}
	return nil
}

func (c *podCluster) resolvesAPI(p *pod) error {
	c.t.Helper()
	return c.answers(p, "udp", dns.Question{Name: "api.service.consul.", Qtype: dns.TypeA}, "\t127.0.0.1")
}
