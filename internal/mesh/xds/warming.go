package xds

import (
	"bytes"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/mesh/xds/authz"
)

// A resource that names a new cluster waits until the proxy can use that cluster. The wait has a limit, because a cluster in an
// unreachable datacenter gets no endpoints.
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

// awaitsCluster reports whether r names an awaited cluster that has been warming for less than limit. It searches the encoding, which also
// covers nested and custom filters. An equal string with another meaning only causes a needless wait.
func (d *deltaState) awaitsCluster(r *discoveryv3.Resource, now time.Time, limit time.Duration) bool {
	for name, w := range d.warming {
		if end := w.since.Add(limit); w.awaited && now.Before(end) && bytes.Contains(r.Resource.Value, protowire.AppendString(nil, name)) {
			d.wakeBy(end)
			return true
		}
	}
	return false
}

// clusterResponses sends the changed clusters. One that becomes an aggregate for failover waits for its members.
func (d *deltaState) clusterResponses(now time.Time) []*response {
	all := d.clusters.respond(nil, func(r *discoveryv3.Resource) bool {
		w := d.warming[r.Name]
		return (w == nil || !w.awaited) && d.awaitsCluster(r, now, maxWait)
	})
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
// address of the old one.
func (d *deltaState) listenerResponses(now time.Time) []*response {
	waits := func(r *discoveryv3.Resource) bool { return d.awaitsCluster(r, now, maxWait) }
	for _, r := range d.listeners.desired {
		if d.listeners.isDue(r) && waits(r) {
			return d.listeners.respond(nil, func(r *discoveryv3.Resource) bool { return !d.listeners.has(r.Name) || waits(r) })
		}
	}
	return d.listeners.respond(d.listeners.obsolete(), nil)
}

func (d *deltaState) routeResponses(now time.Time) []*response {
	return d.routes.respond(nil, func(r *discoveryv3.Resource) bool {
		if d.routes.has(r.Name) {
			return d.awaitsCluster(r, now, maxRouteWait)
		}
		return d.awaitsCluster(r, now, maxWait)
	})
}
