package xds

import (
	"bytes"
	"slices"
	"strings"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/mesh/xds/authz"
)

// A resource that names a new cluster waits until the proxy can use that cluster. The wait has a limit, because a cluster in an
// unreachable datacenter gets no endpoints. For a queued cluster, the limit starts with its batch.
const (
	// maxRouteWait applies to a route that replaces a working one. Requests would fail if it came too early.
	maxRouteWait = 10 * time.Second
	// maxWait applies to all others. A listener may carry intentions, and does not take effect without its first routes.
	maxWait = 2 * time.Second
)

// A warmingCluster is new or changed, and the proxy may not use it yet.
type warmingCluster struct {
	since   time.Time // zero until the next call of responses
	awaited bool      // by the resources that name it
}

// markAwaited finds the clusters for which resources must wait. The proxy keeps using the old version of a changed cluster meanwhile.
// That is harmless, except that it would fetch and cache JWT keys from the old server.
func (d *deltaState) markAwaited(clusters map[string]*discoveryv3.Resource) {
	for name, r := range clusters {
		old := d.clusters.desired[name]
		if (old == nil && !d.clusters.has(name)) || (authz.IsJWKSCluster(name) && old.GetVersion() != r.Version) {
			d.warming[name] = &warmingCluster{awaited: true}
		}
	}
}

// trackWarming drops the clusters that need no more waiting.
func (d *deltaState) trackWarming(now time.Time) {
	for name, w := range d.warming {
		if w.since.IsZero() {
			w.since = now
		}
		if end := w.since.Add(maxRouteWait); !d.isWarm(name) && now.Before(end) {
			d.wakeBy(end)
		} else {
			delete(d.warming, name)
		}
	}
}

// isWarm reports whether the proxy can use a cluster. Envoy withholds all cluster ACKs while any cluster lacks endpoints, so the ACK
// of the cluster's endpoints counts too.
func (d *deltaState) isWarm(name string) bool {
	switch cluster, endpoints := d.clusters.desired[name], d.endpoints.desired[name]; {
	case cluster == nil:
		return true
	case !d.clusters.wasSent(cluster):
		return false
	case endpoints == nil:
		return !d.clusters.awaitsAck(name)
	}
	return d.endpoints.has(name) && (!d.clusters.awaitsAck(name) || !d.endpoints.awaitsAck(name))
}

// awaitsCluster reports whether r names an awaited cluster that has been warming for less than limit.
func (d *deltaState) awaitsCluster(r *discoveryv3.Resource, now time.Time, limit time.Duration) bool {
	for name, w := range d.warming {
		if end := w.since.Add(limit); w.awaited && now.Before(end) && mentions(r, name) {
			d.wakeBy(end)
			return true
		}
	}
	return false
}

// mentions searches the encoding of r, which also covers nested and custom filters. An equal string with another meaning only changes
// the order of the responses.
func mentions(r *discoveryv3.Resource, name string) bool {
	return bytes.Contains(r.Resource.Value, protowire.AppendString(nil, name))
}

// clusterResponses sends the changed clusters, and the next batch of new ones. A cluster that becomes an aggregate for failover waits for its members.
func (d *deltaState) clusterResponses(now time.Time) []*response {
	all := d.clusters.respond(nil, func(r *discoveryv3.Resource) bool {
		w := d.warming[r.Name]
		return d.queue.holds(r.Name) || ((w == nil || !w.awaited) && d.awaitsCluster(r, now, maxWait))
	})
	all = append(all, d.nextBatch(now)...)
	for _, r := range all {
		for _, c := range r.Resources {
			d.endpoints.resend(c.Name) // a changed cluster keeps warming until its endpoints are sent again
			if d.warming[c.Name] == nil {
				d.warming[c.Name] = &warmingCluster{since: now}
			}
		}
	}
	return all
}

// listenerResponses sends the changed listeners. While one waits, so do all additions and removals: a renamed listener needs the
// address of the old one. Batches can take minutes, so meanwhile the public listener waits only for its own clusters.
func (d *deltaState) listenerResponses(now time.Time) []*response {
	waits := func(r *discoveryv3.Resource) bool { return d.awaitsBatch(r) || d.awaitsCluster(r, now, maxWait) }
	anyWaits, publicGoes := false, len(d.queue.remaining()) > 0
	for name, r := range d.listeners.desired {
		if (!anyWaits || isPublicListener(name)) && d.listeners.isDue(r) && waits(r) {
			anyWaits, publicGoes = true, publicGoes && !isPublicListener(name)
		}
	}
	isHeldBack := func(name string) bool { return anyWaits && (!publicGoes || !isPublicListener(name)) }
	return d.listeners.respond(slices.DeleteFunc(d.listeners.obsolete(), isHeldBack), func(r *discoveryv3.Resource) bool {
		return isHeldBack(r.Name) && (!d.listeners.has(r.Name) || waits(r))
	})
}

func isPublicListener(name string) bool { return strings.HasPrefix(name, "public_listener:") }

func (d *deltaState) routeResponses(now time.Time) []*response {
	return d.routes.respond(nil, func(r *discoveryv3.Resource) bool {
		limit := maxWait
		if d.routes.has(r.Name) {
			limit = maxRouteWait
		}
		return d.awaitsBatch(r) || d.awaitsCluster(r, now, limit)
	})
}
