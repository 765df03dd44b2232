package xds

import (
	"bytes"
	"maps"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	aggregatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/aggregate/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/mesh/xds/authz"
	"lictor/internal/mesh/xds/resources"
)

const (
	// batchSize limits the new clusters that the proxy has yet to create. Each takes about 70 ms, during which Envoy reads no other update.
	batchSize = 8
	// maxBatchWait is how long a proxy that answers nothing delays the next batch. One with a low CPU limit needs several seconds.
	maxBatchWait = 10 * time.Second
	// maxBatchesInFlight limits the unacknowledged batches. Beyond it, the queued clusters are sent like any other change.
	maxBatchesInFlight = 1024

	routeNameField = 2 // of the message Rds
)

// A clusterQueue holds the new clusters that wait for their batch. See "New clusters" in DESIGN.md.
type clusterQueue struct {
	names    []string                      // oldest first, and the members of an aggregate before it
	position map[string]int                // in names, from 1
	sent     int                           // how many of names have left the queue
	needs    map[*discoveryv3.Resource]int // caches lastNeeded
}

func (q *clusterQueue) remaining() []string    { return q.names[q.sent:] }
func (q *clusterQueue) holds(name string) bool { return q.position[name] > q.sent }

// A backlog describes the batches that the proxy may still be working on.
type backlog struct {
	clusters int
	// These describe the last batch.
	sentAt                      time.Time
	clusterNonce, endpointNonce uint64
}

// queueNewClusters rebuilds the queue from the desired clusters. A proxy that has no listeners yet gets all of them at once.
func (d *deltaState) queueNewClusters(set resources.Set) {
	earlier := d.queue.remaining()
	d.queue = clusterQueue{}
	for _, name := range earlier {
		d.warming[name] = &warmingCluster{awaited: true} // in case it is not queued again
	}
	if !d.clusters.names[wildcard] || !d.clusters.hasResponded() || !d.listeners.hasResponded() {
		return
	}
	if set.OpenBySNI {
		return // the cluster of a new or former HTTP export would be open until the last batch
	}
	members := aggregateMembers(set)
	urgent := d.urgentClusters(set.Authorizers, members)
	for _, c := range set.Clusters {
		if t := c.GetType(); !d.endpoints.started && (t == clusterv3.Cluster_STRICT_DNS || t == clusterv3.Cluster_LOGICAL_DNS) {
			urgent[c.Name] = true // Envoy withholds cluster ACKs while it resolves a hostname, and probe needs a subscription to endpoints
		}
	}
	q := clusterQueue{position: map[string]int{}, needs: map[*discoveryv3.Resource]int{}}
	add := func(name string) {
		if d.clusters.desired[name] != nil && !d.clusters.has(name) && !urgent[name] && !q.holds(name) {
			q.names = append(q.names, name)
			q.position[name] = len(q.names)
			delete(d.warming, name) // its wait starts when it is sent
		}
	}
	for _, name := range slices.Concat(earlier, slices.Sorted(maps.Keys(d.clusters.desired))) {
		for _, member := range members[name] {
			add(member)
		}
		add(name)
	}
	d.queue = q
}

func aggregateMembers(set resources.Set) map[string][]string {
	members := map[string][]string{}
	for _, c := range set.Clusters {
		var aggregate aggregatev3.ClusterConfig
		if custom := c.GetClusterType(); custom != nil && custom.GetTypedConfig().UnmarshalTo(&aggregate) == nil {
			members[c.Name] = aggregate.Clusters
		}
	}
	return members
}

// urgentClusters returns the new clusters that an authorizer, a JWT filter, a sidecar's public listener or a changed cluster needs.
func (d *deltaState) urgentClusters(authorizers []string, members map[string][]string) map[string]bool {
	var users []*discoveryv3.Resource
	for name, r := range d.listeners.desired {
		if isPublicListener(name) {
			users = append(users, r)
		}
	}
	for name, r := range d.clusters.desired {
		if d.clusters.has(name) && !d.clusters.wasSent(r) {
			users = append(users, r)
		}
	}
	urgent := map[string]bool{}
	for name := range d.clusters.desired {
		uses := func(r *discoveryv3.Resource) bool { return mentions(r, name) }
		if !d.clusters.has(name) && (authz.IsJWKSCluster(name) || slices.Contains(authorizers, name) || slices.ContainsFunc(users, uses)) {
			urgent[name] = true
			for _, member := range members[name] {
				urgent[member] = true
			}
		}
	}
	return urgent
}

// nextBatch sends as many queued clusters as the backlog has room for. Filters in flight may be followed by others and by the listeners
// that drain a denied caller's connections, so they get their turn first.
func (d *deltaState) nextBatch(now time.Time) []*response {
	b, names := &d.backlog, d.queue.remaining()
	if len(names) == 0 {
		return nil
	}
	end := b.sentAt.Add(maxBatchWait)
	if !now.Before(end) || d.clusters.lastAnswered() >= b.clusterNonce || d.endpoints.lastAnswered() > b.endpointNonce {
		b.clusters = 0
	}
	if now.Before(end) && (b.clusters == batchSize || d.filters.hasInFlight()) {
		d.wakeBy(end)
		return nil
	}
	overflows := len(d.clusters.batches) >= maxBatchesInFlight
	if !overflows {
		names = names[:min(len(names), batchSize-b.clusters)]
	}
	d.queue.sent += len(names)
	for _, name := range names {
		d.warming[name] = &warmingCluster{since: now, awaited: true}
	}
	d.wakeBy(now.Add(maxWait))
	if overflows {
		return nil
	}
	all := d.clusters.sendBatch(names)
	*b = backlog{b.clusters + len(names), now, d.clusters.nonce, d.endpoints.nonce}
	return all
}

// probe learns when the proxy has created a batch. Envoy withholds all cluster ACKs while any cluster lacks endpoints, but it handles
// responses in order, so the answer to any later endpoints will do. If none are due, probe sends a response without any.
func (d *deltaState) probe() []*response {
	b, e := d.backlog, d.endpoints
	if len(d.queue.remaining()) == 0 || b.clusters == 0 || !e.started || e.hasInFlight() || e.nonce > b.endpointNonce {
		return nil
	}
	return e.appendResponse(nil, nil, nil)
}

// awaitsBatch reports whether a listener or route needs a queued cluster.
func (d *deltaState) awaitsBatch(r *discoveryv3.Resource) bool {
	return len(d.queue.remaining()) > 0 && d.lastNeeded(r) > d.queue.sent
}

// lastNeeded returns the position of the last queued cluster that r names, or 0. A listener also needs the clusters of its new routes:
// Envoy waits only 15 seconds for those, and then answers requests with status 404.
func (d *deltaState) lastNeeded(r *discoveryv3.Resource) int {
	q := &d.queue
	last, known := q.needs[r]
	if known {
		return last
	}
	for i := len(q.names); i > q.sent && last == 0; i-- {
		if mentions(r, q.names[i-1]) {
			last = i
		}
	}
	if r.Resource.TypeUrl == listenerType {
		for name, route := range d.routes.desired {
			field := protowire.AppendString(protowire.AppendTag(nil, routeNameField, protowire.BytesType), name)
			if !d.routes.has(name) && bytes.Contains(r.Resource.Value, field) {
				last = max(last, d.lastNeeded(route))
			}
		}
	}
	q.needs[r] = last
	return last
}
