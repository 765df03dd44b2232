package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

const (
	// checkTarget accepts the connections of the external check of the service "stable". No fault affects it.
	checkTarget  = "192.0.2.1:80"
	heartbeatTTL = 3 * time.Second
)

// startServerChecks starts the target of the external checks, and an agent with cluster registration. That agent is not in
// s.nodes, because the workload expects an agent's services to be its own.
func (s *simulation) startServerChecks() {
	address := netip.MustParseAddrPort(checkTarget)
	target, err := s.Net.Host(address.Addr().String()).Listen(address)
	if err != nil {
		s.Fatal(err)
	}
	go func() {
		for conn, err := target.Accept(); err == nil; conn, err = target.Accept() {
			conn.Close()
		}
	}()
	s.registrar = &node{Node: s.DC(1).Add("dc1-c3", false, `cluster_registration { enabled = true }`), dc: primary, cluster: s.DC(1)}
	s.registrar.attach()
	context.AfterFunc(s.registrar.process.Load().ctx, func() { target.Close() })
}

// externalRegistration returns a catalog registration with a TCP check, which is passing until it has run.
func externalRegistration(dc, service, target string) string {
	return fmt.Sprintf(`{"Datacenter": %q, "Node": "external", "Address": "192.0.2.1", "NodeMeta": {"external-node": "true"},
		"Service": {"Service": %[2]q, "Port": 80},
		"Check": {"CheckID": %[2]q, "ServiceID": %[2]q, "Status": "passing", "Definition": {"TCP": %[3]q, "Interval": "2s"}}}`, dc, service, target)
}

// setUpServerChecks registers the instance that receives heartbeats.
func (s *simulation) setUpServerChecks() {
	s.mustRequest(s.registrar, "PUT", "/v1/agent/service/register",
		fmt.Sprintf(`{"Name": "clustered", "Address": "192.0.2.2", "Check": {"CheckID": "clustered", "TTL": %q}}`, heartbeatTTL))
}

// heartbeat sends a heartbeat and looks the instance up. It must be passing until a TTL after the heartbeat was sent, unless a
// snapshot may have been restored.
func (c *client) heartbeat(p *process, _ string) bool {
	sent := time.Now()
	if !c.registrar.request("PUT", "/v1/agent/check/pass/clustered", "").ok() {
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
	for _, service := range []string{"clustered", "unreachable"} {
		if r := s.nodes[0].request("GET", "/v1/health/checks/"+service+"?dc="+primary, ""); !strings.Contains(r.body, `"Status":"critical"`) {
			return errors.New(r.body)
		}
	}
	return nil
}
