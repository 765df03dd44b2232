package diagnose

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"
)

// dnsTimeout is the timeout for a DNS query.
const dnsTimeout = 5 * time.Second

var dnsLabel = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$`)

// dns resolves the service through the agent's DNS server. served is the number of healthy instances.
func (d *diagnosis) dns(ctx context.Context, self agentSelf, service string, served int) {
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
	if served > 0 && isNotFound(err) {
		cause = d.missingRecordCause(ctx, self, q)
		addresses, err = q.addresses(ctx) // the first query makes an enrolled agent replace a deleted token
	}
	switch {
	case err == nil:
		slices.Sort(addresses)
		d.ok("DNS at %s resolves %s to %s", q.server, q.name, strings.Join(addresses, ", "))
	case served == 0: // No records are expected.
	case isNotFound(err):
		d.report(finding{fmt.Sprintf("DNS at %s has no address for %s: %s", q.server, q.name, cause.problem), cause.fix})
	default:
		d.report(finding{fmt.Sprintf("DNS query to %s failed: %s", q.server, err), "Check that this address is reachable from the host where you ran this command."})
	}
}

// missingRecordCause explains why DNS has no address for a service with healthy instances.
func (d *diagnosis) missingRecordCause(ctx context.Context, self agentSelf, q dnsQuery) finding {
	host, port, _ := net.SplitHostPort(q.server)
	dig := "To see the SRV records: dig @" + host + " -p " + port + " " + q.name + " SRV"
	if q.hasSRV(ctx) {
		return finding{"it lists the instances, but without an IP address",
			"Register them with IP addresses, or set recursors so that the agent can resolve their host names.\n" + dig}
	}
	if !self.DebugConfig.ACLsEnabled {
		return finding{"it lists no instance", dig}
	}
	all, _ := securityFindings(ctx, d.client) // an older agent has no such warning, so the general advice applies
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
