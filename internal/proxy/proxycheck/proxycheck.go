// Package proxycheck finds the settings that running built-in proxies cannot enforce, and the extensions that Envoy proxies cannot
// apply, for "config write", "troubleshoot service" and the web UI. It finds the proxies in the catalog, and leaves the verdict on
// their settings to proxy.Unenforceable and package extension.
package proxycheck

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy"
)

const (
	timeout     = 5 * time.Second // for all queries of one check
	maxServices = 20              // examined for an entry that applies to every service
	maxFindings = 10
)

// A Finding is a setting that the built-in proxy of a service cannot enforce.
type Finding struct {
	proxy.Problem
	Service string // "" if the affected proxies could not be listed
	Certain bool   // false if the sidecar may be an Envoy proxy
}

// String describes the finding in one line.
func (f Finding) String() string {
	switch {
	case f.Service == "":
		return "if this entry applies to a built-in proxy: " + f.Text
	case f.Certain:
		return fmt.Sprintf("built-in proxy of %s: %s", f.Service, f.Text)
	}
	return fmt.Sprintf("if the sidecar of %s is the built-in proxy: %s", f.Service, f.Text)
}

// A Report lists findings, with the certain ones first.
type Report struct {
	Findings  []Finding
	Truncated bool // there may be more
}

// A checker collects the findings of one check.
type checker struct {
	cluster Cluster
	report  Report
	agents  *agents // nil until needed
}

// add records a finding, once for all instances of its service.
func (c *checker) add(f Finding) {
	findings := c.report.Findings
	if at := slices.IndexFunc(findings, func(old Finding) bool { return old.Service == f.Service && old.Text == f.Text }); at >= 0 {
		findings[at].Certain = findings[at].Certain || f.Certain
	} else {
		findings = append(findings, f)
	}
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(a.rank(), b.rank()) })
	c.report.Truncated = c.report.Truncated || len(findings) > maxFindings
	c.report.Findings = findings[:min(len(findings), maxFindings)]
}

func (f Finding) rank() int {
	if f.Certain {
		return 0
	}
	return 1
}

// readIntentions adds the intentions of a service to rules.
func (c *checker) readIntentions(ctx context.Context, service string, rules *proxy.Rules) error {
	intentions, err := c.cluster.Intentions(ctx, service)
	if err != nil {
		return err
	}
	var entry struct{ JWT *configentry.JWTRequirement }
	err = c.cluster.Entry(ctx, configentry.ServiceIntentions, service, &entry)
	rules.Intentions, rules.JWT = intentions, entry.JWT
	return err
}

// problems evaluates a proxy configuration as the built-in proxy would receive it from its agent.
func problems(p catalog.Proxy, rules proxy.Rules) ([]proxy.Problem, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	var settings proxy.Settings
	if err := json.Unmarshal(text, &settings); err != nil {
		return nil, err
	}
	return proxy.Unenforceable(&settings, rules), nil
}

// examine records the problems of a sidecar with the given configuration.
func (c *checker) examine(ctx context.Context, s Sidecar, p catalog.Proxy, rules proxy.Rules) error {
	found, err := problems(p, rules)
	for _, problem := range found {
		c.add(Finding{problem, s.service(), s.isMarked()})
	}
	return cmp.Or(err, ctx.Err())
}
