package agent

import (
	"context"
	"time"

	"lictor/httpapi"
	"lictor/internal/acl"
	"lictor/internal/foundation/ratelimit"
)

const (
	dnsTokenFix = "run lictor init tokens, or create a token with -templated-policy=builtin/dns and set it with lictor acl set-agent-token dns"

	dnsTokenLogInterval  = 10 * time.Minute
	dnsTokenCheckTimeout = 2 * time.Second // check-security must also work without servers
)

// dnsTokenProblem explains why ACLs hide services from DNS, given the result of resolving its token. It returns "" for a token
// that exists, because a narrow token is a choice, and for errors that say nothing about the token.
func (ar *aclResolver) dnsTokenProblem(secret string, az acl.Authorizer, err error) string {
	switch {
	case secret != "" && unknownToken(err):
		return "the token for DNS queries does not exist, so every service is NXDOMAIN"
	case secret == "" && err == nil && (!az.Allow(acl.Node, ar.Cfg.Node.Name, acl.Read) || !az.Allow(acl.Service, "consul", acl.Read)):
		return "DNS has no token, so every service is NXDOMAIN unless the anonymous token may read it and its node"
	}
	return ""
}

// forDNS returns the token resolver for DNS queries, or nil if ACLs are disabled. It logs why queries find nothing.
func (ar *aclResolver) forDNS() func(context.Context, string) (acl.Authorizer, error) {
	if !ar.Cfg.ACL.Enabled {
		return nil
	}
	throttle := ratelimit.NewThrottle(dnsTokenLogInterval)
	return func(ctx context.Context, secret string) (acl.Authorizer, error) {
		az, err := ar.resolve(ctx, secret)
		if problem := ar.dnsTokenProblem(secret, az, err); problem != "" && throttle.Allow(problem) {
			ar.Log.Warn(problem, "fix", dnsTokenFix)
		}
		return az, err
	}
}

// dnsTokenWarnings returns the warning of check-security about the DNS token, if there is one.
func (p process) dnsTokenWarnings(ctx context.Context) []httpapi.SecurityFinding {
	if !p.Cfg.ACL.Enabled || len(p.Cfg.Network.Endpoints.DNS) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dnsTokenCheckTimeout)
	defer cancel()
	secret := p.Tokens.DNS()
	az, err := p.acls.resolve(ctx, secret)
	if problem := p.acls.dnsTokenProblem(secret, az, err); problem != "" {
		return []httpapi.SecurityFinding{{Key: "acl.tokens.dns", Text: problem, Close: dnsTokenFix, Warning: true}}
	}
	return nil
}
