package troubleshoot

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/proxy/proxycheck"
)

// service diagnoses why a service or some of its instances are missing from DNS, and why its mesh calls fail.
func (d *diagnosis) service(ctx context.Context, name string) error {
	self, err := d.self(ctx)
	if err != nil {
		return err
	}
	instances, _, err := d.client.ServiceHealth(ctx, name, nil)
	if err != nil {
		d.catalogFailed(ctx, err)
		d.syncFailures(self)
		return nil
	}
	agentChecks, err := d.checks(ctx)
	if err != nil {
		return err
	}
	registered, err := d.compareWithAgent(ctx, self, name, instances)
	if err != nil {
		return err
	}
	d.compareChecks(self, instances, agentChecks)
	d.syncFailures(self)
	d.builtinProxies(ctx, name)
	d.closedProxies(ctx, self, name)
	d.mesh(ctx, name, cmp.Or(d.datacenter, self.Config.Datacenter), d.onlyUpstream)
	if len(instances) == 0 {
		if registered {
			return nil
		}
		return d.unregistered(ctx, self, name)
	}
	var served []apiclient.ServiceEntry
	for _, i := range instances {
		for n, c := range i.Checks {
			if o, ok := agentChecks[c.CheckID]; ok && i.Node.Node == self.Config.NodeName && o.Status == c.Status {
				i.Checks[n].Output = o.Output // The catalog's output may be stale.
			}
		}
		d.disputedID(agentChecks, i.Node.Node, i.Service.ID)
		if d.instance(self, i) {
			served = append(served, i)
		} else if noPort := d.missingGRPC(i.Node.Node); noPort != "" && i.Service.Kind != "" {
			d.note("%s is a %s. %s", i.Service.ID, i.Service.Kind, noPort)
		}
	}
	if len(served) > 0 {
		d.ok("%d of %d instances of %s are healthy", len(served), len(instances), name)
	} else {
		d.report(finding{fmt.Sprintf("none of the %d instances of %s is healthy", len(instances), name), "Fix the failing checks listed above."})
	}
	d.dns(ctx, self, name, served)
	d.explainLoopback(ctx, name, instances)
	return nil
}

// builtinProxies reports the settings that the service's built-in proxies cannot enforce.
func (d *diagnosis) builtinProxies(ctx context.Context, name string) {
	report, err := proxycheck.Service(ctx, proxycheck.FromAPI(d.client), name)
	if err != nil {
		d.note("failed to check the sidecars of %s for settings that need Envoy: %s", name, err)
	}
	for _, f := range report.Findings {
		if f.Certain && !f.Ignored {
			d.report(finding{problem: f.String()})
		} else {
			d.note("%s", f)
		}
	}
	if report.Truncated {
		d.note("the built-in proxy's log lists more settings that need Envoy")
	}
}

// closedProxies reports the service's Envoy proxies that deny traffic because of an extension.
func (d *diagnosis) closedProxies(ctx context.Context, self apiclient.Self, name string) {
	localNode := self.Config.NodeName
	if d.datacenter != "" {
		localNode = ""
	}
	all, err := proxycheck.ClosedProxies(ctx, d.client, name, localNode)
	if err != nil {
		d.note("failed to check the Envoy extensions of %s: %s", name, err)
	}
	for _, c := range all {
		if c.Certain {
			d.report(finding{fmt.Sprintf("Envoy proxies %s: %s", cli.QuoteNames(c.Proxies), c.Cause),
				"Correct or remove the extension in service-defaults, proxy-defaults or the proxy's registration."})
		} else {
			d.note("if Lictor configures the Envoy proxies %s: %s", cli.QuoteNames(c.Proxies), c.Cause)
		}
	}
}

// unregistered explains why a service is not in the catalog.
func (d *diagnosis) unregistered(ctx context.Context, self apiclient.Self, name string) error {
	scope := "this datacenter"
	if d.datacenter != "" {
		scope = "datacenter " + d.datacenter
	}
	var services map[string][]string
	if err := d.client.Get(ctx, "/v1/catalog/services", nil, &services); err != nil {
		return cli.Failf("Error listing services: %w", err)
	}
	candidates := map[string]bool{}
	for k := range services {
		candidates[k] = true
	}
	do := "Register it with the agent on its node: lictor services register -name=" + cli.ShellWord(name)
	if near := similar(name, candidates); near != "" {
		do = "Did you mean: " + near + "?\n" + do
	} else if near := similar(serviceInDNSName(name), candidates); near != "" {
		do = "Did you mean: " + near + "?\nPass the name of the service, not its DNS name."
	}
	problem := fmt.Sprintf("no service %q is registered in %s", name, scope)
	if self.DebugConfig.ACLsEnabled {
		problem += ", or the ACL token cannot read it"
		do += "\nTo see an instance, the token needs service:read on the service and node:read on its node."
	}
	if removal, ok := d.lastRemoval(ctx, name); ok {
		problem += ": " + removal.problem
		do = removal.fix + do
	}
	d.report(finding{problem, do})
	return nil
}

// serviceInDNSName returns the service of a name such as v1.web.service.consul or _web._tcp.service.consul, and any other name as it is.
func serviceInDNSName(name string) string {
	prefix, _, ok := strings.Cut(name, ".service.")
	if !ok {
		return name
	}
	labels := strings.Split(prefix, ".")
	if service, ok := strings.CutPrefix(labels[0], "_"); ok {
		return service
	}
	return labels[len(labels)-1]
}

// instance diagnoses one instance and reports whether DNS includes it.
func (d *diagnosis) instance(self apiclient.Self, i apiclient.ServiceEntry) bool {
	inDNS := true
	for _, c := range i.Checks {
		c.Node = i.Node.Node
		excluded := c.Status == "critical" || (self.DebugConfig.DNSOnlyPassing && c.Status == "warning")
		switch {
		case excluded:
			inDNS = false
			d.reportCheck(self, c, i.Node.Address)
		case c.Status == "warning":
			d.ok("%s has status warning, which does not exclude the instance from DNS: %s", checkTitle(c), firstLine(c.Output))
		}
	}
	if ip := net.ParseIP(i.Address()); ip != nil && ip.IsUnspecified() {
		d.report(finding{fmt.Sprintf("instance %s on node %s has the unroutable address %s", i.Service.ID, i.Node.Node, i.Address()),
			"Register it with a reachable address, or omit the address to use the node's."})
	}
	return inDNS
}

// NewService implements "lictor troubleshoot service".
func NewService(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	upstream := fs.String("upstream", "", "Follow only the upstream with this `name`. For a transparent proxy, it can be any service.")
	peer := fs.String("upstream-peer", "", "The `peer` that exports the service in -upstream.")
	return diagnose("service name", func(d *diagnosis, ctx context.Context, name string) error {
		if *peer != "" && *upstream == "" {
			return cli.Failf("-upstream-peer needs -upstream")
		}
		d.onlyUpstream = peerTarget{*peer, *upstream}
		return d.service(ctx, name)
	})(fs, c)
}
