package xds

import (
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/mesh/xds/resources"
)

type exchange struct {
	*deltaState
	t   *testing.T
	now time.Time
}

// routedTo returns a listener with a route to one cluster.
func routedTo(cluster string) resources.Set {
	return resources.Set{
		Clusters:  []*clusterv3.Cluster{{Name: cluster}},
		Endpoints: []*endpointv3.ClusterLoadAssignment{{ClusterName: cluster}},
		Listeners: []*listenerv3.Listener{{Name: "l"}},
		Routes:    []*routev3.RouteConfiguration{{Name: "r", VirtualHosts: []*routev3.VirtualHost{{Name: cluster}}}},
	}
}

func (x *exchange) expect(err error, want string) {
	x.t.Helper()
	var words []string
	for _, r := range x.responses(x.now) {
		words = append(words, path.Ext(r.TypeUrl)[1:])
		for _, added := range r.Resources {
			words = append(words, "+"+added.Name)
		}
		for _, name := range r.RemovedResources {
			words = append(words, "-"+name)
		}
	}
	if got := strings.Join(words, " "); err != nil || got != want {
		x.t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func (x *exchange) send(req *request) error {
	_, err := x.receive(req)
	return err
}

func (x *exchange) subscribe(typeURL string, names ...string) error {
	return x.send(&request{TypeUrl: typeURL, ResourceNamesSubscribe: names})
}

func (x *exchange) ack(s *subscription) error {
	return x.send(&request{TypeUrl: s.typeURL, ResponseNonce: strconv.FormatUint(s.nonce, 10)})
}

func connected(t *testing.T) *exchange {
	x := &exchange{newDeltaState(), t, time.Unix(1, 0)}
	x.expect(x.setAll(routedTo("a")), "")
	x.expect(x.subscribe(clusterType), "Cluster +a")
	x.expect(x.subscribe(listenerType), "")
	x.expect(x.subscribe(endpointType, "a"), "ClusterLoadAssignment +a")
	x.expect(x.ack(x.clusters), "Listener +l")
	x.expect(x.subscribe(routeType, "r"), "RouteConfiguration +r")
	for _, s := range []*subscription{x.endpoints, x.listeners, x.routes} {
		x.expect(x.ack(s), "")
	}
	return x
}

func TestMakeBeforeBreak(t *testing.T) {
	x := connected(t)
	x.expect(x.setAll(routedTo("a")), "")
	x.expect(x.setAll(routedTo("b")), "Cluster +b")
	x.expect(x.ack(x.clusters), "")
	x.expect(x.subscribe(endpointType, "b"), "ClusterLoadAssignment +b RouteConfiguration +r")
	x.expect(x.ack(x.routes), "Cluster -a")
}

func TestRejectedRouteRetainsItsCluster(t *testing.T) {
	x := connected(t)
	x.expect(x.setAll(routedTo("b")), "Cluster +b")
	x.expect(x.subscribe(endpointType, "b"), "ClusterLoadAssignment +b")
	x.expect(x.ack(x.clusters), "RouteConfiguration +r")
	x.expect(x.send(&request{TypeUrl: routeType, ResponseNonce: "2", ErrorDetail: status.New(codes.Internal, "no").Proto()}), "")
	x.expect(x.setAll(routedTo("b")), "RouteConfiguration +r")
	x.expect(x.ack(x.routes), "Cluster -a")
}

func TestWarmingClusterDelaysListenersBriefly(t *testing.T) {
	x := connected(t)
	set := routedTo("a")
	set.Clusters[0].AltStatName, set.Listeners[0].Name, set.Endpoints = "changed", "m", nil
	x.expect(x.setAll(set), "Cluster +a ClusterLoadAssignment +a")
	x.now = x.now.Add(maxWarming)
	x.expect(nil, "Listener +m -l")
}

func TestResume(t *testing.T) {
	old := connected(t)
	old.clusters.held["gone"] = "1"
	x := &exchange{newDeltaState(), t, old.now}
	x.expect(x.setAll(routedTo("a")), "")
	x.expect(x.send(&request{TypeUrl: clusterType, InitialResourceVersions: old.clusters.held}), "Cluster")
	x.expect(x.send(&request{TypeUrl: listenerType, InitialResourceVersions: old.listeners.held}), "Listener")
	x.expect(x.send(&request{TypeUrl: routeType, ResourceNamesSubscribe: []string{"r"}, InitialResourceVersions: old.routes.held}), "")
	x.expect(x.ack(x.listeners), "Cluster -gone")
	x.expect(x.subscribe(routeType, "r"), "RouteConfiguration +r")
}

func TestLimits(t *testing.T) {
	x := connected(t)
	for range maxInFlight {
		x.expect(x.subscribe(routeType, "r"), "RouteConfiguration +r")
	}
	x.expect(x.subscribe(routeType, "r"), "")
	x.expect(x.ack(x.routes), "RouteConfiguration +r")
	if err := x.subscribe(routeType, strings.Repeat("x", maxSubscribedBytes)); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("oversized subscription: %v", err)
	}
}
