package proxycheck

import (
	"context"
	"encoding/json"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy"
)

// Service reports everything that the built-in proxies of a service cannot enforce.
func Service(ctx context.Context, cluster Cluster, service string) (Report, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	c := &checker{cluster: cluster}
	sidecars, err := c.maybeBuiltin(ctx, cluster.Sidecars, service)
	if err != nil || len(sidecars) == 0 {
		return Report{}, err
	}
	var compiled struct {
		Chain struct {
			Protocol        string
			EnvoyExtensions []catalog.EnvoyExtension
		}
	}
	response, err := cluster.Chain(ctx, service)
	if err != nil {
		return Report{}, err
	}
	if err := json.Unmarshal(response, &compiled); err != nil {
		return Report{}, err
	}
	var defaults struct{ RateLimits *configentry.RateLimits }
	if err := cluster.Entry(ctx, configentry.ServiceDefaults, service, &defaults); err != nil {
		return Report{}, err
	}
	rules := proxy.Rules{Protocol: compiled.Chain.Protocol, RateLimits: defaults.RateLimits}
	if err := c.readIntentions(ctx, service, &rules); err != nil {
		return Report{}, err
	}
	for _, s := range sidecars {
		p := s.effective(s.ServiceProxy)
		p.EnvoyExtensions = slices.Concat(compiled.Chain.EnvoyExtensions, p.EnvoyExtensions)
		if err := c.examine(ctx, s, p, rules); err != nil {
			return Report{}, err
		}
	}
	c.examineUpstreams(ctx, sidecars)
	return c.report, nil
}
