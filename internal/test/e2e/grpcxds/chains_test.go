//go:build e2e

package grpcxds

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const (
	callsPerChain = 30
	splitSample   = 300 // repetitions of a chain's first call that is split
)

// markerInstance is the destination of the route that shows that a chain has arrived.
var markerInstance = instance{"marker", "v1", catalog.Passing}

func TestDiscoveryChains(t *testing.T) {
	t.Parallel()
	a := startAgent(t, "allow")
	a.writeConfig(t, configentry.ProxyDefaults, "global", object{"Config": object{"protocol": "grpc"}})
	for _, i := range append(slices.Clone(instances), markerInstance) {
		a.startInstance(t, i)
	}
	port := testport.Reserve(t)
	a.startSidecar(t, object{"DestinationServiceName": "web", "Upstreams": []object{{"DestinationName": upstream, "LocalBindPort": port}}})
	proxy, identity, stream := fmt.Sprint("127.0.0.1:", port), a.tlsConfig(t, "web"), a.connectEnvoy(t)
	stream.SubscribeRoutes(upstream)

	forEachSeed(t, func(t *testing.T, r *rand.Rand, marker string) {
		m := randomChain(r)
		a.writeChain(t, m, marker)
		var calls []call
		for range callsPerChain {
			calls = append(calls, randomRoutedCall(r))
		}
		t.Run("grpc-go", func(t *testing.T) {
			a.awaitChain(t, stream, marker)
			checkRouting(t, stream.dialRoutes(t, upstream, identity), m, calls)
		})
		t.Run("proxy", func(t *testing.T) {
			proccluster.Eventually(t, "the proxy has the chain", proccluster.True(func() bool {
				conn := dial(t, proxy, nil)
				defer conn.Close()
				backend, _ := call{path: "/marker/" + marker}.send(t, conn)
				return backend == markerInstance.id()
			}))
			checkRouting(t, dial(t, proxy, nil), m, calls)
		})
		if t.Failed() {
			t.Logf("config entries: %s", toJSON(m))
		}
	})
}

// startInstance starts a backend that speaks mutual TLS itself, and registers it.
func (a *agent) startInstance(t *testing.T, i instance) {
	port := startBackend(t, i.id(), grpc.Creds(credentials.NewTLS(a.tlsConfig(t, i.service))))
	check(t, a.Call("PUT", "/v1/catalog/register", object{
		"Node": "backends", "Address": "127.0.0.1",
		"Service": object{"ID": i.id(), "Service": i.service, "Port": port, "Meta": object{"version": i.version}, "Connect": object{"Native": true}},
		"Check":   object{"Name": i.id(), "ServiceID": i.id(), "Status": i.status},
	}, nil))
}

// writeChain stores the model's entries until the test ends. The router, with the marker route, is written last.
func (a *agent) writeChain(t *testing.T, m *chainModel, marker string) {
	write := func(kind, name string, content any) {
		a.writeConfig(t, kind, name, content)
		t.Cleanup(func() { a.deleteConfig(t, kind, name) })
	}
	for _, service := range m.Services {
		if resolver := m.Resolvers[service]; resolver != nil {
			write(configentry.ServiceResolver, service, resolver)
		}
		if splitter := m.Splitters[service]; splitter != nil {
			write(configentry.ServiceSplitter, service, splitter)
		}
	}
	markerRoute := configentry.Route{
		Match:       &configentry.RouteMatch{HTTP: &configentry.HTTPMatch{PathExact: "/marker/" + marker}},
		Destination: &configentry.RouteDestination{Service: markerInstance.service},
	}
	write(configentry.ServiceRouter, upstream, configentry.Router{Routes: append([]configentry.Route{markerRoute}, m.Router.Routes...)})
}

// awaitChain waits until a stream has the marked chain with its endpoints. Endpoints carry no marker, and an earlier chain may have
// had others under the same name, so the stream must also hold everything that a new stream gets.
func (a *agent) awaitChain(t *testing.T, stream envoy, marker string) {
	stream.await(t, "the routes arrive", func() bool { return stream.Contains(adsclient.Routes, marker) })
	fresh := a.connectEnvoy(t)
	fresh.SubscribeRoutes(upstream)
	fresh.await(t, "a new stream has the routes and all endpoints", func() bool {
		for name, encoded := range fresh.Held[adsclient.Clusters] {
			if decode(t, encoded, &clusterv3.Cluster{}).EdsClusterConfig != nil && fresh.Held[adsclient.Endpoints][name] == "" {
				return false
			}
		}
		return fresh.Contains(adsclient.Routes, marker)
	})
	stream.await(t, "it has the same resources as a new stream", func() bool {
		for typeURL, resources := range fresh.Held {
			for name, encoded := range resources {
				if stream.Held[typeURL][name] != encoded {
					return false
				}
			}
		}
		return true
	})
}

func checkRouting(t *testing.T, conn *grpc.ClientConn, m *chainModel, calls []call) {
	sampled := slices.IndexFunc(calls, func(c call) bool { return len(m.shares(c)) > 1 })
	for i, c := range calls {
		n := 1
		if i == sampled {
			n = splitSample
		}
		counts, lastErr := map[string]int{}, error(nil)
		for range n {
			backend, err := c.send(t, conn)
			if status.Code(err) == codes.Unavailable {
				backend, lastErr, err = unavailable, err, nil
			}
			check(t, err)
			counts[backend]++
		}
		if shares := m.shares(c); !plausible(counts, n, shares) {
			t.Fatalf("%+v reached %v, want %+v; last error: %v", c, counts, shares, lastErr)
		}
	}
}

// plausible reports whether n requests could have been divided as the shares say. A backend gets at least the shares that it has to
// itself, and at most those that it is part of.
func plausible(counts map[string]int, n int, shares []share) bool {
	least, most := map[string]float64{}, map[string]float64{}
	for _, s := range shares {
		for _, backend := range s.backends {
			most[backend] += s.fraction
		}
		if len(s.backends) == 1 {
			least[s.backends[0]] += s.fraction
		}
	}
	for _, backend := range slices.Concat(slices.Collect(maps.Keys(counts)), slices.Collect(maps.Keys(least))) {
		observed := float64(counts[backend]) / float64(n)
		expected := min(max(observed, least[backend]), most[backend], 1)
		// By the Chernoff bound, correct weights exceed this with a probability below e^-25. A backend without a share always does.
		if float64(n)*divergence(observed, expected) > 25 {
			return false
		}
	}
	return true
}

// divergence is the Kullback-Leibler divergence between two probabilities.
func divergence(observed, expected float64) float64 {
	term := func(p, q float64) float64 {
		if p == 0 {
			return 0
		}
		return p * math.Log(p/q)
	}
	return term(observed, expected) + term(1-observed, 1-expected)
}
