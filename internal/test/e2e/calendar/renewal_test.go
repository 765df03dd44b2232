//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRenewalInTime requires before each step that every certificate will outlast it, although the intro JWT lasts only an hour.
// No certificate from the mesh CA outlasts the steps of ten days, after which the auto_config client needs a JWT again.
func TestRenewalInTime(t *testing.T) {
	s := newSite(t, 0)
	c := s.startMixed(1, time.Hour)
	c.enrolledMargin, c.meshMargin = 10*day, 12*time.Hour
	for hours := 12; hours <= 96; hours += 12 {
		s.advance(12 * time.Hour)
		s.check(fmt.Sprintf("after %d hours", hours))
	}
	c.autoConfig.powerOff()
	c.autoConfig.powerOn()
	s.check("after the auto_config client has restarted")
	for days := 14; days <= 44; days += 10 {
		s.advance(10 * day)
		c.autoConfig.write("/etc/intro.jwt", c.issuer.sign(c.autoConfig.name, time.Hour))
		s.check(fmt.Sprintf("after %d days", days))
	}
}

// TestSuspend requires that each kind of client agent, with its proxies and gateways, has valid certificates within two minutes after a
// suspend. The services of a node that was reaped return only with its next anti-entropy sync, which can take two minutes too.
func TestSuspend(t *testing.T) {
	s := newSite(t, 0)
	c := s.startMixed(1, year)
	s.suspend(4*day, c.clients...)
	s.eventually("all certificates are valid", c.certificatesAreValid)
	s.check("after a suspend of four days")

	c.meshMargin = day
	s.must(os.Remove(c.autoConfig.path("/etc/intro.jwt")))
	s.suspend(60*time.Hour, c.clients...)
	s.check("after a suspend of 60 hours without a JWT")
}

// TestWrongClock requires that every certificate is valid two minutes after a clock is corrected, and that no data is lost.
func TestWrongClock(t *testing.T) {
	s := newSite(t, 0)
	c := s.startMixed(3, time.Hour)
	c.call("PUT", "/v1/kv/kept", "value", nil)
	token := c.newToken(object{"ExpirationTTL": "20h"})
	c.require("the key and the token exist", func() error {
		return cmp.Or(c.enrolled.api().Call("GET", "/v1/kv/kept", nil, nil), c.enrolled.api().WithToken(token).Call("GET", "/v1/acl/token/self", nil, nil))
	})

	for i, skew := range []time.Duration{time.Unix(0, 0).Add(day).Sub(s.now()).Truncate(time.Second), -5 * day, 9 * time.Hour} {
		leader := c.leadingServer()
		follower := c.servers[(slices.Index(c.servers, leader)+1)%len(c.servers)]
		for j, wrong := range [][]*host{append([]*host{follower}, c.clients...), {leader}} {
			gateways := c.registerGateways()
			for _, h := range wrong {
				h.setClock(skew)
			}
			for _, g := range gateways {
				cert := g.connect()
				err := s.valid(cert.NotBefore, cert.NotAfter)
				s.must(expect((err != nil) == slices.Contains(wrong, leader), "while %s is off by %s, the certificate of %s: %v", wrong, skew, g.id, err))
			}
			c.requireLeaf(c.enrolled, fmt.Sprintf("service-%d-%d", i, j))
			for _, h := range wrong {
				h.setClock(0)
			}
			s.check(fmt.Sprintf("after the clocks of %s were off by %s", wrong, skew))
		}
	}
}

func (c *cluster) leadingServer() *host {
	c.site.t.Helper()
	var address string
	c.call("GET", "/v1/status/leader", nil, &address)
	i := slices.IndexFunc(c.servers, func(h *host) bool { return strings.Contains(address, h.addr+":") })
	c.site.must(expect(i >= 0, "the leader is %q", address))
	return c.servers[i]
}

// requireLeaf has an agent get a service's certificate now. Checks then require that it serves a valid one.
func (c *cluster) requireLeaf(h *host, service string) {
	c.site.t.Helper()
	var leaf struct{ ValidAfter, ValidBefore time.Time }
	read := func() error { return h.api().Call("GET", "/v1/agent/connect/ca/leaf/"+service, nil, &leaf) }
	c.site.eventually(service+" has a certificate", read)
	c.require(service+" has a valid certificate", func() error { return cmp.Or(read(), c.site.valid(leaf.ValidAfter, leaf.ValidBefore)) })
}
