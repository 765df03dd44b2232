package simulation

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"
)

const (
	// checkTarget accepts the connections of the external check of the service "stable". No fault affects it.
	checkTarget  = "192.0.2.1:80"
	heartbeatTTL = 3 * time.Second
)

// listen accepts the connections of TCP checks until the listener is closed.
func (s *simulation) listen(target string) net.Listener {
	address := netip.MustParseAddrPort(target)
	l, err := s.Net.Host(address.Addr().String()).Listen(address)
	if err != nil {
		panic(err) // only if the simulation uses an address twice
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()
	return l
}

// externalRegistration returns a catalog registration with a TCP check, which is passing until it has run.
func externalRegistration(dc, service, target string) string {
	return fmt.Sprintf(`{"Datacenter": %q, "Node": "external", "Address": "192.0.2.1", "NodeMeta": {"external-node": "true"},
		"Service": {"Service": %[2]q, "Port": 80},
		"Check": {"CheckID": %[2]q, "ServiceID": %[2]q, "Status": "passing", "Definition": {"TCP": %[3]q, "Interval": "2s", "FailuresBeforeCritical": 3}}}`, dc, service, target)
}

// heartbeat sends a heartbeat and looks the instance up. It must be passing until a TTL after the heartbeat was sent, unless a
// snapshot may have been restored.
func (c *client) heartbeat(p *process, _ string) bool {
	sent := time.Now()
	if !c.balancer.request("PUT", "/v1/agent/check/pass/clustered", "").ok() {
		return false
	}
	time.Sleep(between(c.rng, 0, heartbeatTTL/2))
	e := c.history.begin(p, event{action: lookup, dc: primary, key: "service", query: "/v1/health/service/clustered?passing&dc=" + primary})
	var instances []struct{}
	if !p.request("GET", e.query, "").decode(&instances) {
		return false
	}
	if time.Since(sent) < heartbeatTTL && len(c.history.where(func(e event) bool { return e.action == save })) == 0 {
		e.value = fmt.Sprint(len(instances))
		c.history.end(e, succeeded)
	}
	return true
}

// serverChecksFail requires that an instance without heartbeats expires, and that an unreachable external service is critical.
func (s *simulation) serverChecksFail() error {
	services := []string{"unreachable"}
	if s.has(clusterRegistration) {
		services = append(services, "clustered")
	}
	for _, service := range services {
		if r := s.nodes[0].request("GET", "/v1/health/checks/"+service+"?dc="+primary, ""); !strings.Contains(r.body, `"Status":"critical"`) {
			return errors.New(r.body)
		}
	}
	return nil
}
