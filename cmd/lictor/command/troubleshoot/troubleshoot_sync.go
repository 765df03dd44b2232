package troubleshoot

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"lictor/catalog/clusterreg"
	"lictor/cmd/lictor/cli"
)

const syncAdvice = "The agent syncs it when a leader is available. If this persists, check the agent log for anti-entropy errors: lictor monitor"

// syncFailures reports that the agent cannot write services or checks to the catalog.
func (d *diagnosis) syncFailures(self agentSelf) {
	stats := self.Stats.Agent
	if d.datacenter != "" || stats.SyncFailures == "" {
		return
	}
	d.report(finding{fmt.Sprintf("the agent on node %s failed to sync %s of its services and checks, so the catalog and DNS may be wrong: %s",
		self.Config.NodeName, stats.SyncFailures, stats.SyncError),
		`After "ACL not found", the token is unknown here, deleted or expired. After "Permission denied", it lacks service:write or node:write.` +
			"\nRegister again with a token that works. For configuration files: lictor acl set-agent-token config_file_service_registration TOKEN\n" +
			"Raise a quota that is exceeded. For other errors: lictor troubleshoot leader"})
}

// compareWithAgent reports the instances of a service that the agent has and the catalog lacks. It returns whether the agent
// has any instance.
func (d *diagnosis) compareWithAgent(ctx context.Context, self agentSelf, name string, instances []serviceInstance) (registered bool, _ error) {
	if d.datacenter != "" {
		return false, nil
	}
	var agentServices map[string]struct{ Service string }
	if err := d.client.Get(ctx, "/v1/agent/services", nil, &agentServices); err != nil {
		return false, cli.Failf("Error querying the agent's services: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(agentServices)) {
		if agentServices[id].Service != name {
			continue
		}
		registered = true
		matches := func(i serviceInstance) bool {
			return i.Service.ID == id && (i.Node.Node == self.Config.NodeName || i.Node.Node == clusterreg.Node)
		}
		if !slices.ContainsFunc(instances, matches) {
			d.report(finding{fmt.Sprintf("service %s (%s) is registered on this agent but missing from the catalog", name, id), syncAdvice})
		}
	}
	return registered, nil
}

// compareChecks reports the agent's checks of the instances that the catalog lacks, or has with another status.
func (d *diagnosis) compareChecks(self agentSelf, instances []serviceInstance, agentChecks map[string]healthCheck) {
	for _, id := range slices.Sorted(maps.Keys(agentChecks)) {
		c := agentChecks[id]
		at := slices.IndexFunc(instances, func(i serviceInstance) bool {
			return i.Node.Node == self.Config.NodeName && (c.ServiceID == "" || c.ServiceID == i.Service.ID)
		})
		if at < 0 {
			continue
		}
		checks := instances[at].Checks
		switch n := slices.IndexFunc(checks, func(other healthCheck) bool { return other.CheckID == id }); {
		case n < 0:
			d.report(finding{fmt.Sprintf("the agent reports %s for %s, but the catalog lacks that check", c.Status, c.title()), syncAdvice})
		case checks[n].Status != c.Status:
			d.report(finding{fmt.Sprintf("the agent reports %s for %s, but the catalog reports %s", c.Status, c.title(), checks[n].Status), syncAdvice})
		}
	}
}
