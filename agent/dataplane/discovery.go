package dataplane

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	"lictor/internal/foundation/telemetry"
)

// recheckInterval is how often the token of a watch is checked without a known change.
const recheckInterval = time.Minute

// A Server is one entry of the list that WatchServers sends.
type Server struct{ ID, Address, WANAddress, Version string }

// A Cluster is what a server knows about itself and the other servers of its datacenter.
type Cluster interface {
	// Servers returns the live servers, this one first, and a channel that is closed when they may have changed.
	// If they are no quorum, it adds the other voters.
	Servers() ([]Server, <-chan struct{})
	// Status returns for how long this server has been without a leader, and whether it is stalled or leaving.
	Status() (withoutLeader time.Duration, stalled, leaving bool)
	// Pods returns the number of registered proxies on nodes without an agent.
	Pods() int
	// OthersReady reports whether all other live servers have a leader. It may block for a few seconds.
	OthersReady() bool
}

// DiscoveryConfig holds the dependencies of a Discovery.
type DiscoveryConfig struct {
	Authenticator
	Cluster Cluster
	Balance bool // performance.enable_xds_load_balancing
	Log     *slog.Logger
	Metrics *telemetry.Registry
}

// A Discovery serves WatchServers, and sends pods to other servers.
type Discovery struct {
	DiscoveryConfig
	dismissals map[string]*telemetry.Counter // by reason
	pods       pods
}

// NewDiscovery returns a Discovery and registers its metrics. The caller must run Run.
func NewDiscovery(c DiscoveryConfig) *Discovery {
	d := &Discovery{DiscoveryConfig: c, dismissals: map[string]*telemetry.Counter{}}
	for _, reason := range []string{outdated, leaving, unbalanced} {
		d.dismissals[reason] = c.Metrics.Counter("dataplane.sent_away", telemetry.Label{Name: "reason", Value: reason})
	}
	c.Metrics.GaugeFunc("dataplane.watches", func() float64 { return float64(len(d.pods.where((*pod).isWatching))) })
	return d
}

// WatchServers sends the whole list at each change, until the token is deleted or the client is sent away.
func (d *Discovery) WatchServers(req *pbserverdiscovery.WatchServersRequest, stream pbserverdiscovery.ServerDiscoveryService_WatchServersServer) error {
	az, err := d.authenticate(stream.Context())
	if err != nil {
		return err
	}
	ctx, end := d.pods.open(stream.Context(), true, func(p *pod) {
		p.client.accessor, p.client.watches = az.Accessor(), true
		p.connection.Readmit()
	})
	defer end()
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()
	for sent := []Server(nil); err == nil; {
		servers, changed := d.Cluster.Servers()
		if !slices.Equal(servers, sent) {
			sent, err = servers, stream.Send(serverList(servers, req.GetWan()))
			continue
		}
		select {
		case <-changed:
			continue
		case <-acl.Ended(az):
		case <-recheck.C:
		case <-ctx.Done():
			return statusOf(context.Cause(ctx))
		}
		if az, err = d.authenticate(ctx); status.Code(err) == codes.Unavailable { // the pod would get the same answer elsewhere
			az, err = nil, nil
		}
	}
	return err
}

func serverList(servers []Server, wan bool) *pbserverdiscovery.WatchServersResponse {
	list := new(pbserverdiscovery.WatchServersResponse)
	for _, s := range servers {
		if wan && s.WANAddress != "" {
			s.Address = s.WANAddress
		}
		list.Servers = append(list.Servers, &pbserverdiscovery.Server{Id: s.ID, Address: s.Address, Version: s.Version})
	}
	return list
}

// hostOf returns the IP address of a call's client, or "".
func hostOf(ctx context.Context) string {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	host, _, _ := net.SplitHostPort(p.Addr.String())
	return host
}
