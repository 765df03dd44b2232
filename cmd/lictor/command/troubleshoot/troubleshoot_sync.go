package troubleshoot

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"lictor/catalog/clusterreg"
	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
)

const syncAdvice = "The agent syncs it when a leader is available. If this persists, check the agent log for sync_failed or sync_delayed: lictor monitor"

const registrationTokenAdvice = `After "ACL not found", the token is unknown here, deleted or expired. ` +
	`After "Permission denied", it lacks service:write or node:write.` +
	"\nRegister again with a token that works. For configuration files: lictor acl set-agent-token config_file_service_registration TOKEN"

// syncFailures reports that the agent cannot write services or checks to the catalog.
func (d *diagnosis) syncFailures(self apiclient.Self) {
	stats := self.Stats.Agent
	if d.datacenter != "" || stats.SyncFailures == "" {
		return
	}
	d.report(finding{fmt.Sprintf("the agent on node %s failed to sync %s of its services and checks, so the catalog and DNS may be wrong: %s",
		self.Config.NodeName, stats.SyncFailures, stats.SyncError),
		registrationTokenAdvice + "\nRaise a quota that is exceeded. For other errors: lictor troubleshoot leader"})
}

// compareWithAgent reports the instances of a service that the agent has and the catalog lacks. It returns whether the agent
// has any instance.
func (d *diagnosis) compareWithAgent(ctx context.Context, self apiclient.Self, name string, instances []apiclient.ServiceEntry) (registered bool, _ error) {
	if d.datacenter != "" {
		return false, nil
	}
	agentServices, err := d.client.AgentServices(ctx)
	if err != nil {
		return false, cli.Failf("Error querying the agent's services: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(agentServices)) {
		if agentServices[id].Service != name {
			continue
		}
		registered = true
		matches := func(i apiclient.ServiceEntry) bool {
			return i.Service.ID == id && (i.Node.Node == self.Config.NodeName || i.Node.Node == clusterreg.Node)
		}
		if !slices.ContainsFunc(instances, matches) {
			d.report(finding{fmt.Sprintf("service %s (%s) is registered on this agent but missing from the catalog", name, id), syncAdvice})
		}
	}
	if registered {
		d.registrationTokens(ctx, name)
	}
	return registered, nil
}

// registrationTokens reports the agent's registrations of a service whose tokens no longer work. They fail only at their next change.
func (d *diagnosis) registrationTokens(ctx context.Context, name string) {
	var faults []httpapi.TokenFault
	if d.client.Get(ctx, "/v1/agent/problems", url.Values{"tokens": {name}}, &faults) != nil {
		return // as in readProblems
	}
	for _, f := range faults {
		if f.ServiceID == "" { // an older agent ignores the parameter
			continue
		}
		what := "instance " + f.ServiceID
		if f.CheckID != "" {
			what = "check " + f.CheckID + " of " + what
		}
		d.report(finding{fmt.Sprintf("%s was registered with an ACL token that no longer works, so its changes may not reach the catalog: %s", what, f.Error),
			registrationTokenAdvice})
	}
}

// compareChecks reports the agent's checks of the instances that the catalog lacks, or has with another status.
func (d *diagnosis) compareChecks(self apiclient.Self, instances []apiclient.ServiceEntry, agentChecks map[string]apiclient.Check) {
	for _, id := range slices.Sorted(maps.Keys(agentChecks)) {
		c := agentChecks[id]
		at := slices.IndexFunc(instances, func(i apiclient.ServiceEntry) bool {
			return i.Node.Node == self.Config.NodeName && (c.ServiceID == "" || c.ServiceID == i.Service.ID)
		})
		if at < 0 {
			continue
		}
		checks := instances[at].Checks
		switch n := slices.IndexFunc(checks, func(other apiclient.Check) bool { return other.CheckID == id }); {
		case n < 0:
			d.report(finding{fmt.Sprintf("the agent reports %s for %s, but the catalog lacks that check", c.Status, checkTitle(c)), syncAdvice})
		case checks[n].Status != c.Status:
			d.report(finding{fmt.Sprintf("the agent reports %s for %s, but the catalog reports %s", c.Status, checkTitle(c), checks[n].Status), syncAdvice})
		}
	}
}
