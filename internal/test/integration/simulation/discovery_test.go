package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// A listedInstance is a row of /v1/health/service or of a prepared query's result.
type listedInstance struct{ Service struct{ Address string } }

func addressesOf(instances []listedInstance) (addresses []string) {
	for _, i := range instances {
		addresses = append(addresses, i.Service.Address)
	}
	return addresses
}

// addressIn returns the application's addresses in a list, separated by commas.
func (a *application) addressIn(addresses []string) string {
	var own []string
	for _, address := range addresses {
		if strings.HasPrefix(address, fmt.Sprintf("%s.%d.", a.network, a.number)) {
			own = append(own, address)
		}
	}
	return strings.Join(own, ",")
}

// observeDiscovery compares the healthy addresses of a service with what the applications know of themselves.
func (s *simulation) observeDiscovery(service registry, addresses []string, at *node, sent time.Time, request string) {
	for _, a := range s.applications {
		if a.registry != service {
			continue
		}
		got := a.addressIn(addresses)
		s.observe(a.expected.Load(), at, sent, request, got)
		if a.owner != nil {
			s.observe(a.owner.silence.Load(), at, sent, request, got)
		}
	}
}

func (c *client) anyService() registry { return pick(c.rng, c.applications).registry }

// lookUpApplications uses DNS or ?passing at an agent of the primary datacenter.
func (c *client) lookUpApplications(*process, string) bool {
	service := c.anyService()
	if c.oneIn(2) {
		return c.lookUpName(c.anyLocalAgent(), service, string(service)+".service.consul.")
	}
	n, sent, path := c.anyLocalAgent(), time.Now(), "/v1/health/service/"+string(service)+"?passing&"+pick(c.rng, readModes)
	var instances []listedInstance
	if !n.request("GET", path, "").decode(&instances) {
		return false
	}
	c.observeDiscovery(service, addressesOf(instances), n, sent, path)
	return true
}

func (s *simulation) lookUpName(n *node, service registry, name string) bool {
	sent := time.Now()
	reply, err := n.process.Load().resolve(name, dns.TypeA)
	if err != nil {
		return false
	}
	var addresses []string
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	s.observeDiscovery(service, addresses, n, sent, name)
	return true
}

// resolve sends a DNS query. SERVFAIL is an error.
func (p *process) resolve(name string, recordType uint16) (*dns.Msg, error) {
	p.node.lookups.Add(1)
	query, err := new(dns.Msg).SetQuestion(name, recordType).SetEdns0(4096, false).Pack()
	ctx, cancel := context.WithTimeout(p.ctx, requestTimeout)
	defer cancel()
	reply := new(dns.Msg)
	switch a := p.liveAgent(); {
	case err != nil:
		return nil, err
	case a == nil || reply.Unpack(a.ExchangeDNS(ctx, query)) != nil || ctx.Err() != nil:
		return nil, errors.New("no response")
	case reply.Rcode == dns.RcodeServerFailure:
		return nil, errors.New("SERVFAIL")
	}
	return reply, nil
}

// watchDiscovery follows each service with blocking queries, which also see an instance that drops out for only a moment.
func (c *client) watchDiscovery() {
	for _, service := range []registry{onAgent, inCluster, inCatalog} {
		n, path := c.anyLocalAgent(), "/v1/health/service/"+string(service)+"?passing&wait=10s&"+pick(c.rng, readModes)
		c.clients.Go(func() {
			for index := "0"; c.sleep(20 * time.Millisecond); {
				var instances []listedInstance
				r := n.process.Load().requestContext(c.workload, "GET", path+"&index="+index, "")
				if !r.decode(&instances) {
					c.sleep(time.Second)
					continue
				}
				index = r.header.Get("X-Consul-Index")
				c.observeDiscovery(service, addressesOf(instances), n, time.Now(), path)
			}
		})
	}
}

func (s *simulation) setUpQueries() {
	for _, service := range []registry{onAgent, inCluster, inCatalog} {
		s.mustRequest(s.nodes[0], "POST", "/v1/query", fmt.Sprintf(`{"Name": %q, "Service": {"Service": %[1]q, "OnlyPassing": true}}`, service))
	}
}

// executeQuery looks applications up with a prepared query, by DNS or HTTP.
func (c *client) executeQuery(*process, string) bool {
	service := c.anyService()
	if c.oneIn(2) {
		return c.lookUpName(c.anyLocalAgent(), service, string(service)+".query.consul.")
	}
	n, sent, path := c.anyLocalAgent(), time.Now(), "/v1/query/"+string(service)+"/execute?"+pick(c.rng, readModes)
	var result struct{ Nodes []listedInstance }
	r := n.request("GET", path, "")
	if !r.decode(&result) && r.status != http.StatusNotFound {
		return false
	}
	c.observeDiscovery(service, addressesOf(result.Nodes), n, sent, path)
	return r.ok()
}
