//go:build e2e && linux

package routine

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	checkInterval = 4 * time.Second
	// An instance's sidecar listens on the instance's port plus sidecarOffset.
	sidecarOffset = 1000
	unreadyPort   = 3000
)

// A deployment is the service api. It has a healthy instance with a sidecar on each client agent, and one that is never ready.
type deployment struct {
	*cluster
	serviceToken        string
	registered, passing *expectation
	instances           []*instance // the healthy ones
	lastPort            int
	hasCallers          bool // mesh traffic has started
}

type instance struct {
	agent  *agent
	id     string
	port   int
	server *http.Server
	proxy  *proccluster.Process
	called atomic.Bool // by anything but its health check

	unhealthy atomic.Bool // fails its health check, but no other request
}

func startDeployment(c *cluster) *deployment {
	d := &deployment{cluster: c, registered: newExpectation(), passing: newExpectation(), lastPort: unreadyPort}
	d.serviceToken = c.newServiceToken("api")
	for _, entry := range []string{
		`{"Kind": "service-defaults", "Name": "api", "Protocol": "http"}`,
		`{"Kind": "service-intentions", "Name": "api", "Sources": [{"Name": "web", "Action": "allow"}]}`,
	} {
		proccluster.Must(c.t, c.servers[0].Call("PUT", "/v1/config", entry, nil))
	}
	// This check starts as passing, so the instance would return to discovery if a reload or restart reset it.
	unready := d.serve(c.clients[0], unreadyPort, http.StatusServiceUnavailable)
	d.register(unready, "passing")
	for _, a := range c.clients {
		d.add(a)
	}
	c.awaitInstance("/v1/health/service/api?filter="+url.QueryEscape(`Checks.Status == "critical" and Checks.Output contains "503"`), unreadyPort)
	return d
}

// add starts an instance, and waits until all applications use it.
func (d *deployment) add(a *agent) {
	d.lastPort++
	i := d.serve(a, d.lastPort, http.StatusOK)
	d.instances = append(d.instances, i)
	d.passing.change(d.t, i.port, true, func() {
		d.register(i, "critical")
		i.proxy = d.startProxy(a, i.id, d.serviceToken)
		d.awaitInstance("/v1/health/connect/api?passing", i.port+sidecarOffset)
	})
	if d.hasCallers {
		proccluster.Must(d.t, proccluster.Poll(changeBound, func() error { return expect(i.called.Load(), "%s gets no mesh traffic", i.id) }))
	}
}

// remove drains, stops and deregisters an instance.
func (d *deployment) remove(i *instance) {
	token := "-token=" + d.serviceToken
	d.passing.change(d.t, i.port, false, func() { d.run(i.agent.CLI("maint", token, "-enable", "-service="+i.id)) })
	proccluster.Must(d.t, i.proxy.Stop())
	proccluster.Must(d.t, i.server.Close())
	d.registered.change(d.t, i.port, false, func() { d.run(i.agent.CLI("services", "deregister", token, "-id="+i.id)) })
	d.instances = slices.DeleteFunc(d.instances, func(other *instance) bool { return other == i })
}

// serve starts an instance's web server, which responds with one status until it is closed or the test ends.
func (d *deployment) serve(a *agent, port, status int) *instance {
	i := &instance{agent: a, id: fmt.Sprint("api-", port), port: port}
	i.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			i.called.Store(true)
			time.Sleep(requestInterval) // so that a request is always in flight
		} else if i.unhealthy.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(status)
	})}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	proccluster.Must(d.t, err)
	d.t.Cleanup(func() { i.server.Close() })
	go i.server.Serve(listener)
	return i
}

func (d *deployment) register(i *instance, initialStatus string) {
	definition := fmt.Sprintf(`{
		"Name": "api", "ID": %[1]q, "Port": %[2]d,
		"Check": {"HTTP": "http://127.0.0.1:%[2]d/health", "Interval": %[3]q, "Status": %[4]q},
		"Connect": {"SidecarService": {"Port": %[5]d}}
	}`, i.id, i.port, checkInterval, initialStatus, i.port+sidecarOffset)
	d.registered.change(d.t, i.port, true, func() {
		proccluster.Must(d.t, i.agent.WithToken(d.serviceToken).Call("PUT", "/v1/agent/service/register", definition, nil))
	})
}

// newServiceToken creates a token with the permissions of a service identity.
func (c *cluster) newServiceToken(name string) string {
	const write = `service %q { policy = "write" }`
	return c.newToken(name, readCatalog, fmt.Sprintf(write, name), fmt.Sprintf(write, name+"-sidecar-proxy"))
}

func (c *cluster) startProxy(a *agent, serviceID, token string) *proccluster.Process {
	return proccluster.StartProcess(c.t, "the proxy of "+serviceID, a.CLI("connect", "proxy", "-token="+token, "-sidecar-for="+serviceID))
}

// awaitInstance waits until every server has an instance in the result of a health query.
func (c *cluster) awaitInstance(path string, port int) {
	c.t.Helper()
	for _, a := range c.servers {
		proccluster.Eventually(c.t, fmt.Sprintf("%s has instance %d", path, port), func() error {
			var entries healthEntries
			if err := a.Call("GET", path+"&stale", nil, &entries); err != nil {
				return err
			}
			return expect(slices.Contains(entries.ports(), port), "it has %v", entries.ports())
		})
	}
}

type healthEntries []struct{ Service struct{ Port int } }

func (entries healthEntries) ports() (ports []int) {
	for _, entry := range entries {
		ports = append(ports, entry.Service.Port)
	}
	return ports
}
