package troubleshoot

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// callerIntentions explains what intentions allow one service to call.
type callerIntentions struct {
	client *apiclient.Client
	caller string

	read        bool                    // matches and readErr are set
	matches     []configentry.Intention // whose source matches the caller, in order of precedence
	readErr     error
	agentDenies *bool // nil until needed
}

// An intentionVerdict has at most one explanation, with its remedy. It is zero if all calls are allowed.
type intentionVerdict struct {
	denial    string // all calls are denied
	condition string // the decision depends on the request, or on the destination's agent
	ambiguity string // the token cannot tell those two apart
}

// match returns the intention that applies to the calls of a local service. It is zero if there is none, or the token cannot read it.
func (c *callerIntentions) match(ctx context.Context, service string) configentry.Intention {
	if !c.read {
		var matches map[string][]configentry.Intention
		c.readErr = c.client.Get(ctx, "/v1/connect/intentions/match", url.Values{"by": {"source"}, "name": {c.caller}}, &matches)
		c.read, c.matches = true, matches[c.caller]
	}
	applies := func(i configentry.Intention) bool {
		return i.SourcePeer == "" && (strings.EqualFold(i.DestinationName, service) || i.DestinationName == "*")
	}
	if n := slices.IndexFunc(c.matches, applies); n >= 0 {
		return c.matches[n]
	}
	return configentry.Intention{}
}

// agentDeniesWithoutACLs reports whether the agent has a default policy that only its Envoys apply. It is false if the token cannot tell.
func (c *callerIntentions) agentDeniesWithoutACLs(ctx context.Context) bool {
	if c.agentDenies == nil {
		self, err := c.client.Self(ctx)
		config := self.DebugConfig
		c.agentDenies = new(err == nil && !config.ACLsEnabled && config.ACLDefaultPolicy == "deny" && config.DefaultIntentionPolicy == "")
	}
	return *c.agentDenies
}

// decide explains the calls to a service in a datacenter, which is empty for the agent's.
func (c *callerIntentions) decide(ctx context.Context, service, datacenter string) (v intentionVerdict, err error) {
	match := c.match(ctx, service)
	name := match.SourceName + " => " + match.DestinationName
	read := "Read it with lictor config read -kind=service-intentions -name=" + cli.ShellWord(match.DestinationName)
	if len(match.Permissions) > 0 { // the check endpoint would report a denial
		v.condition = fmt.Sprintf("the intention %s depends on the request, and a request that it denies gets 403. %s", name, read)
		return v, nil
	}
	check, err := c.client.CheckIntention(ctx, url.Values{"source": {c.caller}, "destination": {service}, "dc": {datacenter}})
	allow := "To allow the calls: lictor intention create -replace " + cli.ShellArgs(c.caller, service)
	switch {
	case err != nil:
	case check.Allowed && match.JWT != nil:
		v.condition = fmt.Sprintf("the intention %s depends on the request, which needs a valid JWT. %s", name, read)
	case check.Allowed && match.Action == "" && c.readErr == nil && c.agentDeniesWithoutACLs(ctx):
		v.condition = fmt.Sprintf(`no intention allows %s to call %s, and this agent has acl.default_policy = "deny" without ACLs. `+
			"The Envoys of every agent with that key deny the calls, although lictor intention check allows them. %s", c.caller, service, allow)
	case check.Allowed:
	case c.readErr != nil:
		v.ambiguity = fmt.Sprintf("intentions deny %s, or depend on the request. To tell which, the token needs intention:read on %[1]s: %s", c.caller, c.readErr)
	case match.Action == "allow":
		v.denial = fmt.Sprintf("the intention %s allows the calls, but the destination's datacenter denies them. "+
			"If that lasts, search the servers' logs for problem=replication_failed", name)
	case match.Action != "":
		v.denial = fmt.Sprintf("the intention %s denies the calls. %s", name, allow)
	default:
		v.denial = fmt.Sprintf("no intention allows %s to call %s, and the default is deny. %s", c.caller, service, allow)
	}
	return v, err
}
