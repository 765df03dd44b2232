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
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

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

// describe returns a response's type, followed by +NAME for each resource and -NAME for each removal.
func describe(r *response) string {
	text := path.Ext(r.TypeUrl)[1:]
	for _, added := range r.Resources {
		text += " +" + added.Name
	}
	for _, name := range r.RemovedResources {
		text += " -" + name
	}
	return text
}

func (x *exchange) expect(err error, want string) {
	x.t.Helper()
	var parts []string
	for _, r := range x.responses(x.now) {
		parts = append(parts, describe(r))
	}
	if got := strings.Join(parts, " "); err != nil || got != want {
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
	x.expect(x.subscribe(endpointType, "a"), "ClusterLoadAssignment +a")
	x.expect(x.ack(x.clusters), "")
	x.expect(x.subscribe(listenerType), "Listener +l")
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

func TestOnlyResourcesThatNameANewClusterWait(t *testing.T) {
	x := connected(t)
	set := routedTo("stuck")
	set.Endpoints = nil
	set.Listeners = []*listenerv3.Listener{{Name: "l", StatPrefix: "deny"}, {Name: "tcp", StatPrefix: "stuck"}, {Name: "added"}}
	set.Routes = append(set.Routes, routedTo("stuck").Routes[0], routedTo("not-stuck").Routes[0])
	set.Routes[1].Name, set.Routes[2].Name = "first", "unrelated"
	x.expect(x.setAll(set), "Cluster +stuck Listener +l")
	x.expect(x.subscribe(routeType, "first", "unrelated"), "RouteConfiguration +unrelated")
	start := x.now
	for _, step := range []struct {
		after time.Duration
		want  string
	}{{maxWait, "Listener +added +tcp RouteConfiguration +first"}, {maxRouteWait, "RouteConfiguration +r"}} {
		x.expect(x.ack(x.listeners), "")
		x.expect(x.ack(x.routes), "")
		if x.now = x.deadline; x.now.Sub(start) != step.after {
			t.Fatalf("woken after %s, want %s", x.now.Sub(start), step.after)
		}
		x.expect(nil, step.want)
	}
	x.expect(x.ack(x.routes), "Cluster -a")
}

// Envoy withholds the ACK of all clusters while one of them lacks endpoints.
func TestRouteDoesNotWaitForAnotherCluster(t *testing.T) {
	x := connected(t)
	set := routedTo("b")
	set.Clusters = append(set.Clusters, &clusterv3.Cluster{Name: "stuck"})
	x.expect(x.setAll(set), "Cluster +b +stuck")
	x.expect(x.subscribe(endpointType, "b", "stuck"), "ClusterLoadAssignment +b")
	x.expect(x.ack(x.endpoints), "RouteConfiguration +r")
}

func TestFailoverIsAddedAndRemovedWithoutAGap(t *testing.T) {
	x := connected(t)
	set := routedTo("a")
	set.Clusters = []*clusterv3.Cluster{{Name: "a", AltStatName: "member"}, {Name: "member"}}
	set.Endpoints[0].ClusterName = "member"
	x.expect(x.setAll(set), "Cluster +member")
	x.expect(x.subscribe(endpointType, "member"), "ClusterLoadAssignment +member")
	x.expect(x.ack(x.endpoints), "Cluster +a ClusterLoadAssignment +a")
	x.expect(x.ack(x.clusters), "")
	x.expect(x.setAll(routedTo("a")), "Cluster +a ClusterLoadAssignment +a")
	x.expect(x.ack(x.clusters), "Cluster -member")
}

func TestResume(t *testing.T) {
	old := connected(t)
	old.clusters.held["gone"] = "1"
	x := &exchange{newDeltaState(), t, old.now}
	x.expect(x.setAll(routedTo("a")), "")
	// Equal versions prove nothing: Envoy may have applied a part of a response that it rejected.
	x.expect(x.send(&request{TypeUrl: clusterType, InitialResourceVersions: old.clusters.held}), "Cluster +a")
	x.expect(x.subscribe(endpointType, "a"), "ClusterLoadAssignment +a")
	x.expect(x.ack(x.clusters), "")
	x.expect(x.send(&request{TypeUrl: listenerType, InitialResourceVersions: old.listeners.held}), "Listener +l")
	x.expect(x.send(&request{TypeUrl: routeType, ResourceNamesSubscribe: []string{"r"}, InitialResourceVersions: old.routes.held}), "RouteConfiguration +r")
	x.expect(x.ack(x.routes), "")
	x.expect(x.ack(x.listeners), "Cluster -gone")
}

func (x *exchange) nack(s *subscription) error {
	return x.send(&request{TypeUrl: s.typeURL, ResponseNonce: strconv.FormatUint(s.nonce, 10), ErrorDetail: status.New(codes.Internal, "no").Proto()})
}

func TestRejectedListenersAreRetriedAloneWithBackoff(t *testing.T) {
	x := connected(t)
	set := routedTo("a")
	set.Listeners = []*listenerv3.Listener{{Name: "l", StatPrefix: "changed"}, {Name: "m"}}
	x.expect(x.setAll(set), "Listener +l +m")
	retryAfter := func(seconds time.Duration, want string) {
		t.Helper()
		x.expect(x.nack(x.listeners), "")
		if pause := x.deadline.Sub(x.now); pause != seconds*time.Second {
			t.Fatalf("the retry is due in %s, want %d s", pause, seconds)
		}
		x.now = x.deadline
		x.expect(nil, want)
	}
	retryAfter(1, "Listener +l Listener +m")
	x.expect(x.send(&request{TypeUrl: listenerType, ResponseNonce: strconv.FormatUint(x.listeners.nonce-1, 10)}), "")
	for _, seconds := range []time.Duration{2, 4, 8, 16, 32, 60, 60} {
		retryAfter(seconds, "Listener +m")
	}
	x.expect(x.ack(x.listeners), "")
	if !x.deadline.IsZero() {
		t.Error("a retry is scheduled although everything was accepted")
	}
	set.Listeners[1].StatPrefix = "changed"
	x.expect(x.setAll(set), "Listener +m")
	retryAfter(1, "Listener +m")
}

func TestSecrets(t *testing.T) {
	x := connected(t)
	set := routedTo("a")
	set.Secrets = []*tlsv3.Secret{{Name: "s"}, {Name: "unused"}}
	x.expect(x.setAll(set), "")
	x.expect(x.subscribe(secretType, "s"), "Secret +s")
	x.expect(x.nack(x.secrets), "") // its files do not exist yet
	x.now = x.deadline
	x.expect(nil, "Secret +s")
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

// Envoy would fetch the keys through the old cluster, and cache them.
func TestListenerWaitsForMovedKeyServer(t *testing.T) {
	x := connected(t)
	set := routedTo("a")
	set.Clusters = append(set.Clusters, &clusterv3.Cluster{Name: "jwks_cluster_idp"})
	for _, server := range []string{"old", "new"} {
		set.Clusters[1].AltStatName = server
		set.Listeners[0].StatPrefix, set.Listeners[0].UseOriginalDst = "jwks_cluster_idp", wrapperspb.Bool(server == "new")
		x.expect(x.setAll(set), "Cluster +jwks_cluster_idp")
		x.expect(x.ack(x.clusters), "Listener +l")
		x.expect(x.ack(x.listeners), "")
	}
}
