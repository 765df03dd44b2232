//go:build bench && linux

package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/adsclient"
)

// BenchmarkXDS measures the time from the start of a catalog write until the last of 1,000 proxies has the changed endpoint.
// The proxies belong to 100 services with a token each, and connect to one of three servers. Each has the same five upstreams
// with 20 instances.
func BenchmarkXDS(b *testing.B) {
	const proxies, services, upstreamCount, instances = 1000, 100, 5, 20
	s := startCluster(b, 3, "")[0]
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	register := func(node, address, service string, upstreams []object) {
		check(b, s.put("/v1/catalog/register", object{"Node": node, "Address": address, "Service": object{
			"Kind": "connect-proxy", "ID": "proxy", "Service": service + "-sidecar-proxy", "Port": 21000,
			"Proxy": object{"DestinationServiceName": service, "LocalServicePort": 8080, "Upstreams": upstreams}}}, new(bool)))
	}
	var upstreams []object
	for u := range upstreamCount {
		name := fmt.Sprint("db", u)
		upstreams = append(upstreams, object{"DestinationName": name, "LocalBindPort": 9000 + u})
		for i := range instances {
			register(fmt.Sprint(name, "-", i), fmt.Sprint("192.0.2.", u*instances+i), name, nil)
		}
	}
	var clients []*adsclient.Client
	for n := range services {
		name := fmt.Sprint("web", n)
		var token struct{ SecretID string }
		check(b, s.put("/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": name}}}, &token))
		for i := range proxies / services {
			node := fmt.Sprint(name, "-", i)
			register(node, "198.51.100.1", name, upstreams)
			clients = append(clients, adsclient.Dial(ctx, b, adsclient.Options{Target: s.Addr("grpc"), ID: "proxy", Node: node, Token: token.SecretID}))
		}
	}
	awaitAll := func(typeURL, text string) {
		var wg sync.WaitGroup
		errs := make([]error, len(clients))
		for i, c := range clients {
			wg.Go(func() { errs[i] = c.Await(typeURL, text) })
		}
		wg.Wait()
		check(b, errors.Join(errs...))
	}
	awaitAll(adsclient.Listeners, "public_listener")
	awaitAll(adsclient.Endpoints, "192.0.2.0")

	defer s.startProfile(b)()
	var took []time.Duration
	cpu := cpuSeconds(b, s.PID())
	for b.Loop() {
		start, address := time.Now(), fmt.Sprint("203.0.113.", 100+len(took)%100)
		register("db0-0", address, "db0", nil)
		awaitAll(adsclient.Endpoints, address)
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(took[len(took)-1].Milliseconds()), "max-ms")
	b.ReportMetric(1000*(cpuSeconds(b, s.PID())-cpu)/float64(len(took)), "server-cpu-ms/op")
	b.ReportMetric(peakMiB(b, s.PID()), "server-MiB")
}
