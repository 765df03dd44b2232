package proxycheck

import (
	"context"

	"lictor/internal/proxy"
)

func (c *checker) routeProblems(ctx context.Context, service string) ([]proxy.Problem, error) {
	response, err := c.cluster.Chain(ctx, service)
	if err != nil {
		return nil, err
	}
	return proxy.UnenforceableRoutes(service, response)
}

// checkRoutes examines a service-router or service-splitter. Any proxy may call the service, so the findings are conditional.
func (c *checker) checkRoutes(ctx context.Context, service string) Report {
	found, _ := c.routeProblems(ctx, service)
	if len(found) == 0 {
		return Report{}
	}
	if names, err := c.proxyNames(ctx); err == nil && len(names) == 0 && !c.cluster.Filtered() {
		return Report{}
	}
	for _, problem := range found {
		c.add(Finding{Problem: problem})
	}
	return c.report
}

// examineUpstreams records the routes that sidecars cannot carry out. A chain that the token cannot read is left out.
func (c *checker) examineUpstreams(ctx context.Context, sidecars []Sidecar) {
	byUpstream := map[string][]proxy.Problem{}
	for _, s := range sidecars {
		for _, u := range s.effective(s.ServiceProxy).Upstreams {
			if u.DestinationType == proxy.PreparedQuery || u.DestinationPeer != "" {
				continue
			}
			found, known := byUpstream[u.DestinationName]
			switch {
			case known:
			case len(byUpstream) == maxServices:
				c.report.Truncated = true
			default:
				found, _ = c.routeProblems(ctx, u.DestinationName)
				byUpstream[u.DestinationName] = found
			}
			for _, problem := range found {
				c.add(Finding{problem, s.service(), s.isMarked()})
			}
		}
	}
}
