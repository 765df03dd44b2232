//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// caLifetime is that of enrollment's CA, of a cluster directory's CA, and of the mesh root.
const caLifetime = 10 * year

// TestTenYears requires that only the two CAs ever need a person, and that the manual's rotations outlast them.
func TestTenYears(t *testing.T) {
	s := newSite(t, 0)
	c := s.startProduction()
	start := s.now()
	for _, years := range []time.Duration{1, 5, 9} {
		s.advanceTo(start.Add(years * year))
		s.check(fmt.Sprintf("after %d years", years))
		c.servers[0].awaitExpiryNotes()
	}

	s.advanceTo(start.Add(caLifetime - 29*day))
	s.check("29 days before the CAs end", problem.CertificateExpiring)
	c.servers[0].awaitExpiryNotes("the CA", "the mesh root")
	c.clients[0].awaitExpiryNotes("the CA")

	absent := []*host{c.servers[2], c.clients[1]}
	for _, h := range absent {
		h.powerOff()
	}
	s.advanceWithout(time.Hour, absent)
	for _, step := range []string{"trust", "switch"} {
		c.servers[0].retry("lictor cluster rotate-ca " + step)
	}
	c.rotateMeshRoot()
	s.check("after the switch")
	c.servers[0].retry("lictor cluster rotate-ca finish -force") // because a server is off

	s.advanceTo(start.Add(11 * year))
	s.eventually("the remaining servers take a write", c.servers[0].writes)
	for _, h := range absent {
		h.powerOn()
	}
	c.join(c.newClient(), "client") // with the token from lictor cluster create
	s.check("after 11 years")
	c.servers[0].awaitExpiryNotes()
}

// TestExpiredEnrollmentCA follows the runbook's "Enrollment's CA has expired".
func TestExpiredEnrollmentCA(t *testing.T) {
	s := newSite(t, 0)
	c := s.startEnrolled(layout{servers: 1, clients: 2})
	c.startMesh(c.clients[0], c.clients[1])
	s.check("at the start")
	server, start := c.servers[0], s.now()
	server.sh("lictor kv put kept value")
	s.advanceTo(start.Add(caLifetime - day))
	s.check("on the last day", problem.CertificateExpiring)
	s.advance(2 * day)

	server.retry("CONSUL_HTTP_SSL_VERIFY=false lictor snapshot save backup.snap")
	for _, h := range c.hosts() {
		h.powerOff()
		s.must(os.Rename(h.path("/var/lib/lictor"), h.path("/var/lib/lictor.old")))
		h.programs = nil // the proxies, whose services were registered through the API
	}
	c.dir += "-new"
	server.sh(fmt.Sprintf("lictor cluster create -no-start -output-dir='%s' -dns-name=%s", c.dir, c.dnsName()))
	c.token = c.read("management.token")
	server.powerOn()
	server.retry("lictor snapshot restore backup.snap")
	for _, h := range c.clients {
		c.join(h, "client")
		h.state = running
	}
	server.awaitExpiryNotes("the mesh root")
	c.rotateMeshRoot()
	c.clients[1].startSidecar("api", "api", object{})
	c.clients[0].startSidecar("web", "web", object{"Upstreams": []object{{"DestinationName": "api", "LocalBindPort": 9000}}})
	s.check("in the new cluster")
	if got := c.clients[0].sh("lictor kv get kept"); got != "value" {
		t.Errorf("the key from the old cluster is %q", got)
	}
}

func (s *site) advanceTo(date time.Time) { s.advance(date.Sub(s.now())) }

// retry runs a shell script until it succeeds.
func (h *host) retry(script string) {
	h.t.Helper()
	h.site.eventually(script+" succeeds on "+h.name, func() error {
		_, err := h.run(script)
		return err
	})
}

// rotateMeshRoot follows docs/mesh/ca.md.
func (c *cluster) rotateMeshRoot() {
	c.site.t.Helper()
	h := c.servers[0]
	h.write("/home/ca.json", `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`)
	h.retry("lictor connect ca set-config -config-file=ca.json")
}

// awaitExpiryNotes waits until troubleshoot succeeds, and names exactly these kinds of certificate as expiring.
func (h *host) awaitExpiryNotes(kinds ...string) {
	h.t.Helper()
	description := fmt.Sprintf("troubleshoot on %s names %q as expiring", h.name, kinds)
	proccluster.Eventually(h.t, description, proccluster.Every(time.Second, func() error {
		output, err := h.run("lictor troubleshoot leader")
		ok := strings.Count(output, "is valid until") == len(kinds) && strings.Contains(output, string(problem.CertificateExpiring)) == (len(kinds) > 0)
		for _, kind := range kinds {
			ok = ok && (strings.Contains(output, ": "+kind) || strings.Contains(output, "; "+kind))
		}
		return cmp.Or(err, expect(ok, "it prints:\n%s", output))
	}))
}
