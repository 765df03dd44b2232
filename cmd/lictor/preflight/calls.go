package preflight

import (
	"cmp"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

const wildcard = "*"

// A call is traffic from one service to another.
type call struct{ source, destination string }

func (c call) String() string { return c.source + " => " + c.destination }

type namedServices []struct{ Name string }

// A topology is the mesh traffic within the datacenter, as far as registrations and config entries declare it.
type topology struct {
	calls       []call
	nodes       map[string][]string // by service: the nodes whose proxies apply its intentions
	transparent bool                // some callers need not declare their upstreams
}

func (k *Cluster) topology() (*topology, error) {
	t := &topology{nodes: map[string][]string{}}
	proxies, err := k.proxies()
	if len(proxies) == 0 {
		return t, err
	}
	gatewayNodes := map[string][]string{}
	for _, p := range proxies {
		if p.ServiceKind == catalog.ConnectProxy {
			t.addSidecar(p, k.Datacenter)
		} else {
			gatewayNodes[p.ServiceName] = append(gatewayNodes[p.ServiceName], p.Node)
		}
	}
	global, globalErr := entries[struct{ Mode string }](k, configentry.ProxyDefaults)
	t.transparent = t.transparent || (len(global) > 0 && global[0].Mode == "transparent")
	return t, cmp.Or(err, globalErr, t.addGateways(k, gatewayNodes))
}

func (t *topology) addSidecar(p proxy, datacenter string) {
	service := p.ServiceProxy.DestinationServiceName
	t.nodes[service] = append(t.nodes[service], p.Node)
	t.transparent = t.transparent || p.ServiceProxy.Mode == "transparent"
	for _, u := range p.ServiceProxy.Upstreams {
		isLocal := u.DestinationPeer == "" && cmp.Or(u.Datacenter, datacenter) == datacenter
		if isLocal && u.DestinationType != "prepared_query" && !u.CentrallyConfigured {
			t.calls = append(t.calls, call{service, u.DestinationName})
		}
	}
}

// addGateways adds the services that registered gateways call or stand for. nodes has those of each gateway.
func (t *topology) addGateways(k *Cluster, nodes map[string][]string) (firstErr error) {
	if len(nodes) == 0 {
		return nil
	}
	addCalls := func(gateway string, services namedServices) {
		for _, s := range services {
			if nodes[gateway] != nil && s.Name != wildcard {
				t.calls = append(t.calls, call{gateway, s.Name})
			}
		}
	}
	for _, kind := range []string{configentry.TerminatingGateway, configentry.IngressGateway, configentry.HTTPRoute, configentry.TCPRoute} {
		all, err := entries[struct {
			Name              string
			Services, Parents namedServices
			Listeners, Rules  []struct{ Services namedServices }
		}](k, kind)
		firstErr = cmp.Or(firstErr, err)
		for _, e := range all {
			services := e.Services
			for _, part := range slices.Concat(e.Listeners, e.Rules) {
				services = append(services, part.Services...)
			}
			switch kind {
			case configentry.TerminatingGateway:
				for _, s := range services {
					t.nodes[s.Name] = append(t.nodes[s.Name], nodes[e.Name]...)
				}
			case configentry.IngressGateway:
				addCalls(e.Name, services)
			default:
				for _, gateway := range e.Parents {
					addCalls(gateway.Name, services)
				}
			}
		}
	}
	return firstErr
}

// servedOn returns the services whose intentions are applied on one of the nodes.
func (t *topology) servedOn(nodes []string) map[string]bool {
	wanted := map[string]bool{}
	for _, node := range nodes {
		wanted[node] = true
	}
	served := map[string]bool{}
	for service, on := range t.nodes {
		if slices.ContainsFunc(on, func(node string) bool { return wanted[node] }) {
			served[service] = true
		}
	}
	return served
}
