package simulation

import (
	"fmt"
	"sync"
	"time"
)

// raceOnNewService changes the port of a service that the agent has never looked up, while the agent reads it in several modes. A client
// agent sends the first reads of a query to different servers and subscribes meanwhile, so their responses can arrive in any order.
// It uses a service because KV reads ignore ?cached.
func (c *client) raceOnNewService(p *process, dc string) bool {
	name, writer := "race-"+c.unique(), pick(c.rng, c.servers(dc)).process.Load()
	register := func() bool {
		e := event{action: write, dc: dc, key: name, value: c.unique()}
		return c.change(writer, e, "PUT /v1/catalog/register?dc="+dc,
			fmt.Sprintf(`{"Node": "race", "Address": "192.0.2.4", "Service": {"Service": %q, "Port": %s}}`, name, e.value))
	}
	if !register() {
		return false
	}

	var reads sync.WaitGroup
	defer reads.Wait()
	readAfter := func(delay time.Duration, mode string) {
		reads.Go(func() {
			time.Sleep(delay)
			c.readPort(p, dc, name, mode)
			c.readPort(p, dc, name, "cached") // shows which result the agent has retained
		})
	}
	readAfter(0, pick(c.rng, []string{"", "consistent"}))
	readAfter(between(c.rng, 0, 6*time.Millisecond), pick(c.rng, readModes))
	time.Sleep(between(c.rng, 0, 4*time.Millisecond))
	ok := register()
	for range 2 {
		readAfter(between(c.rng, 0, 100*time.Millisecond), pick(c.rng, []string{"stale", "cached"}))
	}
	return ok
}

// readPort looks up a service that has at most one instance, and records its port.
func (s *simulation) readPort(p *process, dc, service, mode string) {
	e := s.history.begin(p, event{action: read, dc: dc, key: service, mode: mode, query: "/v1/health/service/" + service + "?dc=" + dc})
	var instances []struct {
		Service struct{ Port, ModifyIndex uint64 }
	}
	if !p.request("GET", e.query+"&"+mode, "").decode(&instances) {
		return
	}
	if len(instances) > 0 {
		e.value, e.index = fmt.Sprint(instances[0].Service.Port), instances[0].Service.ModifyIndex
	}
	s.history.end(e, succeeded)
}

// reorderResponses makes the client agents lose packets for a while. A retransmission delays only one connection, so the responses
// of different servers overtake each other. Clients write and read meanwhile.
func (s *simulation) reorderResponses(n *node) {
	var clients sync.WaitGroup
	end := time.Now().Add(12 * time.Second)
	for _, lossy := range s.nodesWhere(func(other *node) bool { return other.dc == n.dc && !other.Server }) {
		s.beginOutage(lossy)
		s.Net.Loss(lossy.Addr, 0.15)
		c := s.newClient()
		clients.Go(func() {
			for time.Now().Before(end) && c.pause(0, 100*time.Millisecond) {
				c.raceOnNewService(lossy.process.Load(), n.dc)
			}
			s.Net.Loss(lossy.Addr, 0)
		})
	}
	clients.Wait()
}
