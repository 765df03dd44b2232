package diagnose

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/proxy/proxycheck"
)

// serviceInstance is an entry of /v1/health/service.
type serviceInstance struct {
	Node    struct{ Node, Address string }
	Service struct{ ID, Address string }
	Checks  []healthCheck
}

func (i serviceInstance) address() string {
	if i.Service.Address != "" {
		return i.Service.Address
	}
	return i.Node.Address
}

// service diagnoses why a service or some of its instances are missing from DNS.
func (d *diagnosis) service(ctx context.Context, name string) error {
	self, err := d.self(ctx)
	if err != nil {
		return err
	}
	var instances []serviceInstance
	if err := d.client.Get(ctx, "/v1/health/service/"+name, nil, &instances); err != nil {
		d.catalogFailed(err)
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
	if len(instances) == 0 {
		if registered {
			return nil
		}
		return d.unregistered(ctx, self, name)
	}
	served, hasIP := 0, false
	for _, i := range instances {
		for n, c := range i.Checks {
			if o, ok := agentChecks[c.CheckID]; ok && i.Node.Node == self.Config.NodeName && o.Status == c.Status {
				i.Checks[n].Output = o.Output // The catalog's output may be stale.
			}
		}
		d.disputedID(agentChecks, i.Node.Node, i.Service.ID)
		if d.instance(i, self.DebugConfig.DNSOnlyPassing) {
			served++
			hasIP = hasIP || net.ParseIP(i.address()) != nil
		}
	}
	if served > 0 {
		d.ok("%d of %d instances of %s are healthy", served, len(instances), name)
	} else {
		d.report(finding{fmt.Sprintf("none of the %d instances of %s is healthy", len(instances), name), "Fix the failing checks listed above."})
	}
	d.dns(ctx, self, name, served, missingRecordAdvice(self.DebugConfig.ACLsEnabled, hasIP))
	return nil
}

// builtinProxies reports the settings that the service's built-in proxies cannot enforce.
func (d *diagnosis) builtinProxies(ctx context.Context, name string) {
	report, err := proxycheck.Service(ctx, d.client, name)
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

// unregistered explains why a service is not in the catalog.
func (d *diagnosis) unregistered(ctx context.Context, self agentSelf, name string) error {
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
	do := "Register it with the agent on its node: lictor services register -name=" + name
	if near := similar(name, candidates); near != "" {
		do = "Did you mean: " + near + "?\n" + do
	}
	problem := fmt.Sprintf("no service %q is registered in %s", name, scope)
	if self.DebugConfig.ACLsEnabled {
		problem += ", or the ACL token cannot read it"
		do += "\nTo see an instance, the token needs service:read on the service and node:read on its node."
	}
	d.report(finding{problem, do})
	return nil
}

// instance diagnoses one instance and reports whether DNS includes it.
func (d *diagnosis) instance(i serviceInstance, onlyPassing bool) bool {
	inDNS := true
	for _, c := range i.Checks {
		c.Node = i.Node.Node
		excluded := c.Status == "critical" || onlyPassing && c.Status == "warning"
		switch {
		case excluded:
			inDNS = false
			d.reportCheck(c)
		case c.Status == "warning":
			d.ok("%s has status warning, which does not exclude the instance from DNS: %s", c.title(), firstLine(c.Output))
		}
	}
	if ip := net.ParseIP(i.address()); ip != nil && ip.IsUnspecified() {
		d.report(finding{fmt.Sprintf("instance %s on node %s has the unroutable address %s", i.Service.ID, i.Node.Node, i.address()),
			"Register it with a reachable address, or omit the address to use the node's."})
	}
	return inDNS
}

// dnsTimeout is the timeout for a DNS query.
const dnsTimeout = 5 * time.Second

var dnsName = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$`)

// missingRecordAdvice names the possible causes if DNS has no address for healthy instances.
func missingRecordAdvice(acls, hasIP bool) (advice string) {
	if acls {
		advice = "DNS uses the agent's DNS token, or else its default or the anonymous token. " +
			"That token needs service:read on the service and node:read on its nodes.\n" +
			"Create a token with -templated-policy=builtin/dns, and set it with: lictor acl set-agent-token dns\n"
	}
	if !hasIP {
		advice += "The instances are registered with host names instead of IP addresses, which needs recursors.\n"
	}
	return advice
}

// dns resolves the service through the agent's DNS server. served is the number of healthy instances, and advice is for an empty answer.
func (d *diagnosis) dns(ctx context.Context, self agentSelf, name string, served int, advice string) {
	if !dnsName.MatchString(name) {
		d.report(finding{fmt.Sprintf("%q is not a valid DNS label", name), "Use at most 63 letters, digits and hyphens. Some resolvers reject other names."})
	}
	if len(self.DebugConfig.DNSAddrs) == 0 {
		d.report(finding{"DNS is disabled on this agent", "Set ports.dns on this agent, for example to 8600."})
		return
	}
	at := dnsAddress(self.DebugConfig.DNSAddrs, d.client.Host(), isLocalHost(ctx, d.client.Host()))
	if at == "" {
		d.note("DNS was not checked, because it listens only on the agent's loopback address: run this command on its host")
		return
	}
	host, port, _ := net.SplitHostPort(at)
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, at)
	}}
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	dnsName := name + ".service."
	if d.datacenter != "" {
		dnsName += d.datacenter + "."
	}
	dnsName += strings.TrimSuffix(self.DebugConfig.DNSDomain, ".")
	addresses, err := resolver.LookupHost(ctx, dnsName+".")
	var failed *net.DNSError
	switch {
	case err == nil:
		slices.Sort(addresses)
		d.ok("DNS at %s resolves %s to %s", at, dnsName, strings.Join(addresses, ", "))
	case served == 0: // No records are expected.
	case errors.As(err, &failed) && failed.IsNotFound:
		d.report(finding{fmt.Sprintf("DNS at %s has no address for %s", at, dnsName),
			advice + "To see the SRV records: dig @" + host + " -p " + port + " " + dnsName + " SRV"})
	default:
		d.report(finding{fmt.Sprintf("DNS query to %s failed: %s", at, err), "Check that this address is reachable from the host where you ran this command."})
	}
}

// NewTroubleshootService implements "lictor troubleshoot service".
func NewTroubleshootService(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return diagnose("service name", (*diagnosis).service)(fs, c)
}
