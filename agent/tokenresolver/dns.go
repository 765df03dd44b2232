package tokenresolver

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"lictor/agent/token"
	"lictor/internal/acl"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
)

const (
	dnsTokenRenewInterval = 30 * time.Second
	dnsTokenCheckInterval = time.Minute
	dnsTokenCheckTimeout  = 2 * time.Second // check-security must also work without servers
)

// A DNSToken resolves the token of DNS queries, and tracks whether it hides every service. It is safe for concurrent use.
type DNSToken struct {
	resolver *Resolver
	problems *problem.Tracker
	renew    func()
	renewals *ratelimit.Throttle
	missing  atomic.Bool // the last conclusive result
}

// NewDNSToken returns a DNSToken. It calls renew, which must not block, to have a deleted token from enrollment replaced.
func NewDNSToken(r *Resolver, problems *problem.Tracker, renew func()) *DNSToken {
	return &DNSToken{resolver: r, problems: problems, renew: renew, renewals: ratelimit.NewThrottle(dnsTokenRenewInterval)}
}

// explain says why ACLs hide services from DNS, given the result of resolving its token. It returns "" for a token
// that exists, because a narrow token is a choice, and for errors that say nothing about the token.
func (d *DNSToken) explain(secret string, az acl.Authorizer, err error) string {
	node := d.resolver.Settings.Node.Name
	switch {
	case secret != "" && unknownToken(err):
		return "the token for DNS queries does not exist, so every service is NXDOMAIN"
	case secret == "" && err == nil && (!az.Allow(acl.Node, node, acl.Read) || !az.Allow(acl.Service, "consul", acl.Read)):
		return "DNS has no token, so every service is NXDOMAIN unless the anonymous token may read it and its node"
	}
	return ""
}

// Fix returns the advice for a problem that Check has found.
func (d *DNSToken) Fix() string {
	switch {
	case d.resolver.Tokens.IsEnrolled(token.DNS):
		return "the agent requests a new token by itself; if this persists, look for a failed renewal in its log and run lictor cluster status"
	case d.resolver.Settings.Enrollment.Enabled && !d.resolver.Settings.Enrollment.InPlace:
		return `replace the token, or return to the one from enrollment: remove acl.tokens.dns, reload, and run lictor acl set-agent-token dns ""`
	}
	return "create a token with -templated-policy=builtin/dns and set it with lictor acl set-agent-token dns; with a cluster directory, run lictor init tokens"
}

// report records the result of explain, and requests a renewal if that would replace a deleted token.
func (d *DNSToken) report(fault string, err error) {
	d.record(fault, err)
	if fault != "" {
		d.problems.Report(problem.DNSTokenMissing, "", errors.New(fault), "fix", d.Fix())
	} else if err == nil {
		d.problems.Report(problem.DNSTokenMissing, "", nil)
	}
	if fault != "" && d.renewals.Allow(token.DNS) && d.resolver.Tokens.IsEnrolled(token.DNS) {
		d.renew()
	}
}

// record takes the result of explain and the resolver's error. It writes only a change, because each query calls it.
func (d *DNSToken) record(problem string, err error) {
	missing := problem != ""
	if (missing || err == nil) && d.missing.Load() != missing {
		d.missing.Store(missing)
	}
}

// Gauge returns 1 while the token hides every service, and otherwise 0.
func (d *DNSToken) Gauge() float64 {
	if d.missing.Load() {
		return 1
	}
	return 0
}

// Watch keeps the gauge and the problem current between queries, until ctx ends. An agent that gets no queries needs no token.
func (d *DNSToken) Watch(ctx context.Context) {
	for retry.Wait(ctx, nil, dnsTokenCheckInterval) {
		if d.resolver.Tokens.DNS() != "" || d.missing.Load() {
			d.report(d.Check(ctx))
		}
	}
}

// Check resolves the DNS token, and returns why it hides services, or "", and the resolver's error.
func (d *DNSToken) Check(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTokenCheckTimeout)
	defer cancel()
	secret := d.resolver.Tokens.DNS()
	az, err := d.resolver.resolve(ctx, secret)
	return d.explain(secret, az, err), err
}

// ForQueries returns the token resolver for DNS queries, or nil if ACLs are disabled. It reports why queries find nothing.
func (d *DNSToken) ForQueries() func(context.Context, string) (acl.Authorizer, error) {
	if !d.resolver.Settings.ACL.Enabled {
		return nil
	}
	return func(ctx context.Context, secret string) (acl.Authorizer, error) {
		az, err := d.resolver.resolve(ctx, secret)
		d.report(d.explain(secret, az, err), err)
		return az, err
	}
}
