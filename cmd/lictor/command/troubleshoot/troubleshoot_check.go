package troubleshoot

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog/clusterreg"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/spelling"
)

func checkTitle(s apiclient.Check) string {
	text := fmt.Sprintf("check %s of node %s", s.CheckID, s.Node)
	if s.ServiceName != "" {
		text += " for service " + s.ServiceName
	}
	return text
}

// check diagnoses the checks with the given ID on all nodes.
func (d *diagnosis) check(ctx context.Context, id string) error {
	self, err := d.self(ctx)
	if err != nil {
		return err
	}
	agentChecks, err := d.checks(ctx)
	if err != nil {
		return err
	}
	var all []apiclient.Check
	if err := d.client.Get(ctx, "/v1/health/state/any", nil, &all); err != nil {
		d.catalogFailed(ctx, err)
	}
	candidates := map[string]bool{}
	var matching []apiclient.Check
	if c, ok := agentChecks[id]; ok {
		matching = append(matching, c)
	}
	for _, c := range all {
		candidates[c.CheckID] = true
		if c.CheckID == id && c.Node != self.Config.NodeName {
			matching = append(matching, c)
		}
		if c.CheckID == id && c.Node == self.Config.NodeName && agentChecks[id].CheckID == "" {
			matching = append(matching, c)
		}
		if o, ok := agentChecks[id]; ok && c.CheckID == id && c.Node == self.Config.NodeName && o.Status != c.Status {
			d.report(finding{fmt.Sprintf("the agent reports %s for %s, but the catalog reports %s", o.Status, checkTitle(o), c.Status),
				"If this persists, check the agent log for sync_failed or sync_delayed: lictor monitor"})
		}
	}
	if _, local := agentChecks[id]; local {
		d.syncFailures(self)
	}
	if len(matching) == 0 {
		do := "lictor troubleshoot service NAME shows the checks of a service."
		if near := similar(id, candidates); near != "" {
			do = "Did you mean: " + near + "?\n" + do
		}
		d.report(finding{fmt.Sprintf("no check has the ID %q", id), do})
	}
	for _, c := range matching {
		d.reportCheck(self, c, "")
	}
	d.disputedID(agentChecks, agentChecks[id].Node, agentChecks[id].ServiceID)
	return nil
}

// disputedID notes a cluster registration whose ID was refused to an instance at another address.
func (d *diagnosis) disputedID(agentChecks map[string]apiclient.Check, node, serviceID string) {
	if c, ok := agentChecks[clusterreg.DisputedPrefix+serviceID]; ok && c.Node == node {
		d.note("%s. The refused instance's heartbeats may keep a dead address passing: give each instance its own ID", c.Output)
	}
}

func (d *diagnosis) reportCheck(self apiclient.Self, c apiclient.Check, nodeAddress string) {
	if c.Status == "passing" {
		d.ok("%s is passing", checkTitle(c))
		return
	}
	fix := advice(c)
	const setAddress = ". If other hosts cannot reach that address, set advertise_addr."
	switch {
	case c.ServiceID == "" && c.CheckID != "serfHealth" && c.CheckID != "_node_maintenance":
		fix += "\nThe check has no service_id, so it applies to every service on its node."
	case c.CheckID != "serfHealth":
	case c.Node == self.Config.NodeName && d.datacenter == "":
		fix += "\nThat is this agent, so it is running. It advertises " + self.Member.Addr + setAddress
	case nodeAddress != "":
		fix += "\nIt advertises " + cli.Printable(nodeAddress) + setAddress
	}
	d.report(finding{fmt.Sprintf("%s is %s: %s", checkTitle(c), c.Status, firstLine(cmp.Or(c.Output, c.Notes))), fix})
}

// adviceByOutput pairs fragments of check output with advice. The first match wins.
func adviceByOutput() [][2]string {
	return [][2]string{
		{"connection refused", "Nothing is listening on that address and port. Check that the service is running and bound to that address."},
		{"no such host", "The host name in the check cannot be resolved on that node."},
		{"no route to host", "That node has no network route to the check's address."},
		{"TTL expired", "The service must update a TTL check before it expires: PUT /v1/agent/check/pass/%ID%\nThe service may be hung, stopped or using the wrong check ID."},
		{"Timed out", "The check timed out. If the service is expected to be this slow, raise the check's timeout."},
		{"deadline exceeded", "The check timed out. If the service is expected to be this slow, raise the check's timeout."},
		{"Client.Timeout", "The check timed out. If the service is expected to be this slow, raise the check's timeout."},
		{"executable file not found", "The check's executable is not in the agent's PATH. Use an absolute path."},
		{"no such file", "The check's executable, or the interpreter in its #! line, does not exist on that node. Windows line endings break that line."},
		{"permission denied", "The agent's user has no permission to run the check's executable."},
		{"certificate", "TLS certificate verification failed. Set tls_server_name or tls_skip_verify in the check, or enable_agent_tls_for_checks."},
		{"HTTP GET", "The service returned an unhealthy HTTP status: 2xx is passing, 429 is warning, anything else is critical."},
	}
}

// advice returns advice for a failing check.
func advice(c apiclient.Check) string {
	switch {
	case c.CheckID == "serfHealth":
		return "Other agents cannot reach that node. Check that its agent is running and its gossip port (default 8301) is open for TCP and UDP."
	case c.CheckID == "_node_maintenance":
		return "The node is in maintenance. On that node: lictor maint -disable"
	case strings.HasPrefix(c.CheckID, "_service_maintenance:"):
		return "The service is in maintenance. On its node: lictor maint -disable -service=" + cli.ShellWord(c.ServiceID)
	case c.Output == "" && c.Type == "ttl":
		return "The TTL check has not been updated yet: PUT /v1/agent/check/pass/" + url.PathEscape(c.CheckID)
	case c.Output == "":
		return "The check has not run yet, has no output, or its output is not yet synced to the catalog (check_update_interval).\n" +
			"Query the agent on its node: lictor troubleshoot check -http-addr=ADDRESS " + cli.ShellArgs(c.CheckID)
	}
	for _, entry := range adviceByOutput() {
		if strings.Contains(c.Output, entry[0]) {
			return strings.ReplaceAll(entry[1], "%ID%", url.PathEscape(c.CheckID))
		}
	}
	return "Run the check manually on that node. For its full output: lictor watch -type=checks " + cli.ShellWord("-filter=CheckID == "+strconv.Quote(c.CheckID))
}

// similar returns up to five candidates that are spelled like name.
func similar(name string, candidates map[string]bool) string {
	var near []string
	for k := range candidates {
		if spelling.Distance(strings.ToLower(k), strings.ToLower(name)) <= 1+len(name)/4 {
			near = append(near, k)
		}
	}
	slices.Sort(near)
	return cli.Printable(strings.Join(near[:min(len(near), 5)], ", "))
}

// NewCheck implements "lictor troubleshoot check".
func NewCheck(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return diagnose("check ID", (*diagnosis).check)(fs, c)
}
