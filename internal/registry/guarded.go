package registry

import (
	"cmp"
	"context"
	"crypto/subtle"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Owners says with which tokens this agent's services and checks were registered; see agent/local.
type Owners interface {
	// ServiceToken returns the secret that syncs a service. It reports false if the service is not registered.
	ServiceToken(id string) (secret string, ok bool)
	// CheckToken is ServiceToken for a check.
	CheckToken(id string) (secret string, ok bool)
	// Expand returns the normalized definitions that a registration would add: the service's, and that of its sidecar.
	Expand(d *catalog.ServiceDefinition) ([]*catalog.ServiceDefinition, error)
}

// Guarded is the Registry of a client agent that omits ACL settings, and so allows requests that its servers may deny. The agent
// would sync their effect with another token. A request that can take an instance out of discovery therefore needs the token of that
// registration, which works without the servers, or one that the servers allow. Reads and passing heartbeats need neither.
type Guarded struct {
	Registry
	Local  *Local
	Owners Owners
	// Servers returns the permissions that the servers give a token. It allows everything unless they deny by default.
	Servers func(ctx context.Context, token string) (acl.Authorizer, error)
}

// Service implements Registry. Only the proxy's owner can mark it as a built-in proxy in the catalog.
func (g *Guarded) Service(ctx context.Context, r Request, id string, w Wait) (*catalog.Instance, error) {
	if proxy := g.Local.instance(id); proxy != nil && w.BuiltinProxy {
		w.BuiltinProxy = g.AuthorizeProxy(ctx, r.Token, proxy) == nil
	}
	return g.Registry.Service(ctx, r, id, w)
}

// AuthorizeProxy protects the configuration of a proxy, which includes the key of its service.
func (g *Guarded) AuthorizeProxy(ctx context.Context, token string, proxy *catalog.Instance) error {
	if owns(g.Owners.ServiceToken, proxy.ID, token) {
		return nil
	}
	return g.askServers(ctx, token, proxy.ProxiedService())
}

// RegisterService implements Registry. The token in a definition is the one that syncs it, so it counts like the request's.
func (g *Guarded) RegisterService(ctx context.Context, r Request, d *catalog.ServiceDefinition, replaceChecks bool) error {
	definitions, err := g.Owners.Expand(d)
	if err != nil {
		return err
	}
	for _, service := range definitions {
		err := eitherToken(r.Token, cmp.Or(service.Token, d.Token), func(token string) error { return g.authorizeDefinition(ctx, token, service) })
		if err != nil {
			return err
		}
	}
	return g.Registry.RegisterService(ctx, r, d, replaceChecks)
}

// authorizeDefinition authorizes a normalized service definition: the service and the checks that it replaces, its scripts and its overrides.
func (g *Guarded) authorizeDefinition(ctx context.Context, token string, d *catalog.ServiceDefinition) error {
	if err := g.authorizeService(ctx, token, d.ID); err != nil {
		return err
	}
	for _, check := range d.Checks {
		if err := g.authorizeNewCheck(ctx, token, check, d.Name); err != nil {
			return err
		}
	}
	return g.authorizeOverrides(ctx, token, d)
}

// authorizeOverrides needs the servers' consent to a new Envoy override. This agent configures the proxy itself, so a refused sync
// would not stop it.
func (g *Guarded) authorizeOverrides(ctx context.Context, token string, d *catalog.ServiceDefinition) error {
	added := g.Local.addedOverrides(d.ID, d.Proxy)
	if len(added) == 0 {
		return nil
	}
	az, err := g.Servers(ctx, token)
	if err != nil {
		return err
	}
	return catalog.AuthorizeOverrides(az, added, nil)
}

// DeregisterService implements Registry.
func (g *Guarded) DeregisterService(ctx context.Context, r Request, id string) error {
	if err := g.authorizeService(ctx, r.Token, id); err != nil {
		return err
	}
	return g.Registry.DeregisterService(ctx, r, id)
}

// SetMaintenance implements Registry.
func (g *Guarded) SetMaintenance(ctx context.Context, r Request, m Maintenance) error {
	if err := g.authorizeService(ctx, r.Token, m.ServiceID); err != nil {
		return err
	}
	return g.Registry.SetMaintenance(ctx, r, m)
}

// RegisterCheck implements Registry.
func (g *Guarded) RegisterCheck(ctx context.Context, r Request, d *catalog.CheckDefinition) error {
	err := eitherToken(r.Token, d.Token, func(token string) error {
		if d.ServiceID == "" {
			return g.authorizeNodeCheck(ctx, token, d)
		}
		instance := g.Local.instance(d.ServiceID)
		if instance == nil { // it is unknown, or the servers hold it
			return nil
		}
		if err := g.authorizeService(ctx, token, d.ServiceID); err != nil {
			return err
		}
		return g.authorizeNewCheck(ctx, token, d, instance.Service)
	})
	if err != nil {
		return err
	}
	return g.Registry.RegisterCheck(ctx, r, d)
}

// DeregisterCheck implements Registry.
func (g *Guarded) DeregisterCheck(ctx context.Context, r Request, id string) error {
	if err := g.authorizeCheck(ctx, r.Token, id); err != nil {
		return err
	}
	return g.Registry.DeregisterCheck(ctx, r, id)
}

// UpdateCheck implements Registry. Spring Cloud Consul sent its heartbeats without a token until 2023.
func (g *Guarded) UpdateCheck(ctx context.Context, r Request, h Heartbeat) error {
	return g.Local.fanOut(ctx, h, func(h Heartbeat) error {
		if h.Status != catalog.Passing {
			if err := g.authorizeCheck(ctx, r.Token, h.CheckID); err != nil {
				return err
			}
		}
		return g.Registry.UpdateCheck(ctx, r, h)
	})
}

// authorizeService authorizes a change of a service, if this agent holds it.
func (g *Guarded) authorizeService(ctx context.Context, token, id string) error {
	instance := g.Local.instance(id)
	if instance == nil || owns(g.Owners.ServiceToken, id, token) {
		return nil
	}
	return g.askServers(ctx, token, instance.Service)
}

// authorizeCheck authorizes a change of a check, if this agent holds it.
func (g *Guarded) authorizeCheck(ctx context.Context, token, id string) error {
	check := g.Local.Checks.CheckRow(id)
	if check == nil || owns(g.Owners.CheckToken, id, token) || owns(g.Owners.ServiceToken, check.ServiceID, token) {
		return nil
	}
	return g.askServers(ctx, token, check.ServiceName)
}

// authorizeNewCheck authorizes the replacement of any check with the same ID. Two kinds of checks also need the servers' consent,
// because anybody can own a registration: a script runs on this host, and the agent token can change the node's own checks.
func (g *Guarded) authorizeNewCheck(ctx context.Context, token string, d *catalog.CheckDefinition, service string) error {
	for _, old := range g.Local.Checks.TakenChecks(d) {
		if err := g.authorizeCheck(ctx, token, old.CheckID); err != nil {
			return err
		}
	}
	switch {
	case strings.EqualFold(d.Identity(), catalog.NodeMaintenanceID), strings.EqualFold(d.Identity(), catalog.SerfHealth):
		return g.askServers(ctx, token, "")
	case len(d.ScriptArgs) > 0:
		return g.askServers(ctx, token, service)
	}
	return nil
}

// authorizeNodeCheck also refuses a check that the servers deny, because it would still fail this agent's alias checks. While no
// server answers, the check is accepted, and its sync decides.
func (g *Guarded) authorizeNodeCheck(ctx context.Context, token string, d *catalog.CheckDefinition) error {
	if err := g.authorizeNewCheck(ctx, token, d, ""); err != nil {
		return err
	}
	if owns(g.Owners.CheckToken, d.Identity(), token) {
		return nil
	}
	if err := g.askServers(ctx, token, ""); rpc.CodeOf(err) == rpc.PermissionDenied {
		return err
	}
	return nil
}

// askServers requires write access to a service, or to the node if service is empty.
func (g *Guarded) askServers(ctx context.Context, token, service string) error {
	az, err := g.Servers(ctx, token)
	if err != nil {
		return err
	}
	return RequireCheckAccess(az, g.Local.Node, service, acl.Write)
}

// owns reports whether token is the one that tokenOf returns for a registration.
func owns(tokenOf func(id string) (string, bool), id, token string) bool {
	secret, ok := tokenOf(id)
	return ok && subtle.ConstantTimeCompare([]byte(secret), []byte(token)) == 1
}

// eitherToken succeeds if authorize accepts the token of a definition, which may have none, or that of its request.
func eitherToken(ofRequest, ofDefinition string, authorize func(token string) error) error {
	if ofDefinition != "" && authorize(ofDefinition) == nil {
		return nil
	}
	return authorize(ofRequest)
}
