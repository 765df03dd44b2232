package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// Services are the services that are registered on this agent. Rows are shared and are not changed.
type Services interface {
	// Services lists them by id.
	Services() map[string]*catalog.Instance
	// Service finds one, with a channel that is closed when it changes or goes; nil if there is none.
	Service(id string) (row *catalog.Instance, changed <-chan struct{})
	// Concerned names the services that a registration adds or is a way into, replaces or takes checks from, each of which one has to be
	// allowed to write; "" is the node.
	Concerned(d *catalog.ServiceDefinition) ([]string, error)
	// RegisterService adds one with its checks, or replaces the one with its id; its other checks stay unless
	// replaceChecks. The definition is valid. Token is the secret of the request.
	RegisterService(ctx context.Context, d *catalog.ServiceDefinition, token string, replaceChecks bool) error
	// DeregisterService removes one with its checks.
	DeregisterService(ctx context.Context, id string) error
	// SetServiceMaintenance takes one out of service or back; the reason "" stands for a default text.
	SetServiceMaintenance(ctx context.Context, id string, on bool, reason, token string) error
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
	all := map[string]*AgentService{}
	for id, row := range h.Services.Services() {
		if !az.Allow(acl.Service, row.Service, acl.Read) {
			markFiltered(w, r)
			continue
		}
		shown := showService(row, h.Datacenter)
		keep, err := filter.Keep(shown)
		if err != nil {
			return nil, err
		}
		if keep {
			all[id] = shown
		}
	}
	return all, nil
}

// read handles GET /v1/agent/service/ID. With ?hash and ?wait it is a blocking query.
func (h agentServiceHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/")
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	known := ""
	if r.URL.RawQuery != "" {
		known = parameters(r).Get("hash")
	}
	var deadline <-chan time.Time
	for {
		az, err := h.authorizer(r) // again after each wait
		if err != nil {
			return nil, err
		}
		row, changed := h.Services.Service(id)
		if row == nil {
			return nil, rpc.Errorf(rpc.NotFound, "unknown service ID: %s", id)
		}
		if err := acl.Require(az, acl.Service, row.Service, acl.Read); err != nil {
			return nil, err
		}
		shown, err := hashService(row, h.Datacenter, parameters(r).Has("envoy-extensions"))
		if err != nil {
			return nil, err
		}
		if deadline == nil && known != "" {
			timer := time.NewTimer(h.waitLimit(opts.Wait))
			defer timer.Stop()
			deadline = timer.C
		}
		if shown.ContentHash != known || !waitFor(r.Context(), az, changed, deadline) {
			w.Header()["X-Consul-Contenthash"] = []string{shown.ContentHash}
			return shown, nil
		}
	}
}

// waitLimit bounds a wait as queries bound theirs.
func (s *Server) waitLimit(wait time.Duration) time.Duration {
	const usual, most = 5 * time.Minute, 10 * time.Minute
	if wait <= 0 {
		return usual
	}
	return min(wait, most)
}

// waitFor tells whether there was a change, of what is waited for or of the rights of who waits, before the deadline and
// before the client went away.
func waitFor(ctx context.Context, az acl.Authorizer, changed <-chan struct{}, deadline <-chan time.Time) bool {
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
	if err := checkProxies(d); err != nil {
		return nil, err
	}
	concerned, err := h.Services.Concerned(d)
	if err != nil {
		return nil, err
	}
	for _, name := range concerned {
		if err := onCheck(az, h.Node, name, acl.Write); err != nil {
			return nil, err
		}
	}
	return done(w, h.Services.RegisterService(r.Context(), d, token(r), replaces(parameters(r))))
}

// checkProxies refuses mistyped proxy settings of a service or its sidecar. Validate cannot, since it also sees stored services.
func checkProxies(d *catalog.ServiceDefinition) error {
	if d.Connect != nil && d.Connect.SidecarService != nil {
		if err := configentry.CheckProxy(d.Connect.SidecarService.Proxy); err != nil {
			return err
		}
	}
	return configentry.CheckProxy(d.Proxy)
}

// replaces reads ?replace-existing-checks, which may stand alone or have a value.
func replaces(q url.Values) bool {
	if !q.Has("replace-existing-checks") {
		return false
	}
	value := q.Get("replace-existing-checks")
	yes, err := strconv.ParseBool(value)
	return value == "" || err == nil && yes
}

// deregister handles PUT /v1/agent/service/deregister/ID.
func (h agentServiceHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/deregister/")
	if err := h.authorizeWrite(r, id); err != nil {
		return nil, err
	}
	return done(w, h.Services.DeregisterService(r.Context(), id))
}

// authorizeWrite requires write access to the service with the given ID.
func (h agentServiceHandler) authorizeWrite(r *http.Request, id string) error {
	row, _ := h.Services.Service(id)
	if row == nil {
		return rpc.Errorf(rpc.NotFound, "Unknown service ID %q. Ensure that the service ID is passed, not the service name.", id)
	}
	return h.require(r, acl.Service, row.Service, acl.Write)
}
