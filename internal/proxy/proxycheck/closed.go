package proxycheck

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/mesh/xds/extension"
)

// Closed lists the Envoy proxies that deny traffic because of the same extension.
type Closed struct {
	Proxies []string // NODE/ID
	Cause   string
	Certain bool // false if their agent may be Consul
}

// ClosedProxies finds the proxies of a service that an extension has closed, or its instances if it is itself a proxy or gateway.
// Only a proxy's agent knows what Envoy rejected, so that is found only on localNode, which is "" for a remote datacenter.
func ClosedProxies(ctx context.Context, cl *apiclient.Client, service, localNode string) (all []Closed, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	agent := &api{client: cl}
	c := &checker{cluster: agent}
	var proxies []Sidecar
	for _, path := range []string{"/v1/catalog/connect/", "/v1/catalog/service/"} {
		var rows []Sidecar
		if err := agent.get(ctx, path+service, url.Values{"merge-central-config": {""}, "filter": {`ServiceKind != ""`}}, &rows); err != nil {
			return nil, err
		}
		proxies = append(proxies, slices.DeleteFunc(rows, func(s Sidecar) bool { return s.isMarked() || len(s.ServiceProxy.EnvoyExtensions) == 0 })...)
	}
	var metrics struct{ Gauges []telemetry.GaugeValue }
	if len(proxies) > 0 && localNode != "" {
		_ = agent.get(ctx, "/v1/agent/metrics", nil, &metrics) // the other causes do not depend on the metrics
	}
	for _, s := range proxies {
		causes, certain := s.invalidExtensions(), release.AtLeast(c.readAgents(ctx).releaseOf(s), release.Previous)
		if len(causes) == 0 && (strings.EqualFold(s.Node, localNode) || s.Node == clusterreg.Node) {
			causes, certain = s.rejectedExtensions(metrics.Gauges), true
		}
		for _, cause := range causes {
			at := slices.IndexFunc(all, func(old Closed) bool { return old.Cause == cause && old.Certain == certain })
			if at < 0 {
				at, all = len(all), append(all, Closed{Cause: cause, Certain: certain})
			}
			all[at].Proxies = append(all[at].Proxies, s.Node+"/"+s.ServiceID)
		}
	}
	return all, nil
}

func (s Sidecar) invalidExtensions() (causes []string) {
	instance := &catalog.Instance{Kind: s.ServiceKind, ID: s.ServiceID, Proxy: s.ServiceProxy}
	for _, x := range s.ServiceProxy.EnvoyExtensions {
		if err, traffic := extension.CheckFor(x, instance), deniedTraffic(x, s.ServiceKind); err != nil && traffic != "" {
			causes = append(causes, fmt.Sprintf("all %s traffic is denied because of the extension %q: %v", traffic, x.Name, err))
		}
	}
	return causes
}

// rejectedExtensions reads the gauges of the proxy's agent. Their names start with a configurable prefix.
func (s Sidecar) rejectedExtensions(gauges []telemetry.GaugeValue) (causes []string) {
	for _, g := range gauges {
		if strings.HasSuffix(g.Name, "xds.server.proxyClosed") && g.Value > 0 && g.Labels["proxy"] == s.ServiceID {
			causes = append(causes, fmt.Sprintf("all %s traffic is denied because of the extension %q: the agent's log has the cause",
				g.Labels["direction"], g.Labels["extension"]))
		}
	}
	return causes
}
