package troubleshoot

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"lictor/internal/apiclient"
)

const wanAdvice = "If this host cannot reach their addresses, set advertise_addr_wan on those servers. " +
	"Check that they run, and that ports 8302 and 8300 are open. With mesh gateways, run lictor troubleshoot federation."

// remoteServers returns the WAN members of the other datacenters, by datacenter. Only a server knows them.
func (d *diagnosis) remoteServers(ctx context.Context) map[string][]apiclient.Member {
	if !d.agent.DebugConfig.ServerMode {
		return nil
	}
	members, err := d.client.WANMembers(ctx)
	if err != nil {
		return nil
	}
	servers := map[string][]apiclient.Member{}
	for _, m := range members {
		if dc := m.Tags["dc"]; dc != "" && dc != d.agent.Config.Datacenter {
			servers[dc] = append(servers[dc], m)
		}
	}
	return servers
}

// datacenterAdvice returns the remedy for a selected datacenter that is unreachable.
func (d *diagnosis) datacenterAdvice(ctx context.Context) string {
	if servers := d.remoteServers(ctx)[d.datacenter]; len(servers) > 0 {
		return "Its servers in WAN gossip: " + formatMembers(servers) + "\n" + wanAdvice
	}
	return "List its servers from a server in this datacenter: lictor members -wan -http-addr=ADDRESS\n" +
		"If none is listed, check the datacenter's name and retry_join_wan. Each needs an advertise_addr_wan that the servers here can reach."
}

// noteLostDatacenters notes the datacenters whose servers have failed in WAN gossip. The agent does not dial those, so it lists no problem.
func (d *diagnosis) noteLostDatacenters(ctx context.Context) {
	all := d.remoteServers(ctx)
	for _, dc := range slices.Sorted(maps.Keys(all)) {
		has := func(state string) bool {
			return slices.ContainsFunc(all[dc], func(m apiclient.Member) bool { return m.State() == state })
		}
		if has("failed") && !has("alive") {
			d.advise(finding{fmt.Sprintf("datacenter %s has no live server: %s", dc, formatMembers(all[dc])), wanAdvice})
		}
	}
}
