package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// Services is the registry of this agent's services. Returned instances are shared and must not be modified.
type Services interface {
	// Services returns all instances by ID.
	Services() map[string]*catalog.Instance
	// Service returns an instance, or nil if it is not registered. The channel is closed when the instance changes or is removed.
	Service(id string) (instance *catalog.Instance, changed <-chan struct{})
	// AffectedServices returns the services on which a registration needs write access: those that it adds, proxies, replaces or
	// takes checks from. An empty name stands for the node.
	AffectedServices(d *catalog.ServiceDefinition) ([]string, error)
	// RegisterService adds or replaces a service and its checks. Existing checks remain unless replaceChecks is set. The definition
	// must be valid, and token is the request's secret.
	RegisterService(ctx context.Context, d *catalog.ServiceDefinition, token string, replaceChecks bool) error
	// DeregisterService removes a service and its checks.
	DeregisterService(ctx context.Context, id string) error
	// SetServiceMaintenance enables or disables maintenance mode for a service. An empty reason selects the default text.
	SetServiceMaintenance(ctx context.Context, id string, enable bool, reason, token string) error
}

// agentServiceHandler serves the services registered with this agent, their health and maintenance mode.
type agentServiceHandler struct{ *Server }

// list handles GET /v1/agent/services, with ?filter.
func (h agentServiceHandler) list(w http.ResponseWriter, r *http.Request) (any, error) {
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	filter, err := catalog.NewFilter[*AgentService](parameters(r).Get("filter"))
	if err != nil {
		return nil, err
	}
	all, err := h.registrations(w, r, clusterreg.Selection{SkipChecks: true})
	if err != nil {
		return nil, err
	}
	services := map[string]*AgentService{}
	for id, instance := range all.services {
		if !az.Allow(acl.Service, instance.Service, acl.Read) {
			markFiltered(w, r)
			continue
		}
		service := toAgentService(instance, h.Datacenter)
		keep, err := filter.Keep(service)
		if err != nil {
			return nil, err
		}
		if keep {
			services[id] = service
		}
	}
	return services, nil
}

// read handles GET /v1/agent/service/ID. With ?hash and ?wait it is a blocking query.
func (h agentServiceHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/")
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	if h.isClusterService(id) {
		return clusterRegistrationHandler(h).read(w, r, id, opts.Wait)
	}
	clientHash := ""
	if r.URL.RawQuery != "" {
		clientHash = parameters(r).Get("hash")
	}
	var deadline <-chan time.Time
	for {
		az, err := h.authorizer(r) // the token may have changed during the wait
		if err != nil {
			return nil, err
		}
		instance, changed := h.Services.Service(id)
		if instance == nil {
			return nil, rpc.Errorf(rpc.NotFound, "unknown service ID: %s", id)
		}
		if err := acl.Require(az, acl.Service, instance.Service, acl.Read); err != nil {
			return nil, err
		}
		service, err := hashService(instance, h.Datacenter, parameters(r).Has("envoy-extensions"))
		if err != nil {
			return nil, err
		}
		if deadline == nil && clientHash != "" {
			timer := time.NewTimer(h.clampWait(opts.Wait))
			defer timer.Stop()
			deadline = timer.C
		}
		if service.ContentHash != clientHash || !waitForChange(r.Context(), az, changed, deadline) {
			w.Header()["X-Consul-Contenthash"] = []string{service.ContentHash}
			return service, nil
		}
	}
}

// clampWait applies the default and the maximum wait time of blocking queries.
func (s *Server) clampWait(wait time.Duration) time.Duration {
	const defaultWait, maxWait = 5 * time.Minute, 10 * time.Minute
	if wait <= 0 {
		return defaultWait
	}
	return min(wait, maxWait)
}

// waitForChange blocks until the data or the caller's permissions change, and returns true. It returns false if the deadline passes
// or ctx ends first.
func waitForChange(ctx context.Context, az acl.Authorizer, changed <-chan struct{}, deadline <-chan time.Time) bool {
	select {
	case <-changed:
		return true
	case <-acl.Ended(az):
		return true
	case <-deadline:
	case <-ctx.Done():
	}
	return false
}

// register handles PUT /v1/agent/service/register, with ?replace-existing-checks.
func (h agentServiceHandler) register(w http.ResponseWriter, r *http.Request) (any, error) {
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	d, err := decodeService(r)
	if err != nil {
		return nil, err
	}
	if d.Name != "" {
		if err := acl.Require(az, acl.Service, d.Name, acl.Write); err != nil {
			return nil, err
		}
	}
	if err := d.Validate(); err != nil {
		return nil, err
	}
	if h.ClusterRegistration {
		return emptyResponse(w, clusterRegistrationHandler(h).register(r, d))
	}
	if h.StrictPermissions {
		if err := h.authorizeOverrides(az, d); err != nil {
			return nil, err
		}
	}
	affected, err := h.Services.AffectedServices(d)
	if err != nil {
		return nil, err
	}
	for _, name := range affected {
		if err := requireCheckAccess(az, h.Node, name, acl.Write); err != nil {
			return nil, err
		}
	}
	h.warnOfProxySettings(d.Name, d.Proxy)
	if d.Connect != nil && d.Connect.SidecarService != nil {
		h.warnOfProxySettings(d.Name, d.Connect.SidecarService.Proxy)
	}
	return emptyResponse(w, h.Services.RegisterService(r.Context(), d, requestToken(r), parseReplaceChecks(parameters(r))))
}

// authorizeOverrides requires mesh:write for an Envoy override that the instance does not have yet. A client that reads a proxy and
// registers it again sends the overrides of the central defaults too.
func (h agentServiceHandler) authorizeOverrides(az acl.Authorizer, d *catalog.ServiceDefinition) error {
	var existing []catalog.Override
	if old, _ := h.Services.Service(cmp.Or(d.ID, d.Name)); old != nil {
		existing = old.Proxy.Overrides()
	}
	return catalog.AuthorizeOverrides(az, d.Overrides(), existing)
}

// parseReplaceChecks parses ?replace-existing-checks, whose value is optional.
func parseReplaceChecks(q url.Values) bool {
	if !q.Has("replace-existing-checks") {
		return false
	}
	value := q.Get("replace-existing-checks")
	replace, err := strconv.ParseBool(value)
	return value == "" || err == nil && replace
}

// deregister handles PUT /v1/agent/service/deregister/ID.
func (h agentServiceHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/deregister/")
	if h.isClusterService(id) {
		return emptyResponse(w, callCluster(h.Server, r, clusterreg.DeregisterMethod, &clusterreg.Deregister{ServiceID: id}))
	}
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return emptyResponse(w, h.Services.DeregisterService(r.Context(), id))
}

// authorizeWrite requires write access to the service with the given ID.
func (h agentServiceHandler) authorizeWrite(r *http.Request, id string) error {
	instance, _ := h.Services.Service(id)
	if instance == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
	}
	return h.require(r, acl.Service, instance.Service, acl.Write)
}
