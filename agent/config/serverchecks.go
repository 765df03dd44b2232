package config

import "net/netip"

// ServerChecks configures the health checks that belong to the cluster instead of an agent (Lictor only).
type ServerChecks struct {
	External     ExternalChecks      `config:"external_checks"`
	Registration ClusterRegistration `config:"cluster_registration"`
}

// ExternalChecks makes a server run the network checks of external nodes and of cluster registrations.
type ExternalChecks struct {
	Enabled                bool     `config:"enabled"`                  // run a share of the network checks of nodes with the metadata external-node = "true" and of cluster registrations; servers only
	AllowedCIDRs           []string `config:"allowed_cidrs"`            // CIDR blocks that these checks may connect to; required
	SuccessBeforePassing   int      `config:"success_before_passing"`   // default for checks that do not set it
	FailuresBeforeWarning  int      `config:"failures_before_warning"`  // default for checks that set no failure threshold
	FailuresBeforeCritical int      `config:"failures_before_critical"` // default for checks that set no failure threshold

	AllowedNetworks []netip.Prefix // parsed from AllowedCIDRs
}

// ClusterRegistration makes an agent store services in the cluster instead of on itself.
type ClusterRegistration struct {
	Enabled bool `config:"enabled"` // store services from /v1/agent/service/register in the cluster, and serve them under /v1/agent/
}

func (c *ServerChecks) check(r *report, server bool) {
	e := &c.External
	e.AllowedNetworks = r.networks("external_checks.allowed_cidrs", e.AllowedCIDRs)
	switch {
	case min(e.SuccessBeforePassing, e.FailuresBeforeWarning, e.FailuresBeforeCritical) < 0:
		r.reject("external_checks", "has a negative threshold")
	case e.FailuresBeforeWarning > e.FailuresBeforeCritical:
		r.reject("external_checks.failures_before_warning", "is %d, but must not exceed failures_before_critical", e.FailuresBeforeWarning)
	case e.Enabled && len(e.AllowedCIDRs) == 0:
		r.reject("external_checks.enabled", "needs external_checks.allowed_cidrs, because anyone who can register a check could otherwise make the servers connect to any address")
	case e.Enabled && !server:
		r.warnKey("external_checks.enabled", "has no effect on a client agent")
	}
}
