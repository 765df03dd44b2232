//go:build bench

package peerbench

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

const (
	samples = 15
	// rest separates the changes, so that all bytes of one are counted before the next.
	rest = 200 * time.Millisecond
)

type object = map[string]any

// A pair is two peered clusters. East exports service-1 to service-N. West's Envoy calls service-1, and service-0 while that is exported too.
type pair struct {
	east    *proccluster.Agent
	envoy   *envoyproc.Envoy
	relay   *relay
	exports int
}

func startServer(b *testing.B, name string) *proccluster.Agent {
	a := proccluster.NewAgent(b, name, object{"server": true, "bootstrap": true, "log_level": "warn", "performance": object{"raft_multiplier": 1}})
	proccluster.Must(b, a.ReservePorts("grpc", "grpc_tls"))
	proccluster.Must(b, a.StartWithCA())
	return a
}

func startPair(b *testing.B, exports int) *pair {
	p, west := &pair{east: startServer(b, "east"), exports: exports}, startServer(b, "west")
	p.relay = startRelay(b, p.east.Addr("grpc_tls"))
	errs := make([]error, 16)
	var writers sync.WaitGroup
	for w := range errs {
		writers.Go(func() {
			for i := w; i <= exports && errs[w] == nil; i += len(errs) {
				errs[w] = errors.Join(p.register(i, object{"Service": fmt.Sprint("service-", i), "Port": 80}, nil), p.setHealth(i, "passing"))
			}
		})
	}
	writers.Wait()
	proccluster.Must(b, errors.Join(errors.Join(errs...), p.setGateway(1), p.exportFrom(1)))
	token := object{}
	proccluster.Must(b, p.east.Call("POST", "/v1/peering/token",
		object{"PeerName": "west", "Mesh": true, "ServerExternalAddresses": []string{p.relay.Addr().String()}}, &token))
	proccluster.Must(b, west.Call("POST", "/v1/peering/establish", object{"PeerName": "east", "Mesh": true, "PeeringToken": token["PeeringToken"]}, nil))
	proccluster.Must(b, west.ReservePorts("public", "first", "second"))
	upstreams := []object{{"DestinationName": "service-0", "DestinationPeer": "east", "LocalBindPort": west.Ports["first"]},
		{"DestinationName": "service-1", "DestinationPeer": "east", "LocalBindPort": west.Ports["second"]}}
	proccluster.Must(b, west.Call("PUT", "/v1/agent/service/register", object{"Kind": "connect-proxy", "Name": "proxy", "Address": "127.0.0.1",
		"Port": west.Ports["public"], "Proxy": object{"DestinationServiceName": "web", "Upstreams": upstreams}}, nil))
	p.envoy = envoyproc.Start(b, west, "proxy", "-grpc-addr=http://"+west.Addr("grpc"), "-ignore-envoy-compatibility")
	p.await(b, 1, 1, true)
	return p
}

func (p *pair) register(node int, service, check object) error {
	return p.east.Call("PUT", "/v1/catalog/register", object{"Node": fmt.Sprint("node-", node), "Address": "127.0.0.1", "Service": service, "Check": check}, nil)
}

func (p *pair) setHealth(service int, status string) error {
	name := fmt.Sprint("service-", service)
	proxy := object{"Kind": "connect-proxy", "Service": name + "-proxy", "Port": 81, "Proxy": object{"DestinationServiceName": name}}
	return p.register(service, proxy, object{"Name": "node", "Status": status}) // a node check, so that discovery has a change too
}

func (p *pair) setGateway(port int) error {
	return p.register(-1, object{"Kind": "mesh-gateway", "Service": "gateway", "Port": port}, nil)
}

func (p *pair) exportFrom(first int) error {
	var services []object
	for i := first; i <= p.exports; i++ {
		services = append(services, object{"Name": fmt.Sprint("service-", i), "Consumers": []object{{"Peer": "west"}}})
	}
	return p.east.Call("PUT", "/v1/config", object{"Kind": "exported-services", "Name": "default", "Services": services}, nil)
}

// await waits until Envoy has, or no longer has, a healthy endpoint for a service at a gateway's port.
func (p *pair) await(b *testing.B, service, port int, healthy bool) {
	endpoint := regexp.MustCompile(fmt.Sprintf(`service-%d\.default\.east\.external\.\S+::127\.0\.0\.1:%d::health_flags::healthy`, service, port))
	proccluster.Eventually(b, "Envoy has the change", func() error {
		var clusters string
		if err := p.envoy.Call("GET", "/clusters", nil, &clusters); err != nil || endpoint.MatchString(clusters) == healthy {
			return err
		}
		return fmt.Errorf("want a match of %s: %t, in\n%s", endpoint, healthy, clusters)
	})
}

// measure reports the time and bytes of change. undo is not measured.
func (p *pair) measure(b *testing.B, change, undo func()) {
	var times, sizes []float64
	for range samples {
		time.Sleep(rest)
		start, sent := time.Now(), p.relay.sent.Load()
		change()
		times = append(times, time.Since(start).Seconds()*1000)
		time.Sleep(rest)
		sizes = append(sizes, float64(p.relay.sent.Load()-sent))
		undo()
	}
	slices.Sort(times)
	slices.Sort(sizes)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[samples/2], "median-ms")
	b.ReportMetric(times[samples-1], "max-ms")
	b.ReportMetric(sizes[samples/2], "median-bytes") // the median has no heartbeat
}

func BenchmarkPeering(b *testing.B) {
	for _, exports := range []int{100, 1000} {
		b.Run(fmt.Sprint(exports, " exports"), func(b *testing.B) {
			p := startPair(b, exports)
			b.Run("health", func(b *testing.B) {
				p.measure(b, func() { proccluster.Must(b, p.setHealth(1, "critical")); p.await(b, 1, 1, false) },
					func() { proccluster.Must(b, p.setHealth(1, "passing")); p.await(b, 1, 1, true) })
			})
			b.Run("gateway", func(b *testing.B) {
				p.measure(b, func() { proccluster.Must(b, p.setGateway(2)); p.await(b, 1, 2, true) },
					func() { proccluster.Must(b, p.setGateway(1)); p.await(b, 1, 1, true) })
			})
			b.Run("export", func(b *testing.B) {
				p.measure(b, func() { proccluster.Must(b, p.exportFrom(0)); p.await(b, 0, 1, true) },
					func() { proccluster.Must(b, p.exportFrom(1)); p.await(b, 0, 1, false) })
			})
		})
	}
}
