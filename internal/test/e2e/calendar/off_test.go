//go:build e2e && linux

package calendar

import (
	"fmt"
	"testing"
	"time"
)

// The times outlast the reaping of members and the services' certificates, then server_rejoin_age_max, then the agents' certificates.
func offDays() []time.Duration { return []time.Duration{4, 8, 395} }

// TestOneHostOff requires that a server and a client agent return, with only the documented step of powerOn.
func TestOneHostOff(t *testing.T) {
	s := newSite(t, 0)
	c := s.startProduction()
	for i, days := range offDays() {
		s.off(days*day, c.servers[i], c.clients[i%2])
		s.check(fmt.Sprintf("after a server and a client agent were off for %d days", days))
	}
}

// TestAllHostsOff requires that the whole cluster returns, with only the documented step of powerOn.
func TestAllHostsOff(t *testing.T) {
	s := newSite(t, 0)
	c := s.startProduction()
	for _, days := range offDays() {
		s.off(days*day, c.hosts()...)
		s.check(fmt.Sprintf("after all hosts were off for %d days", days))
	}
}
