package troubleshoot

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/internal/apiclient"
)

const (
	dnsTimeout      = 5 * time.Second // for a query to the agent
	resolverTimeout = 2 * time.Second // for a query to this host's resolver
)

var dnsLabel = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$`)

// dns resolves the service through the agent's DNS server. served has the healthy instances.
func (d *diagnosis) dns(ctx context.Context, self apiclient.Self, service string, served []apiclient.ServiceEntry) {
	if !dnsLabel.MatchString(service) {
		d.report(finding{fmt.Sprintf("%q is not a valid DNS label", service), "Use at most 63 letters, digits and hyphens. Some resolvers reject other names."})
	}
	if len(self.DebugConfig.DNSAddrs) == 0 {
		d.report(finding{"DNS is disabled on this agent", "Set ports.dns on this agent, for example to 8600."})
		return
	}
	q := dnsQuery{server: dnsAddress(self.DebugConfig.DNSAddrs, d.client.Host(), isLocalHost(ctx, d.client.Host())), name: service + ".service."}
	if q.server == "" {
		d.note("DNS was not checked, because it listens only on the agent's loopback address: run this command on its host")
		return
	}
	if d.datacenter != "" {
		q.name += d.datacenter + "."
	}
	q.name += strings.TrimSuffix(self.DebugConfig.DNSDomain, ".")

	addresses, err := q.addresses(ctx)
	var cause finding
	if len(served) > 0 && isNotFound(err) {
		cause = d.missingRecordCause(ctx, self, q)
		addresses, err = q.addresses(ctx) // the first query makes an enrolled agent replace a deleted token
	}
	switch {
	case err == nil:
		slices.Sort(addresses)
		d.ok("DNS at %s resolves %s to %s", q.server, q.name, strings.Join(addresses, ", "))
		d.noteTaggedAddresses(served, addresses)
		d.explainResolver(ctx, q)
	case len(served) == 0: // No records are expected.
	case isNotFound(err):
		d.report(finding{fmt.Sprintf("DNS at %s has no address for %s: %s", q.server, q.name, cause.problem), cause.fix})
	default:
		d.report(finding{fmt.Sprintf("DNS query to %s failed: %s", q.server, err), "Check that this address is reachable from the host where you ran this command."})
	}
}

// explainResolver asks this host's resolver, but only for a user at a terminal, because the name may reach an outside server.
func (d *diagnosis) explainResolver(ctx context.Context, q dnsQuery) {
	if d.console.LookupHost == nil || !d.console.ShowsHints() {
		return
	}
	if hint := resolverHint(ctx, d.console.LookupHost, q); hint != "" {
		d.hints = append(d.hints, hint)
	}
}

// resolverHint says why applications on this host may fail to resolve a name that the agent resolves. It is empty if they can.
func resolverHint(ctx context.Context, lookup func(context.Context, string) ([]string, error), q dnsQuery) string {
	ctx, cancel := context.WithTimeout(ctx, resolverTimeout)
	defer cancel()
	_, err := lookup(ctx, q.name+".")
	advice := "If applications here use that name, configure the resolver to forward its domain to the agent at " + q.server + "."
	switch {
	case err == nil:
		return ""
	case isNotFound(err):
		return fmt.Sprintf("This host's resolver does not know %s.\n%s", q.name, advice)
	case ctx.Err() != nil || os.IsTimeout(err):
		return fmt.Sprintf("This host's resolver did not answer within %s, so it is unknown whether applications here can resolve %s.", resolverTimeout, q.name)
	}
	return fmt.Sprintf("This host's resolver failed: %s.\n%s", err, advice)
}

// noteTaggedAddresses names the instances for which DNS has answered with a tagged address in place of their own.
func (d *diagnosis) noteTaggedAddresses(served []apiclient.ServiceEntry, answers []string) {
	var lines []string
	for _, i := range served {
		own := net.ParseIP(i.Address())
		for _, tag := range []string{"lan_ipv4", "lan_ipv6"} {
			tagged, owner := net.ParseIP(i.Service.TaggedAddresses[tag].Address), "its"
			if tagged == nil && i.Service.Address == "" {
				tagged, owner = net.ParseIP(i.Node.TaggedAddresses[tag]), "its node's"
			}
			otherFamily := own != nil && (own.To4() == nil) != (tagged.To4() == nil) // DNS has both
			if tagged != nil && !otherFamily && !tagged.Equal(own) && slices.Contains(answers, tagged.String()) {
				lines = append(lines, fmt.Sprintf("DNS answers for instance %s on node %s with %s tagged address %s, which is %s, instead of %s. "+
					"If that was copied from another registration, remove or correct it", i.Service.ID, i.Node.Node, owner, tag, tagged, i.Address()))
			}
		}
	}
	printSome(d.note, lines, "DNS answers with %d more tagged addresses")
}

// missingRecordCause explains why DNS has no address for a service with healthy instances.
func (d *diagnosis) missingRecordCause(ctx context.Context, self apiclient.Self, q dnsQuery) finding {
	host, port, _ := net.SplitHostPort(q.server)
	dig := "To see the SRV records: dig @" + host + " -p " + port + " " + q.name + " SRV"
	if q.hasSRV(ctx) {
		return finding{"it lists the instances, but without an IP address",
			"Register them with IP addresses, or set recursors so that the agent can resolve their host names.\n" + dig}
	}
	if !self.DebugConfig.ACLsEnabled {
		return finding{"it lists no instance", dig}
	}
	all, _ := securityFindings(ctx, d.client) // a Consul agent has no such warning, so the general advice applies
	for _, f := range all {
		if f.Key == "acl.tokens.dns" {
			return finding{f.Text, f.Close}
		}
	}
	return finding{"the token for DNS queries cannot read its instances",
		"DNS uses the agent's DNS token, or else its default or the anonymous token. " +
			"That token needs service:read on the service and node:read on its nodes.\n" +
			"Create a token with -templated-policy=builtin/dns, and set it with: lictor acl set-agent-token dns TOKEN"}
}

// A dnsQuery is a name to look up on one server.
type dnsQuery struct{ server, name string }

func (q dnsQuery) resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, q.server)
	}}
}

func (q dnsQuery) addresses(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	return q.resolver().LookupHost(ctx, q.name+".")
}

func (q dnsQuery) hasSRV(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	_, records, _ := q.resolver().LookupSRV(ctx, "", "", q.name+".") // an error may come with the valid records
	return len(records) > 0
}

func isNotFound(err error) bool {
	var failed *net.DNSError
	return errors.As(err, &failed) && failed.IsNotFound
}
