package proxycheck

import (
	"context"
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// A Cluster serves the reads of one check, with one token. Commands use FromAPI, and the HTTP API reads its agent's views.
type Cluster interface {
	// Sidecars lists the instances through which the mesh reaches a service.
	Sidecars(ctx context.Context, service string) ([]Sidecar, error)
	// Instances lists the instances of a proxy's own service.
	Instances(ctx context.Context, proxyService string) ([]Sidecar, error)
	// ServiceNames lists the services with an instance that matches a filter expression, in order.
	ServiceNames(ctx context.Context, filter string) ([]string, error)
	// Agents lists the members of the agent's datacenter.
	Agents(ctx context.Context) ([]Agent, error)
	// Entry decodes the JSON of a config entry into out, which stays unchanged if the entry does not exist.
	Entry(ctx context.Context, kind, name string, out any) error
	// Intentions lists the intentions that match a destination, in order of precedence.
	Intentions(ctx context.Context, destination string) ([]*configentry.Intention, error)
	// Chain returns the API's response with a service's discovery chain.
	Chain(ctx context.Context, service string) (json.RawMessage, error)
	// Filtered reports whether ACLs have hidden part of a result. Hidden agents do not count: the catalog hides their sidecars too.
	Filtered() bool
}

// A Sidecar has the fields of a catalog.ServiceNode that the checks use. They must not be modified.
type Sidecar struct {
	Node, Datacenter, ServiceKind, ServiceID string
	ServiceMeta                              map[string]string
	ServiceProxy                             catalog.Proxy
}

// An Agent is a member of the LAN pool.
type Agent struct {
	Name    string
	Release string // "" for Consul
	Tags    map[string]string
}
