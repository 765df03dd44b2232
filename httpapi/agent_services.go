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
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/registry"
)

// registryRequest identifies the client of an agent endpoint. These endpoints ignore ?dc.
func (s *Server) registryRequest(r *http.Request) registry.Request {
	authorizer := func() (acl.Authorizer, error) { return s.authorizer(r) }
	diagnosis := r.URL.RawQuery != "" && parameters(r).Has("diagnosis")
	return registry.Request{Token: requestToken(r), SavedToken: s.registrationToken(r), Source: clientSource(r),
		Diagnosis: diagnosis, Authorizer: authorizer}
}

// registrations lists services and checks. The caller must filter them by ACLs.
func (s *Server) registrations(w http.ResponseWriter, r *http.Request, selection registry.Selection) (registry.Listing, error) {
	all, err := s.Registry.List(r.Context(), s.registryRequest(r), selection)
	if all.Filtered {
		s.filteredByACLs(w, r, false) // the caller knows whether anything is left
	}
	return all, err
}

// agentServiceHandler serves the services of the Registry, their health and maintenance mode.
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
	all, err := h.registrations(w, r, registry.Selection{SkipChecks: true})
	if err != nil {
		return nil, err
	}
	return compute(h.Server, r, func(work *fairqueue.Work) (any, error) {
		services := map[string]*AgentService{}
		hidden := 0
		for id, instance := range all.Services {
			work.Count(fairqueue.RowCost)
			if !az.Allow(acl.Service, instance.Service, acl.Read) {
				hidden++
				continue
			}
			service := toAgentService(instance, h.Datacenter)
			keep, err := filter.KeepFor(work, service)
			if err != nil {
				return nil, err
			}
			if keep {
				services[id] = service
			}
		}
		if hidden > 0 || all.Filtered {
			h.filteredByACLs(w, r, hidden == len(all.Services))
		}
		return services, nil
	})
}

// read handles GET /v1/agent/service/ID. With ?hash and ?wait it is a blocking query.
func (h agentServiceHandler) read(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/")
	opts, err := readOptions(r)
	if err != nil {
		return nil, err
	}
	query := parameters(r)
	extras := proxyExtras{extensions: query.Has("envoy-extensions"), accessLogs: query.Has("access-logs")}
	var service *AgentService // of the instance that was read last
	var hashErr error
	unchanged := func(instance *catalog.Instance) bool {
		service, hashErr = hashService(instance, h.Datacenter, extras)
		return hashErr == nil && service.ContentHash == query.Get("hash")
	}
	wait := registry.Wait{While: unchanged, Timeout: h.clampWait(opts.Wait), BuiltinProxy: query.Has("envoy-extensions")}
	if _, err := h.Registry.Service(r.Context(), h.registryRequest(r), id, wait); err != nil {
		return nil, err
	}
	if hashErr != nil {
		return nil, hashErr
	}
	w.Header()["X-Consul-Contenthash"] = []string{service.ContentHash}
	return service, nil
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
	d, readOnly, err := decodeService(r)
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
	if err := admitProxies(d.Proxy, sidecarProxy(d)); err != nil {
		return nil, err
	}
	request := h.registryRequest(r).Resolved(az)
	if len(readOnly) > 0 {
		read := registry.ReadService{Definition: d}
		if hash, _ := readOnly["contenthash"].(string); hash != "" {
			read.Outdated = func(stored *catalog.Instance) bool {
				current, err := hashService(stored, h.Datacenter, proxyExtras{})
				return err == nil && current.ContentHash != hash
			}
		}
		if err := registry.DropDerivedAddresses(r.Context(), h.Registry, request, read); err != nil {
			return nil, err
		}
	}
	if err := h.Registry.RegisterService(r.Context(), request, d, parseReplaceChecks(parameters(r))); err != nil {
		return nil, err
	}
	h.warnOfProxySettings(d.Name, d.Proxy)
	h.warnOfProxySettings(d.Name, sidecarProxy(d))
	return emptyResponse(w, nil)
}

// parseReplaceChecks parses ?replace-existing-checks, whose value is optional.
func parseReplaceChecks(q url.Values) bool {
	if !q.Has("replace-existing-checks") {
		return false
	}
	value := q.Get("replace-existing-checks")
	replace, err := strconv.ParseBool(value)
	return value == "" || (err == nil && replace)
}

// deregister handles PUT /v1/agent/service/deregister/ID.
func (h agentServiceHandler) deregister(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/service/deregister/")
	return emptyResponse(w, h.Registry.DeregisterService(r.Context(), h.registryRequest(r), id))
}
