//go:build e2e && linux

package calendar

import (
	"strings"
	"testing"

	"lictor/internal/foundation/problem"
)

// TestFiles requires that the certificates and the CA of a cluster directory are named in time, and that the advice works.
func TestFiles(t *testing.T) {
	s := newSite(t, 0)
	c := s.startDirectory(layout{servers: 3, clients: 1}, nil)
	s.check("at the start")
	start := s.now()
	s.advanceTo(start.Add(290 * day))
	s.check("after 290 days")
	c.expectStatusAdvice("")

	s.advanceTo(start.Add(300 * day))
	s.check("after 300 days", problem.CertificateExpiring)
	c.servers[0].awaitExpiryNotes("the certificate")
	c.clients[0].awaitExpiryNotes("the certificate")
	c.expectStatusAdvice("lictor init renew")

	s.off(66*day, c.hosts()...) // open connections would hide the expiry
	s.eventually("the server names its expired certificate", func() error {
		return expect(strings.Contains(c.servers[0].agent.LatestLog(), "the certificate expired at"), "it is not in the log")
	})
	c.init("renew")
	c.push(c.hosts()...)
	s.check("after the renewal of expired certificates")
	c.expectStatusAdvice("")

	s.advanceTo(start.Add(caLifetime - 29*day))
	c.init("renew")
	c.push(c.hosts()...)
	s.check("29 days before the CA ends", problem.CertificateExpiring)
	c.clients[0].awaitExpiryNotes("the CA")
	c.expectStatusAdvice("lictor init rotate-ca")
	for _, step := range []string{"trust", "switch", "finish"} {
		c.init("rotate-ca " + step)
		c.push(c.hosts()...)
	}
	c.rotateMeshRoot()
	s.advance(60 * day)
	s.check("after the first CA has ended")
	c.expectStatusAdvice("")
}

// expectStatusAdvice requires that lictor init status succeeds, and warns of an expiry with this command, or of none.
func (c *cluster) expectStatusAdvice(command string) {
	c.site.t.Helper()
	output := c.init("status")
	if strings.Contains(output, "is valid only until") != (command != "") || !strings.Contains(output, command) {
		c.site.t.Errorf("want the advice %q from lictor init status, got:\n%s", command, output)
	}
}
