package apiclient

import (
	"context"
	"net/http"
	"net/url"
)

// A ServiceEntry is an instance with its node, and with the checks of both.
type ServiceEntry struct {
	Node struct {
		Node, Address   string
		TaggedAddresses map[string]string
	}
	Service Instance
	Checks  []Check
}

// Address returns the instance's address, which defaults to that of its node.
func (e ServiceEntry) Address() string {
	if e.Service.Address != "" {
		return e.Service.Address
	}
	return e.Node.Address
}

// An Instance is one service on one node.
type Instance struct {
	ID, Service, Kind string
	Address           string
	Port              int
	TaggedAddresses   map[string]struct {
		Address string
		Port    int
	}
	Meta  map[string]string
	Proxy struct {
		DestinationServiceID string
		Mode                 string
		MeshGateway          MeshGateway
		Upstreams            []Upstream
	}
}

// An Upstream is a destination of a proxy.
type Upstream struct {
	DestinationType, DestinationName string
	DestinationPeer, Datacenter      string
	CentrallyConfigured              bool
	MeshGateway                      MeshGateway
	Config                           struct{ Protocol any }
}

// MeshGateway selects the mesh gateway for calls to another datacenter or a peer.
type MeshGateway struct{ Mode string }

// A Check is a health check in the catalog or on an agent.
type Check struct {
	Node, CheckID, Name, Type string
	Status, Output, Notes     string
	ServiceID, ServiceName    string
	ExposedPort               int
}

// ServiceHealth returns the instances of a service, and reports whether ACLs removed any. Agents say so only if the request has a token.
func (c *Client) ServiceHealth(ctx context.Context, service string, query url.Values) (entries []ServiceEntry, filtered bool, err error) {
	return c.serviceEntries(ctx, "/v1/health/service/"+service, query)
}

// ConnectHealth is ServiceHealth for the sidecars, gateways and native instances through which the mesh reaches a service.
func (c *Client) ConnectHealth(ctx context.Context, service string, query url.Values) (entries []ServiceEntry, filtered bool, err error) {
	return c.serviceEntries(ctx, "/v1/health/connect/"+service, query)
}

func (c *Client) serviceEntries(ctx context.Context, path string, query url.Values) (entries []ServiceEntry, filtered bool, err error) {
	res, err := c.Do(ctx, Request{Method: http.MethodGet, Path: path, Query: query})
	if err != nil {
		return nil, false, err
	}
	defer res.Body.Close()
	err = decode(res, path, &entries)
	return entries, Filtered(res, nil), err
}

// NodeChecks returns the catalog's checks of a node, including those of its services.
func (c *Client) NodeChecks(ctx context.Context, node string) ([]Check, error) {
	return getAs[[]Check](ctx, c, "/v1/health/node/"+node, nil)
}

// AgentChecks returns the agent's own checks by ID.
func (c *Client) AgentChecks(ctx context.Context) (map[string]Check, error) {
	return getAs[map[string]Check](ctx, c, "/v1/agent/checks", nil)
}

// AgentServices returns the agent's own instances by ID.
func (c *Client) AgentServices(ctx context.Context) (map[string]Instance, error) {
	return getAs[map[string]Instance](ctx, c, "/v1/agent/services", nil)
}

// Datacenters returns the names of the datacenters. The agent's own comes first.
func (c *Client) Datacenters(ctx context.Context) ([]string, error) {
	return getAs[[]string](ctx, c, "/v1/catalog/datacenters", nil)
}
