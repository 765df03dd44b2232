package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/registry"
)

// A serviceHealth is one service instance in a response of /v1/agent/health/service.
type serviceHealth struct {
	AggregatedStatus string
	Service          *AgentService
	Checks           []agentCheck
}

// An agentCheck is a check in a response of /v1/agent/health. Its type, indexes and definition are encoded but always empty.
type agentCheck struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string
	ExposedPort int
	Definition  agentCheckDefinition
	CreateIndex uint64
	ModifyIndex uint64
}

type agentCheckDefinition struct {
	HTTP, Method, Body, TLSServerName, TCP, UDP, GRPC, OSService string
	TLSSkipVerify, TCPUseTLS, GRPCUseTLS                         bool
	Header                                                       map[string][]string
	Interval, Timeout, DeregisterCriticalServiceAfter            catalog.Duration
}

// healthStatusCodes maps an aggregated health status to the HTTP status, for clients that ignore the body.
var healthStatusCodes = map[string]int{
	catalog.Passing:     http.StatusOK,
	catalog.Warning:     http.StatusTooManyRequests,
	catalog.Critical:    http.StatusServiceUnavailable,
	catalog.Maintenance: http.StatusServiceUnavailable,
}

// healthByID handles GET /v1/agent/health/service/id/ID, with ?format=text.
func (h agentServiceHandler) healthByID(w http.ResponseWriter, r *http.Request) (any, error) {
	id := strings.TrimPrefix(r.URL.Path, "/v1/agent/health/service/id/")
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	if id == "" {
		return nil, &statusError{http.StatusInternalServerError, "Missing serviceID"}
	}
	all, err := h.registrations(w, r, registry.Selection{ServiceID: id})
	if err != nil {
		return nil, err
	}
	instance := all.Services[id]
	if instance == nil {
		missing := &serviceHealth{AggregatedStatus: catalog.Critical}
		return h.writeHealth(w, r, healthResponse{http.StatusNotFound, "ServiceId " + id + " not found", missing})
	}
	if err := acl.Require(az, acl.Service, instance.Service, acl.Read); err != nil {
		return nil, err
	}
	health := h.aggregateHealth(az, instance, all.ChecksOf(instance))
	return h.writeHealth(w, r, healthResponse{healthStatusCodes[health.AggregatedStatus], health.AggregatedStatus, health})
}

// healthByName handles GET /v1/agent/health/service/name/NAME, with ?format=text.
func (h agentServiceHandler) healthByName(w http.ResponseWriter, r *http.Request) (any, error) {
	name := strings.TrimPrefix(r.URL.Path, "/v1/agent/health/service/name/")
	if name == "" {
		return nil, &statusError{http.StatusInternalServerError, "Missing service Name"}
	}
	az, err := h.authorizer(r)
	if err != nil {
		return nil, err
	}
	if err := acl.Require(az, acl.Service, name, acl.Read); err != nil {
		return nil, err
	}
	all, err := h.registrations(w, r, registry.Selection{Service: name})
	if err != nil {
		return nil, err
	}
	resp, err := compute(h.Server, r, func(work *fairqueue.Work) (healthResponse, error) {
		instances := []*serviceHealth{}
		status := catalog.Passing
		for _, instance := range all.Services {
			if instance.Service == name {
				work.Count(fairqueue.RowCost)
				health := h.aggregateHealth(az, instance, all.ChecksOf(instance))
				status = worseStatus(status, health.AggregatedStatus)
				instances = append(instances, health)
			}
		}
		if len(instances) == 0 {
			return healthResponse{http.StatusNotFound, "ServiceName " + name + " Not Found", instances}, nil
		}
		slices.SortFunc(instances, func(a, b *serviceHealth) int { return cmp.Compare(a.Service.ID, b.Service.ID) })
		return healthResponse{healthStatusCodes[status], status, instances}, nil
	})
	if err != nil {
		return nil, err
	}
	return h.writeHealth(w, r, resp)
}

// A healthResponse holds the HTTP status, the plain-text reason and the JSON body of a health response.
type healthResponse struct {
	status int
	reason string
	body   any
}

// writeHealth writes the response as JSON, or only the reason if the client requested text.
func (h agentServiceHandler) writeHealth(w http.ResponseWriter, r *http.Request, resp healthResponse) (any, error) {
	hdr := w.Header()
	hdr["X-Consul-Reason"] = []string{resp.reason}
	if parameters(r).Get("format") == "text" || strings.HasPrefix(r.Header.Get("Accept"), "text/plain") {
		hdr["Content-Type"] = []string{"text/plain"}
		hdr["X-Content-Type-Options"] = []string{"nosniff"}
		w.WriteHeader(resp.status)
		w.Write([]byte(resp.reason))
		return written, nil
	}
	hdr["Content-Type"] = jsonType
	h.writeJSON(&statusWriter{ResponseWriter: w, status: resp.status}, r, resp.body)
	return written, nil
}

// A statusWriter delays its status until the first Write, so that headers can still be set.
type statusWriter struct {
	http.ResponseWriter
	status      int
	wroteHeader bool
}

// Write sends the status before the first bytes.
func (w *statusWriter) Write(b []byte) (int, error) {
	if !w.wroteHeader {
		w.wroteHeader = true
		w.ResponseWriter.WriteHeader(w.status)
	}
	return w.ResponseWriter.Write(b)
}

// aggregateHealth aggregates the checks of a service and its node. Node checks always count, but are listed only with node:read.
func (h agentServiceHandler) aggregateHealth(az acl.Authorizer, instance *catalog.Instance, checks []*catalog.Check) *serviceHealth {
	health := &serviceHealth{AggregatedStatus: catalog.Passing, Service: toAgentService(instance, h.Datacenter), Checks: []agentCheck{}}
	for _, c := range checks {
		if c.ServiceID != "" || az.Allow(acl.Node, c.Node, acl.Read) {
			health.Checks = append(health.Checks, toAgentCheck(c))
		}
		status := c.Status
		if c.CheckID == nodeMaintenance || strings.HasPrefix(c.CheckID, serviceMaintenancePrefix) {
			status = catalog.Maintenance
		}
		health.AggregatedStatus = worseStatus(health.AggregatedStatus, status)
	}
	slices.SortFunc(health.Checks, func(a, b agentCheck) int { return cmp.Compare(a.CheckID, b.CheckID) })
	return health
}

// The IDs of maintenance mode checks.
const (
	nodeMaintenance          = "_node_maintenance"
	serviceMaintenancePrefix = "_service_maintenance:"
)

func toAgentCheck(c *catalog.Check) agentCheck {
	check := agentCheck{
		Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output,
		ServiceID: c.ServiceID, ServiceName: c.ServiceName, ExposedPort: c.ExposedPort,
	}
	if len(c.ServiceTags) > 0 { // an empty list is encoded as null
		check.ServiceTags = c.ServiceTags
	}
	return check
}

// worseStatus returns the more severe of two health statuses.
func worseStatus(a, b string) string {
	order := []string{catalog.Passing, catalog.Warning, catalog.Critical, catalog.Maintenance}
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}
