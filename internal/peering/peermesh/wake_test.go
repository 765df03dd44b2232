package peermesh

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

type generator struct{ *rand.Rand }

func (g generator) pick(from ...string) string { return from[g.IntN(len(from))] }
func (g generator) service() string            { return g.pick("api", "api", "db") }
func (g generator) peer() string               { return g.pick("a", "a", "b") }
func (g generator) status() string             { return g.pick(catalog.Passing, catalog.Critical) }

func (g generator) catalogCommand() state.Command {
	node := g.pick("n", "m")
	switch g.IntN(8) {
	case 0:
		return &catalog.Deregister{Node: node, ServiceID: g.pick("", "api", "api-proxy", "db-proxy", "consul", "gateway")}
	case 1:
		return &catalog.Register{Node: node, Address: g.pick("192.0.2.1", "192.0.2.2"),
			Checks: []*catalog.Check{{Node: node, CheckID: "node", Status: g.status()}}}
	case 2:
		return register(node, g.status(), catalog.Instance{Service: "consul", Meta: map[string]string{"grpc_tls_port": g.pick("8503", "8504", "")}})
	case 3:
		return register(node, g.status(), catalog.Instance{Service: "gateway", Kind: g.pick(catalog.MeshGatewayKind, catalog.TerminatingGateway)})
	case 4:
		return register(node, g.status(), catalog.Instance{Service: g.service()})
	}
	return sidecar(node, g.service(), g.status())
}

func (g generator) entryCommand() state.Command {
	switch g.IntN(9) {
	case 0:
		return entry("service-defaults", g.service(), `"Protocol": %q`, g.pick("tcp", "http"))
	case 1:
		return entry("proxy-defaults", "global", `"Config": {"protocol": %q}`, g.pick("tcp", "http"))
	case 2:
		return entry("service-resolver", "api", "%s", g.pick(`"Redirect": {"Service": "db"}`, `"Failover": {"*": {"Service": "db"}}`))
	case 3:
		return entry("service-router", "api", `"Routes": [{"Destination": {"Service": "db"}}]`)
	case 4:
		return entry("terminating-gateway", "gateway", `"Services": [{"Name": %q}]`, g.pick("api", "db", "*"))
	case 5, 6:
		return entry("exported-services", "default", `"Services": [{"Name": %q, "Consumers": [{"Peer": %q}]}]`, g.pick("api", "db", "*"), g.peer())
	}
	all := [][2]string{{"service-defaults", "api"}, {"service-defaults", "db"}, {"service-resolver", "api"}, {"service-router", "api"},
		{"proxy-defaults", "global"}, {"exported-services", "default"}, {"terminating-gateway", "gateway"}}
	e := all[g.IntN(len(all))]
	return &configentry.Delete{Kind: e[0], Name: e[1], Version: configentry.CommandVersion}
}

func (g generator) peeringCommand(tx *state.Tx) state.Command {
	id, hash := g.peer(), peering.Hash("secret")
	p := peering.Find(tx, id)
	switch n := g.IntN(20); {
	case n == 0:
		return &peering.Delete{ID: id}
	case n == 1:
		return &peering.Terminate{ID: id, StreamHash: hash}
	case n == 2:
		return &peering.Initialize{Identity: peering.Identity{ServerName: "near"}}
	case n == 3:
		return &peering.SetRoute{Route: peering.Route{ID: id, Peer: id, Addresses: []string{"route:1"}[:g.IntN(2)]}}
	case n == 4:
		return setRoot(rootPEM(g.pick("rsa", "p384")))
	case n == 5 || p == nil || p.State == peering.Terminated:
		return &peering.Establish{StreamSecret: "secret",
			Peering: peering.Peering{ID: id, Name: id, PeerID: id, Mesh: g.IntN(4) > 0, PeerServerAddresses: []string{"server:1"}}}
	case p.State != peering.Active:
		return &peering.Connect{ID: id, StreamHash: hash}
	case n == 6:
		return &peering.Import{ID: id, Stream: p.Stream, Status: new(peering.StreamStatus), Addresses: []string{g.pick("a:1", "b:1")}}
	case n == 7:
		return &peering.Import{ID: id, Stream: p.Stream, Put: []*peering.Instance{{Node: "n", Service: g.service(), ID: "id"}}}
	}
	return &peering.Import{ID: id, Stream: p.Stream, Mesh: g.meshImport()}
}

func (g generator) meshImport() *peering.MeshImport {
	trust := &catalog.PeerTrust{TrustDomains: []string{g.pick("x.consul", "x.consul", "y.consul")}}
	switch n := g.IntN(10); {
	case n == 0:
		return &peering.MeshImport{HasPeer: true}
	case n == 1:
		return &peering.MeshImport{Delete: []string{g.service()}}
	case n < 6:
		return &peering.MeshImport{HasPeer: true, Trust: trust, Gateways: []catalog.PeerGateway{{Node: "n", Status: g.status()}, {Node: "m"}}[:g.IntN(3)]}
	}
	return &peering.MeshImport{Put: []catalog.PeerService{{Service: g.pick("api", "API", "db"), Protocol: g.pick("tcp", "http"), Healthy: g.IntN(2) == 0}}}
}

// A probe evaluates a query. Its index is 0 if it has none.
type probe func(tx *state.Tx) (result string, index uint64)

func probeOf[A, R any](query func(*state.Tx, acl.Authorizer, *A) (R, uint64, error), args A) probe {
	return func(tx *state.Tx) (string, uint64) {
		result, index, err := query(tx, acl.AllowAll(), &args)
		return string(must(json.Marshal(must(result, err)))), max(index, 1)
	}
}

func probes(t *testing.T) map[string]probe {
	callers, evaluator := Service{Datacenter: "dc1"}.Callers, Evaluator{Datacenter: "dc1"}
	many := []string{"api", "db"}
	for i := range catalog.MaxWatchedNames {
		many = append(many, fmt.Sprint(i))
	}
	exported := func(e Evaluator, names []string) probe {
		return func(tx *state.Tx) (string, uint64) {
			services, _ := e.Services(tx, names)
			fresh, _ := (&Evaluator{Datacenter: "dc1"}).Services(tx.Unwatched(), names[:2]) // the others are no mesh services
			got, want := string(must(json.Marshal(services))), string(must(json.Marshal(fresh)))
			if got != want {
				t.Fatalf("the evaluator has %s, and a new one %s", got, want)
			}
			return got, 0
		}
	}
	return map[string]probe{
		"Peers": probeOf(Peers, struct{}{}), "Imports": probeOf(Imports, struct{}{}), "Import": probeOf(OneImport, Name{"a", "api"}),
		"Gateways": probeOf(Gateways, "a"), "Exports": probeOf(Exports, struct{}{}), "Routes": probeOf(ServerRoutes, struct{}{}),
		"Callers of api": probeOf(callers, "api"), "Callers of db": probeOf(callers, "db"),
		"connect":      probeOf(instances().Instances, catalog.ServiceHealth{Service: "api", Connect: true, Peer: "a", Imported: true}),
		"virtual IP":   probeOf(instances().VirtualAddress, catalog.VirtualAddress{Service: "api", Peer: "a"}),
		"few exports":  exported(evaluator, many[:2]),
		"many exports": exported(evaluator, many),
		"exported names": func(tx *state.Tx) (string, uint64) {
			names, index := configentry.ExportedTo(tx, "a")
			return fmt.Sprint(names), max(index, 1)
		},
		"own trust and gateways": func(tx *state.Tx) (string, uint64) {
			return string(must(json.Marshal([]any{must(TrustFor(tx, "dc1", "a")), peering.Gateways(tx, nil)}))), 0
		},
	}
}

// A subscriber misses a change unless the query's watch fires and its index rises.
func TestEveryChangeWakesItsQueriesAndRaisesTheirIndex(t *testing.T) {
	type observation struct {
		result string
		index  uint64
		watch  *state.WatchSet
	}
	changes := map[string]int{}
	for seed := range uint64(8) {
		log, g := newLog(t, new(peering.SetRoute)), generator{rand.New(rand.NewPCG(seed, 121))}
		all, last := probes(t), map[string]observation{}
		for step := range 300 {
			command := []state.Command{g.catalogCommand(), g.entryCommand(), g.peeringCommand(log.DB().Read())}[g.IntN(3)]
			_, _ = log.Apply(t.Context(), command) // some config entries contradict each other
			for name, p := range all {
				tx := log.DB().Read()
				result, index := p(tx)
				old, known := last[name]
				if known && result != old.result {
					if changes[name]++; !old.watch.Fired() || (index > 0 && index <= old.index) {
						t.Fatalf("seed %d, step %d: %T%+[3]v changed %s from %s at %d to %s at %d; woken: %t",
							seed, step, command, name, old.result, old.index, result, index, old.watch.Fired())
					}
				}
				last[name] = observation{result, index, tx.Watch()}
			}
		}
	}
	for name := range probes(t) {
		if changes[name] < 10 {
			t.Errorf("%s changed only %d times", name, changes[name])
		}
	}
}
