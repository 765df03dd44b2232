package proxycheck

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/foundation/release"
)

const everyService = "*"

func (s Sidecar) service() string { return s.ServiceProxy.DestinationServiceName }

func (s Sidecar) isMarked() bool { return s.ServiceMeta[catalog.BuiltinProxyMeta] != "" }

// effective returns the part of p that the proxy reads. A standalone proxy takes everything but extensions from its flags.
func (s Sidecar) effective(p catalog.Proxy) catalog.Proxy {
	if s.ServiceMeta[catalog.BuiltinProxyMeta] == catalog.BuiltinStandalone {
		return catalog.Proxy{DestinationServiceName: p.DestinationServiceName, EnvoyExtensions: p.EnvoyExtensions}
	}
	return p
}

// agents describes the agents in the datacenter of the agent that serves the reads.
type agents struct {
	datacenter string            // "" if their releases are unknown
	notMarking map[string]bool   // by node name, in lower case
	releases   map[string]string // likewise
}

// readAgents treats a failure like an agent that does not report releases: any sidecar may then be a built-in proxy.
func (c *checker) readAgents(ctx context.Context) *agents {
	if c.agents != nil {
		return c.agents
	}
	c.agents = &agents{notMarking: map[string]bool{}, releases: map[string]string{}}
	members, err := c.cluster.Agents(ctx)
	if err != nil {
		return c.agents
	}
	for _, m := range members {
		c.agents.releases[strings.ToLower(m.Name)] = m.Release
		if release.AtLeast(m.Release, release.Previous) {
			c.agents.datacenter = m.Tags["dc"]
		} else {
			c.agents.notMarking[strings.ToLower(m.Name)] = true
		}
	}
	return c.agents
}

// releaseOf returns the release of a sidecar's agent, or "" if it is unknown.
func (a *agents) releaseOf(s Sidecar) string {
	if !strings.EqualFold(s.Datacenter, a.datacenter) {
		return ""
	}
	return a.releases[strings.ToLower(s.Node)]
}

// wouldMark reports whether a sidecar would be marked if a built-in proxy ran it. A node without an agent can run none.
func (a *agents) wouldMark(s Sidecar) bool {
	knownAgent := a.datacenter != "" && strings.EqualFold(s.Datacenter, a.datacenter) && !a.notMarking[strings.ToLower(s.Node)]
	return knownAgent && s.Node != clusterreg.Node && len(s.ServiceMeta) < catalog.MaxMetaPairs
}

// maybeBuiltin lists the instances of a service, and returns the sidecars that are or may be built-in proxies.
func (c *checker) maybeBuiltin(ctx context.Context, list func(context.Context, string) ([]Sidecar, error), service string) ([]Sidecar, error) {
	rows, err := list(ctx, service)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(s Sidecar) bool {
		return s.ServiceKind != catalog.ConnectProxy || (!s.isMarked() && c.readAgents(ctx).wouldMark(s))
	}), nil
}

// sidecarsOf returns the sidecars of a service that are or may be built-in proxies. For everyService it reads at most maxServices
// services, beginning with the marked ones.
func (c *checker) sidecarsOf(ctx context.Context, service string) (all []Sidecar, err error) {
	if service != everyService {
		return c.maybeBuiltin(ctx, c.cluster.Sidecars, service)
	}
	names, err := c.proxyNames(ctx)
	if err != nil {
		return nil, err
	}
	c.report.Truncated = len(names) > maxServices
	for _, name := range names[:min(len(names), maxServices)] {
		sidecars, err := c.maybeBuiltin(ctx, c.cluster.Instances, name)
		if err != nil {
			return nil, err
		}
		all = append(all, sidecars...)
	}
	return all, nil
}

// proxyNames lists the proxy services that have a marked instance. The others follow, unless every agent marks its sidecars.
func (c *checker) proxyNames(ctx context.Context) ([]string, error) {
	isProxy := fmt.Sprintf("ServiceKind == %q", catalog.ConnectProxy)
	marked, err := c.cluster.ServiceNames(ctx, fmt.Sprintf("%s and (%q in ServiceMeta or Node == %q)", isProxy, catalog.BuiltinProxyMeta, clusterreg.Node))
	if err != nil {
		return nil, err
	}
	others := isProxy
	if a := c.readAgents(ctx); a.datacenter != "" && len(a.notMarking) == 0 {
		others += fmt.Sprintf(" and Datacenter != %q", a.datacenter) // matches only with -datacenter
	}
	unmarked, err := c.cluster.ServiceNames(ctx, others)
	unmarked = slices.DeleteFunc(unmarked, func(name string) bool {
		_, found := slices.BinarySearch(marked, name)
		return found
	})
	return append(marked, unmarked...), err
}
