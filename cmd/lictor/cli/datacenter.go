package cli

import (
	"context"
	"errors"
	"strings"
	"time"

	"lictor/internal/apiclient"
)

// A Scope says what a command does if -datacenter names another datacenter than the agent's.
type Scope int

// The scopes.
const (
	// AnyDatacenter is for a command whose requests the agent forwards, or that checks the flag itself.
	AnyDatacenter Scope = iota
	// AgentOnly is for a command that acts on the agent that it calls. It is refused.
	AgentOnly
	// AgentWithWarning is for a command that only adds to the agent, and for which Consul ignores the flag. It warns and runs.
	AgentWithWarning
)

// checkScope applies a command's scope to the client flags that it has declared.
func (c *Console) checkScope(ctx context.Context, scope Scope) error {
	if scope == AnyDatacenter {
		return nil
	}
	err := c.connection.RequireOwnDatacenter(ctx)
	if err != nil && scope == AgentWithWarning {
		c.Warnf("Warning: %s\n", err)
		return nil
	}
	return err
}

// datacenterTimeout limits the lookup of the agent's datacenter. It exceeds the time for which an agent waits for a server.
const datacenterTimeout = 15 * time.Second

// RequireOwnDatacenter returns an error unless -datacenter is unset or names the agent's datacenter. The endpoints that an agent
// serves itself ignore ?dc, so a command must call it before it uses those.
func (cn *Connection) RequireOwnDatacenter(ctx context.Context) error {
	if cn.Datacenter == "" {
		return nil
	}
	cl, err := cn.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, datacenterTimeout)
	defer cancel()
	own, err := agentDatacenter(ctx, cl)
	if err != nil {
		return Failf("Failed to compare -datacenter with the agent's datacenter: %w", err)
	}
	if !strings.EqualFold(own, cn.Datacenter) {
		return Failf("This command acts only on the agent that it calls, which is in datacenter %q: choose an agent in %q with -http-addr", own, cn.Datacenter)
	}
	return nil
}

// agentDatacenter returns the agent's datacenter. It needs a server only if the token can read neither the agent, nor a service
// of it, nor a member.
func agentDatacenter(ctx context.Context, cl *apiclient.Client) (string, error) {
	self, err := cl.Self(ctx)
	if !errors.As(err, new(*apiclient.Status)) {
		return self.Config.Datacenter, err
	}
	if own := listedDatacenter(ctx, cl); own != "" {
		return own, nil
	}
	nearest, listErr := cl.Datacenters(ctx)
	if listErr != nil || len(nearest) == 0 {
		return "", err
	}
	return nearest[0], nil
}

// listedDatacenter returns the datacenter of a service or member that the agent lists, or "" if it shows none.
func listedDatacenter(ctx context.Context, cl *apiclient.Client) string {
	var services map[string]struct{ Datacenter string }
	_ = cl.Get(ctx, "/v1/agent/services", nil, &services) // the caller has another source
	for _, s := range services {
		if s.Datacenter != "" { // older versions of Consul omit it
			return s.Datacenter
		}
	}
	members, _ := cl.Members(ctx) // as above
	if len(members) == 0 {
		return ""
	}
	return members[0].Tags["dc"]
}
