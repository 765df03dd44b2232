package xds

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"lictor/internal/mesh/xds/resources"
)

func numbered(i int) string { return fmt.Sprintf("n%05d", i) }

// withNewClusters returns the set of connected, and numbered clusters without endpoints.
func withNewClusters(count int) resources.Set {
	set := routedTo("a")
	for i := range count {
		set.Clusters = append(set.Clusters, &clusterv3.Cluster{Name: numbered(i)})
	}
	return set
}

// batchFrom describes a full batch of numbered clusters.
func batchFrom(first int) string {
	text := "Cluster"
	for i := range batchSize {
		text += " +" + numbered(first+i)
	}
	return text
}

const emptyEndpoints = " ClusterLoadAssignment"

// Envoy acknowledges no cluster while one lacks endpoints.
func TestClustersWithoutEndpointsDelayNoBatch(t *testing.T) {
	const batches = 2 * maxInFlight
	x, set := connected(t), withNewClusters(batches*batchSize)
	x.expect(x.setAll(set), batchFrom(0)+emptyEndpoints)
	for i := 1; i < batches-1; i++ {
		x.expect(nil, "")
		x.expect(x.ack(x.endpoints), batchFrom(i*batchSize)+emptyEndpoints)
	}
	x.expect(x.ack(x.endpoints), batchFrom((batches-1)*batchSize))
	set.Clusters[0].AltStatName = "changed"
	x.expect(x.setAll(set), "Cluster +a ClusterLoadAssignment +a")
}

func TestWhatDoesNotWaitForABatch(t *testing.T) {
	x, set := connected(t), withNewClusters(3*batchSize)
	x.expect(x.setAll(set), batchFrom(0)+emptyEndpoints)
	x.expect(x.setEndpoints([]*endpointv3.ClusterLoadAssignment{{ClusterName: "a", Policy: &endpointv3.ClusterLoadAssignment_Policy{}}}),
		"ClusterLoadAssignment +a")

	set.Endpoints = nil
	set.Clusters[0].AltStatName = "changed"
	set.Listeners[0].StatPrefix = "deny"
	x.expect(x.setAll(set), "Cluster +a ClusterLoadAssignment +a Listener +l")

	set.Authorizers = []string{numbered(20)}
	set.Listeners = append(set.Listeners, &listenerv3.Listener{Name: "public_listener:0.0.0.0:1", StatPrefix: "logs"})
	set.Clusters = append(set.Clusters, &clusterv3.Cluster{Name: "jwks_cluster_idp"}, &clusterv3.Cluster{Name: "logs"}, &clusterv3.Cluster{Name: "other"})
	x.expect(x.setAll(set), "Cluster +jwks_cluster_idp +logs +"+numbered(20))
}

func TestPublicListenerDoesNotWaitForOtherListeners(t *testing.T) {
	x, set := connected(t), withNewClusters(2*batchSize)
	set.Listeners = []*listenerv3.Listener{{Name: "public_listener:0.0.0.0:1"}, {Name: "renamed", StatPrefix: numbered(batchSize)}}
	x.expect(x.setAll(set), batchFrom(0)+" Listener +public_listener:0.0.0.0:1"+emptyEndpoints)
	set.Listeners[0].Name = "public_listener:0.0.0.0:2"
	x.expect(x.setAll(set), "Listener +public_listener:0.0.0.0:2 -public_listener:0.0.0.0:1")
}

func TestListenerWaitsForTheClustersOfItsNewRoutes(t *testing.T) {
	x, set := connected(t), withNewClusters(2*batchSize)
	manager, err := anypb.New(&hcmv3.HttpConnectionManager{RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{RouteConfigName: "new"}}})
	set.Listeners[0].ApiListener = &listenerv3.ApiListener{ApiListener: manager}
	set.Routes = append(set.Routes, routedTo(numbered(batchSize)).Routes...)
	set.Routes[1].Name = "new"
	x.expect(errors.Join(err, x.setAll(set)), batchFrom(0)+emptyEndpoints)
	x.expect(x.ack(x.endpoints), batchFrom(batchSize)+" Listener +l")
}

func TestQueuedClustersChange(t *testing.T) {
	x, set := connected(t), withNewClusters(2*batchSize)
	x.expect(x.setAll(set), batchFrom(0)+emptyEndpoints)
	set.Clusters = slices.Concat(set.Clusters[:1+batchSize+batchSize/2], set.Clusters[2+batchSize+batchSize/2:], []*clusterv3.Cluster{{Name: "b"}})
	set.Clusters[1+batchSize].AltStatName = "changed"
	x.expect(x.setAll(set), "")
	x.expect(x.nack(x.clusters), "Cluster +b +n00008 +n00009 +n00010 +n00011 +n00013 +n00014 +n00015")
	if !x.clusters.wasSent(x.clusters.desired[numbered(batchSize)]) {
		t.Error("an outdated version of a queued cluster was sent")
	}
}

func TestWaitStartsWhenTheClusterIsSent(t *testing.T) {
	x, set := connected(t), withNewClusters(2*batchSize)
	last := numbered(2*batchSize - 1)
	set.Clusters, set.Endpoints, set.Routes = set.Clusters[1:], nil, routedTo(last).Routes
	set.Listeners[0].StatPrefix = last
	x.expect(x.setAll(set), batchFrom(0)+emptyEndpoints)
	start := x.now
	for _, step := range []struct {
		after time.Duration
		want  string
	}{
		{maxWait, ""},
		{maxBatchWait, batchFrom(batchSize)},
		{maxBatchWait + maxWait, "Listener +l"},
		{maxBatchWait + maxRouteWait, "RouteConfiguration +r"},
	} {
		if x.now = x.deadline; x.now.Sub(start) != step.after {
			t.Fatalf("woken after %s, want %s", x.now.Sub(start), step.after)
		}
		x.expect(nil, step.want)
	}
	x.expect(x.ack(x.listeners), "")
	x.expect(x.ack(x.routes), "Cluster -a")
}

func TestUnacknowledgedBatchesAreBounded(t *testing.T) {
	x, set := connected(t), withNewClusters(1)
	for i := range maxBatchesInFlight {
		set.Clusters[1].Name, x.now = fmt.Sprint("old", i), x.now.Add(maxBatchWait)
		x.expect(x.setAll(set), "Cluster +"+set.Clusters[1].Name)
		delete(x.clusters.held, set.Clusters[1].Name) // or its removal would be due
	}
	x.expect(x.setAll(withNewClusters(2*batchSize)), "")
	x.now = x.deadline
	x.expect(nil, batchFrom(0)+strings.TrimPrefix(batchFrom(batchSize), "Cluster"))
	x.expect(x.ack(x.clusters), "")
	if len(x.clusters.batches) > 0 {
		t.Error("acknowledged batches are retained")
	}
}

func TestFirstClusterResponseIsWhole(t *testing.T) {
	for _, resumed := range []map[string]string{nil, {"a": "1"}} {
		x := &exchange{newDeltaState(), t, time.Unix(1, 0)}
		x.expect(x.setAll(withNewClusters(2*batchSize)), "")
		all := "Cluster +a" + strings.ReplaceAll(batchFrom(0)+batchFrom(batchSize), "Cluster", "")
		x.expect(x.send(&request{TypeUrl: clusterType, InitialResourceVersions: resumed}), all)
	}
}

// Envoy acknowledges no cluster while it resolves a hostname, and a terminating gateway may have no endpoints to acknowledge instead.
func TestSlowDNSDelaysNoListener(t *testing.T) {
	for _, discovery := range []clusterv3.Cluster_DiscoveryType{clusterv3.Cluster_STRICT_DNS, clusterv3.Cluster_LOGICAL_DNS} {
		x := &exchange{newDeltaState(), t, time.Unix(1, 0)}
		set := resources.Set{Listeners: []*listenerv3.Listener{{Name: "l"}}}
		x.expect(x.setAll(set), "")
		x.expect(x.subscribe(clusterType), "Cluster")
		x.expect(x.subscribe(listenerType), "Listener +l")
		x.expect(errors.Join(x.ack(x.clusters), x.ack(x.listeners)), "")

		for i := range 2 * batchSize {
			set.Clusters = append(set.Clusters, &clusterv3.Cluster{Name: numbered(i), ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: discovery}})
		}
		set.Listeners[0].StatPrefix = numbered(2*batchSize - 1)
		x.expect(x.setAll(set), batchFrom(0)+strings.TrimPrefix(batchFrom(batchSize), "Cluster"))
		x.now = x.now.Add(maxWait)
		x.expect(nil, "Listener +l")
	}
}
