package httpapi

import (
	"net/http"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/health/external"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// clusterRegistrationHandler serves the agent endpoints for services that are registered with the cluster. The servers authorize
// these requests.
type clusterRegistrationHandler struct{ *Server }

// isClusterService reports whether requests for a service ID go to the cluster. Those that this agent holds do not.
func (s *Server) isClusterService(id string) bool {
	if !s.ClusterRegistration || id == "" {
		return false
	}
	instance, _ := s.Services.Service(id)
	return instance == nil
}

// isClusterCheck is isClusterService for a check ID.
func (s *Server) isClusterCheck(id string) bool {
	return s.ClusterRegistration && id != "" && s.Checks.CheckRow(id) == nil
}

// localHeader is rpcHeader for agent endpoints, which ignore ?dc.
func localHeader(r *http.Request) rpc.Header {
	return rpc.Header{Token: requestToken(r), Source: clientSource(r)}
}

// callCluster sends a write of cluster registration.
func callCluster[A any](s *Server, r *http.Request, m rpc.Method[A, bool], args *A) error {
	_, err := m.Call(r.Context(), s.Caller, localHeader(r), args)
	return explainOldServers(err)
}

// explainOldServers replaces the "unknown method" error of servers that lack external checks and cluster registration.
func explainOldServers(err error) error {
	return explainUnknown(err, "cluster_registration and external_checks need servers of release 0.3.0 or later: finish the upgrade first")
}

// register stores a valid service in the cluster. If this agent holds the service from before cluster registration was enabled,
// it moves.
func (h clusterRegistrationHandler) register(r *http.Request, d *catalog.ServiceDefinition) error {
	id := d.Identity()
	local, _ := h.Services.Service(id)
	switch {
	case d.Connect != nil && d.Connect.SidecarService != nil:
		return badRequest("A service with a sidecar cannot be registered with the cluster, because the proxy needs its own agent: define it in a configuration file")
	case local != nil && h.DefinedInFile(id):
		return rpc.Errorf(rpc.Conflict, "Service ID %q is defined in a configuration file of agent %s: choose another ID", id, h.Node)
	case local != nil && local.Service != d.Name:
		return rpc.Errorf(rpc.Conflict, "Service ID %q is already registered with agent %s by another service: choose another ID", id, h.Node)
	}
	reg := clusterreg.NewRegister(d, parseReplaceChecks(parameters(r)))
	if drained := h.Checks.CheckRow(catalog.ServiceMaintenancePrefix + id); drained != nil {
		reg.MaintenanceReason = drained.Notes
	}
	if err := h.send(r, reg); err != nil || local == nil {
		return err
	}
	return h.Services.DeregisterService(r.Context(), id)
}

// registerCheck adds a check to an instance of the cluster.
func (h clusterRegistrationHandler) registerCheck(r *http.Request, d *catalog.CheckDefinition) error {
	found, err := view.Read(r.Context(), h.Views, clusterreg.InstanceQuery, &view.Options{Header: localHeader(r)}, clusterreg.ByID{ServiceID: d.ServiceID})
	if err != nil {
		return explainOldServers(err)
	}
	instance := found.Value().Instance
	if instance == nil {
		return rpc.Errorf(rpc.NotFound, "ServiceID %q does not exist", d.ServiceID)
	}
	if err := validateCheck(d); err != nil {
		return err
	}
	return h.send(r, clusterreg.NewCheckRegister(d, instance))
}

// send sends a registration, unless one of this agent's own checks would receive its heartbeats.
func (h clusterRegistrationHandler) send(r *http.Request, reg *clusterreg.Register) error {
	for _, c := range reg.Checks {
		if local := h.Checks.CheckRow(c.Row.CheckID); local != nil && local.ServiceID != reg.Instance.ID {
			return rpc.Errorf(rpc.Conflict, "Check ID %q is already registered with agent %s: choose another ID", c.Row.CheckID, h.Node)
		}
	}
	return callCluster(h.Server, r, clusterreg.RegisterMethod, reg)
}

// read handles GET /v1/agent/service/ID. With ?hash it blocks until the instance has another hash.
func (h clusterRegistrationHandler) read(w http.ResponseWriter, r *http.Request, id string, wait time.Duration) (any, error) {
	opts := &view.Options{Header: localHeader(r)}
	deadline := time.Now().Add(h.clampWait(wait))
	for {
		found, err := view.Read(r.Context(), h.Views, clusterreg.InstanceQuery, opts, clusterreg.ByID{ServiceID: id})
		if err != nil {
			return nil, explainOldServers(err)
		}
		instance := found.Value().Instance
		if instance == nil {
			return nil, rpc.Errorf(rpc.NotFound, "unknown service ID: %s", id)
		}
		service, err := hashService(instance, h.Datacenter, parameters(r).Has("envoy-extensions"))
		if err != nil {
			return nil, err
		}
		opts.MinIndex, opts.Wait = found.Index(), time.Until(deadline)
		if service.ContentHash != parameters(r).Get("hash") || opts.Wait <= 0 || r.Context().Err() != nil {
			w.Header()["X-Consul-Contenthash"] = []string{service.ContentHash}
			return service, nil
		}
	}
}

// serverChecks handles GET /v1/operator/server-checks.
func (h operatorHandler) serverChecks(_ http.ResponseWriter, r *http.Request) (any, error) {
	status, err := call(h.Server, r, external.StatusMethod, &struct{}{})
	if status.Servers == nil {
		status.Servers = []external.Lease{}
	}
	return status, explainOldServers(err)
}
