package troubleshoot

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/sys/socket"
)

const (
	envoyAppCluster     = "local_app"
	maxFailingEndpoints = 3 // that are described for one cluster
	maxEndpointProbes   = 8
	endpointTimeout     = 2 * time.Second
	agentTimeout        = 3 * time.Second
)

// checkCluster describes a cluster that a route leads to. With failover, that is an aggregate of one cluster for each target.
func (d *envoyDiagnosis) checkCluster(ctx context.Context, name string) {
	d.clusters++
	if d.clusters > maxEnvoyItems {
		return
	}
	cluster, exists := d.config.clusters[name]
	if !exists {
		d.found("Envoy has no active cluster "+name, "Envoy has rejected it, or still waits for its endpoints or certificates. Read the agent's log.")
		return
	}
	targets := cluster.Aggregate.Config.Clusters
	if len(targets) == 0 {
		targets = []string{name}
	}
	active := slices.IndexFunc(targets, func(t string) bool { return slices.ContainsFunc(d.state.hosts(t), envoyHost.isHealthy) })
	switch {
	case cluster.Type == "ORIGINAL_DST":
		d.ok("cluster %s connects to the address that the application dials", name)
	case active < 0:
		d.found(fmt.Sprintf("cluster %s has no healthy endpoint", name),
			"Check the instances, their sidecars and any gateways with: lictor troubleshoot service "+cli.ShellArgs(d.config.service))
		if slices.ContainsFunc(targets, func(t string) bool { return len(d.state.hosts(t)) == 0 }) {
			d.note("Envoy gets only the endpoints that the sidecar's own ACL token can read. " +
				"If that command lists healthy ones, give the token service:read on them and their sidecars, and node:read on their nodes")
		}
	case active > 0:
		d.note("cluster %s has failed over to target %d, because those before it have no healthy endpoint", name, active)
	}
	first, placed := max(active, 0), 0
	for n, target := range targets[:min(len(targets), maxEnvoyItems)] {
		hosts := d.state.hosts(target)
		share := failoverShare(len(slices.DeleteFunc(slices.Clone(hosts), func(h envoyHost) bool { return !h.isHealthy() })), len(hosts))
		if n > first && share > 0 {
			d.note("cluster %s sends some calls to target %d, because those before it have too few healthy endpoints", name, n)
		}
		d.checkEndpoints(ctx, target)
		if n > first && share > 0 {
			d.checkIntention(ctx, d.config.clusters[target])
		}
		if placed += share; placed >= allCalls {
			break
		}
	}
	d.checkIntention(ctx, d.config.clusters[targets[first]])
}

// allCalls is the sum of shares after which later failover targets get no traffic.
const allCalls = 100

// failoverShare returns the percentage of calls that Envoy lets a target take. Its overprovisioning factor is 1.4.
func failoverShare(healthy, total int) int { return min(allCalls, 140*healthy/max(total, 1)) }

func (d *envoyDiagnosis) checkEndpoints(ctx context.Context, cluster string) {
	hosts := d.state.hosts(cluster)
	var ejected []string
	var failing []envoyHost
	var healthy, failedRequests int64
	for _, h := range hosts {
		if h.isHealthy() {
			healthy++
		}
		if h.Health.Ejected {
			ejected = append(ejected, h.Address.String())
		}
		if h.stat("cx_connect_fail") > 0 && (h.isHealthy() || h.Health.Ejected) { // a critical endpoint gets no traffic
			failing = append(failing, h)
		}
		failedRequests += h.stat("rq_error")
	}
	if healthy > 0 {
		d.ok("healthy endpoints of cluster %s: %d of %d", cluster, healthy, len(hosts))
	}
	if len(ejected) > 0 {
		d.note("Envoy has ejected %s from cluster %s after repeated failures, and will try again later", envoyList(ejected), cluster)
	}
	role := "the sidecar or gateway"
	fix := "Check that it is running, that it is registered with an address that this host can reach, and any firewall on the way."
	if c := d.config.clusters[cluster]; c.isImported() {
		role = "the mesh gateway"
	} else if d.state.isRemote(c) {
		fix += " " + gatewayModeAdvice + "."
	}
	slices.SortStableFunc(failing, func(a, b envoyHost) int { return cmp.Compare(b.stat("cx_connect_fail"), a.stat("cx_connect_fail")) })
	for _, h := range failing[:min(len(failing), maxFailingEndpoints)] {
		d.explainFailures(ctx, h, role, fix,
			"If calls still fail, the destination's sidecar may not reach its application: run this command there. "+
				"Otherwise check the certificates and, behind a gateway, its route to the service")
	}
	if len(failing) > maxFailingEndpoints {
		d.note("connections to %d more endpoints have failed since Envoy started", len(failing)-maxFailingEndpoints)
	}
	if failedRequests > 0 && len(failing) == 0 {
		d.note("failed requests to cluster %s since Envoy started: %d. The cause may be gone. If not, run this command at the destination's sidecar",
			cluster, failedRequests)
	}
}

func (d *envoyDiagnosis) checkApplication(ctx context.Context) {
	const fix = "Start the application, or correct the service's port, or the sidecar's local_service_address and local_service_port."
	hosts := d.state.hosts(envoyAppCluster)
	if len(hosts) == 0 {
		return
	}
	switch h := hosts[0]; {
	case h.Address.Socket.Port == 0 && h.Address.Pipe.Path == "": // the service only makes calls
	case h.stat("cx_connect_fail") > 0:
		d.explainFailures(ctx, h, "the local application", fix, "The cause may be gone")
	case h.stat("cx_active") > 0 || d.probe(ctx, h.Address) == nil:
		d.ok("the local application accepts connections at %s", h.Address)
	case os.IsTimeout(d.probe(ctx, h.Address)):
		d.note("the local application at %s did not accept a connection within %s. It may be overloaded, or a firewall may drop this command's packets",
			h.Address, endpointTimeout)
	default:
		d.note("the local application does not listen at %s, unless Envoy runs on another host than this command. That affects only inbound calls", h.Address)
	}
}

// explainFailures connects to an endpoint that Envoy has failed to reach, because Envoy's counters do not say when that was.
func (d *envoyDiagnosis) explainFailures(ctx context.Context, h envoyHost, role, fix, ifReachable string) {
	history := fmt.Sprintf("%d of %d connections have failed since Envoy started", h.stat("cx_connect_fail"), h.stat("cx_total"))
	if _, probed := d.probes[h.Address.String()]; !probed && len(d.probes) >= maxEndpointProbes {
		d.note("%s at %s: %s. The cause may be gone", role, h.Address, history)
		return
	}
	if err := d.probe(ctx, h.Address); err != nil {
		d.found(fmt.Sprintf("%s at %s is unreachable: %s, and one from this command fails now (%s)", role, h.Address, history, err), fix)
		return
	}
	if d.config.listener(envoyOutboundListener) != nil && h.Address.Pipe.Path == "" && !net.ParseIP(h.Address.Socket.Address).IsLoopback() {
		d.note("%s at %s: %s. The cause may be gone. This command cannot tell, because a transparent proxy accepts all its connections", role, h.Address, history)
		return
	}
	d.note("%s at %s accepts a connection from this command now, but %s. %s", role, h.Address, history, ifReachable)
}

// probe opens a connection, and closes it without sending anything.
func (d *envoyDiagnosis) probe(ctx context.Context, a envoyAddress) error {
	if err, probed := d.probes[a.String()]; probed {
		return err
	}
	network := "tcp"
	if a.Pipe.Path != "" {
		network = "unix"
	}
	ctx, cancel := context.WithTimeout(ctx, endpointTimeout)
	defer cancel()
	conn, err := new(socket.Dialer).DialContext(ctx, network, a.String())
	if err == nil {
		conn.Close()
	}
	d.probes[a.String()] = err
	return err
}

// checkIntention asks the agent, because only the destination's proxy has the intentions.
func (d *envoyDiagnosis) checkIntention(ctx context.Context, cluster envoyCluster) {
	source, destination := d.config.service, cluster.service()
	if cluster.isImported() {
		d.ok("%s is a service of a peer. The peer's intentions decide who may call it", destination)
		return
	}
	if d.agent == nil || destination == "" || d.destinations[destination] {
		return
	}
	d.destinations[destination] = true
	switch v, err := d.decideIntention(ctx, destination); {
	case err != nil:
		d.agent = nil
		d.note("intentions were not checked, which needs an agent (-http-addr) and service:read on %s: %s", destination, err)
	case v.denial != "":
		d.found(fmt.Sprintf("intentions deny calls from %s to %s", source, destination), "Cause: "+v.denial)
	case v.ambiguity != "" || v.condition != "":
		d.note("calls to %s: %s", destination, cmp.Or(v.ambiguity, v.condition))
	default:
		d.ok("intentions allow %s to call %s", source, destination)
	}
}

func (d *envoyDiagnosis) decideIntention(ctx context.Context, destination string) (intentionVerdict, error) {
	if d.intentions == nil {
		client, err := d.agent.Client()
		if err != nil {
			return intentionVerdict{}, err
		}
		d.intentions = &callerIntentions{client: client, caller: d.config.service}
	}
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	return d.intentions.decide(ctx, destination, "")
}
