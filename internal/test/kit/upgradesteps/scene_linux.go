package upgradesteps

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

type object = map[string]any

// A Scene is the datacenter of one case.
type Scene struct {
	t              *testing.T
	server, client *proccluster.Agent // client may be nil
	agents         []*proccluster.Agent
	policyID       string // set by writePolicy
	appToken       string // has that policy
}

func (s *Scene) run(action func(*Scene)) {
	if action != nil {
		action(s)
	}
}

// expand inserts the management token in a configuration.
func (s *Scene) expand(hcl string) string { return strings.ReplaceAll(hcl, "$TOKEN", s.server.Token) }

// call sends a request such as "GET /v1/agent/self" until it succeeds, because Consul 1.7 starts in its legacy ACL mode.
func (s *Scene) call(api *proccluster.API, request string, body, result any) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	proccluster.Eventually(s.t, request+" succeeds", func() error { return api.Call(method, path, body, result) })
}

// await waits until the server's response for a path contains want.
func (s *Scene) await(path, want string) {
	s.t.Helper()
	proccluster.Eventually(s.t, path+" has "+want, func() error {
		var body string
		err := s.server.Call("GET", path, nil, &body)
		if err == nil && !strings.Contains(body, want) {
			return fmt.Errorf("the response is %s", body)
		}
		return err
	})
}

func (s *Scene) requireCleanStart(a *proccluster.Agent) {
	s.t.Helper()
	proccluster.Must(s.t, a.WaitReady())
	if log := a.LatestLog(); strings.Contains(log, "[ERROR]") {
		s.t.Errorf("%s logged an error after the step:\n%s", a.Name, log)
	}
}

// writePolicy creates the application's policy and token, or replaces the rules.
func (s *Scene) writePolicy(rules string) {
	s.t.Helper()
	policy := object{"Name": "app", "Rules": rules}
	if s.policyID != "" {
		s.call(s.server.API, "PUT /v1/acl/policy/"+s.policyID, policy, nil)
		return
	}
	var created struct{ ID, SecretID string }
	s.call(s.server.API, "PUT /v1/acl/policy", policy, &created)
	s.call(s.server.API, "PUT /v1/acl/token", object{"Policies": []object{{"ID": created.ID}}}, &created)
	s.policyID, s.appToken = created.ID, created.SecretID
}

// asApplication returns a client of the server with the token of writePolicy.
func (s *Scene) asApplication() *proccluster.API { return s.server.WithToken(s.appToken) }

func (s *Scene) writeEntry(entry string) {
	s.t.Helper()
	s.call(s.server.API, "PUT /v1/config", entry, nil)
}

// registerProxy registers the sidecar of a service with these proxy settings, and waits until it is in the catalog.
func (s *Scene) registerProxy(api *proccluster.API, service string, proxy object) {
	s.t.Helper()
	name := service + "-sidecar-proxy"
	proxy["DestinationServiceName"] = service
	s.call(api, "PUT /v1/agent/service/register", object{"Name": name, "Kind": "connect-proxy", "Port": 21000, "Proxy": proxy}, nil)
	s.await("/v1/catalog/service/"+name, name)
}

// registerCall registers the sidecars of web and api at an agent. The first has the second as its upstream.
func (s *Scene) registerCall(a *proccluster.Agent) {
	s.t.Helper()
	s.registerProxy(a.API, "api", object{})
	s.registerProxy(a.API, "web", object{"Upstreams": []object{{"DestinationName": "api", "LocalBindPort": 9191}}})
}
