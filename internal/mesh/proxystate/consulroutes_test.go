package proxystate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/topology"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

const (
	exposureLog = "exposes the Consul servers"
	noRoutes    = "[] []"
	allRoutes   = "[s1=192.0.2.1:8300 s2=192.0.2.2:8300] [dc2=g2]"
)

// consulServers is a datacenter whose servers run Consul at first, and a proxy that is a marked mesh gateway.
type consulServers struct {
	*cluster

	// cluster.mu guards these fields.
	lictor, federated bool // the servers run Lictor, with gateway federation
	members           []federationstate.Server
	failure           error // of the query for the gateways
}

func markedGateway() *catalog.Instance {
	return &catalog.Instance{Kind: catalog.MeshGatewayKind, Service: "web", Port: 8443, Meta: map[string]string{federationstate.ExposeMeta: "1"}}
}

func onConsulServers(t *testing.T, test func(*consulServers)) {
	inCluster(t, func(c *cluster) {
		s := &consulServers{cluster: c, members: []federationstate.Server{{Node: "s1", Address: "192.0.2.1:8300"}, {Node: "s2", Address: "192.0.2.2:8300"}}}
		c.editRoots = func(r *ca.Roots) { r.FromConsul, r.GatewayFederation = !s.lictor, s.federated }
		c.manager.Caller, c.manager.DNSDomains = s, []string{"consul."}
		c.manager.ConsulServers = func() (members []federationstate.Server) {
			c.update(func() { members = slices.Clone(s.members) })
			return members
		}
		view.Handle(c.manager.Views, topology.MeshServicesQuery, topology.Service{}.MeshServices)
		view.Handle(c.manager.Views, federationstate.GatewaysQuery, s.gateways)
		view.Handle(c.manager.Views, federationstate.RoutesQuery, func(*state.Tx, acl.Authorizer, *struct{}) (federationstate.Routes, uint64, error) {
			return federationstate.Routes{InEffect: true, Servers: []federationstate.Server{{Node: "n1", Address: "192.0.2.9:8300"}}}, 1, nil
		})
		s.addServer("s1", "192.0.2.1", 8300)
		s.addServer("s2", "192.0.2.2", 8300)
		c.register(markedGateway(), "old")
		test(s)
	})
}

// Call serves the list of datacenters.
func (s *consulServers) Call(_ context.Context, _ rpc.Header, _ string, _, reply any) error {
	*reply.(*[]string) = []string{"dc1"}
	return nil
}

// gateways includes the local datacenter, as Consul does.
func (s *consulServers) gateways(_ *state.Tx, az acl.Authorizer, _ *struct{}) (states acl.Listing[*federationstate.State], _ uint64, err error) {
	for _, n := range []string{"1", "2"} {
		if e := (&catalog.Entry{Node: &catalog.Node{Node: "g" + n}, Service: markedGateway()}); e.Readable(az) {
			states.Rows = append(states.Rows, &federationstate.State{Datacenter: "DC" + n, MeshGateways: []*catalog.Entry{e}})
		}
	}
	s.update(func() { err = s.failure })
	return states, 1, err
}

func (s *consulServers) addServer(node, address string, port int) {
	s.apply(&catalog.Register{Node: node, Address: address, Service: &catalog.Instance{ID: "consul", Service: "consul", Port: port}})
}

// replaceServers changes the product of the servers. The registration wakes the query of the roots.
func (s *consulServers) replaceServers(lictor, federated bool) {
	s.update(func() { s.lictor, s.federated = lictor, federated })
	s.apply(&catalog.Register{Node: fmt.Sprint("cutover-", lictor, federated), Address: "192.0.2.99"})
}

func (s *consulServers) connectGateway(id Identity) *proxy {
	p := s.connect(id)
	p.describe = describeRoutes
	return p
}

// describeRoutes lists the exposed servers, and the gateways that lead to the servers of other datacenters.
func describeRoutes(s *Snapshot, err error) string {
	if s == nil {
		return describe(s, err)
	}
	var servers, remotes []string
	for _, server := range s.MeshGateway.Federation.Servers {
		servers = append(servers, fmt.Sprintf("%s=%s:%d", server.Node, server.Endpoint.Node.Address, server.Endpoint.Service.Port))
	}
	for _, remote := range s.MeshGateway.Federation.Remotes {
		for _, e := range remote.Gateways {
			remotes = append(remotes, remote.Datacenter+"="+e.Node.Node)
		}
	}
	return fmt.Sprint(servers, remotes)
}

func (s *consulServers) expectExposureLogs(want int) {
	s.Helper()
	if got := strings.Count(s.logged.String(), exposureLog); got != want {
		s.Errorf("logged the exposure %d times, want %d:\n%s", got, want, &s.logged)
	}
}

func TestMarkedGatewayRoutesToConsulServers(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		p := s.connectGateway(Identity{Token: "old"})
		p.expect(allRoutes) // never without them
		p.close()
		s.connectGateway(Identity{Token: "old"}).expect(allRoutes)
		s.expectExposureLogs(1)
	})
}

func TestConsulServerMustBeInCatalogAndGossip(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		s.addServer("database", "192.0.2.66", 5432)
		s.addServer("alias", "192.0.2.3", 8300)
		s.update(func() { s.members = append(s.members, federationstate.Server{Node: "s3", Address: "192.0.2.3:8300"}) })
		p := s.connectGateway(Identity{Token: "old"})
		p.expect(allRoutes)
		s.addServer("s2", "192.0.2.2", 22)
		p.expect("[s1=192.0.2.1:8300] [dc2=g2]")
		s.addServer("s2", "192.0.2.22", 8300)
		p.expect()
		s.update(func() { s.members[1].Address = "192.0.2.22:8300" })
		p.expect("[s1=192.0.2.1:8300 s2=192.0.2.22:8300] [dc2=g2]")
		s.update(func() { s.members = s.members[1:] })
		p.expect("[s2=192.0.2.22:8300] [dc2=g2]")
		s.expectExposureLogs(1)
	})
}

func TestUnmarkedGatewayExposesNoConsulServer(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		gateway := markedGateway()
		gateway.Meta = nil
		s.register(gateway, "old")
		s.connectGateway(Identity{Token: "old"}).expect(noRoutes)
		s.expectExposureLogs(0)
	})
}

// The roots of this fixture have no origin, like those of servers before 0.7.0.
func TestLeftoverMarkExposesNoLictorServer(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		s.replaceServers(true, false)
		s.connectGateway(Identity{Token: "old"}).expect(noRoutes)
		s.expectExposureLogs(0)
	})
}

func TestRoutesFollowCutoverAndRollback(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		p := s.connectGateway(Identity{Token: "old"})
		p.expect(allRoutes)
		s.replaceServers(true, true)
		p.expect("[n1=192.0.2.9:8300] []")
		s.replaceServers(false, false)
		p.expect(allRoutes)
		s.replaceServers(true, false)
		p.expect(noRoutes)
	})
}

func TestGatewayIsConfiguredWhileConsulWithholdsRoutes(t *testing.T) {
	for _, code := range []rpc.Code{rpc.PermissionDenied, rpc.Internal, rpc.NotImplemented, rpc.Limited, rpc.NoLeader} {
		t.Run(string(code), func(t *testing.T) {
			onConsulServers(t, func(s *consulServers) {
				s.update(func() { s.failure = rpc.Errorf(code, "no routes") })
				p := s.connectGateway(Identity{Token: "old"})
				p.expect(noRoutes)
				s.expectExposureLogs(0)
				s.update(func() { s.failure = nil })
				p.expect(allRoutes)
				s.update(func() { s.failure = rpc.Errorf(code, "no routes") })
				p.expect()
			})
		})
	}
}

func TestWeakerTokenDoesNotRemoveRoutesToConsulServers(t *testing.T) {
	onConsulServers(t, func(s *consulServers) {
		s.update(func() { s.tokens["new"] = writeWeb })
		p := s.connectGateway(Identity{Token: "new", Presented: true})
		p.expect(allRoutes)
		s.update(func() { delete(s.tokens, "old") })
		p.expect()
		s.update(func() { s.members = s.members[:1] })
		p.expect("[s1=192.0.2.1:8300] [dc2=g2]")
	})
}
