//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"lictor/internal/foundation/pki"
)

// TestDatacenters requires that an enrolled secondary and a peer return by themselves after time has passed without them.
func TestDatacenters(t *testing.T) {
	s := newSite(t, 0)
	primary := s.startEnrolled(layout{servers: 1, clients: 1})
	secondary := primary.startSecondary(layout{datacenter: "dc2", servers: 1, clients: 1})
	peering := object{"ports": object{"grpc_tls": 8503}, "addresses": object{"grpc_tls": "0.0.0.0"}}
	peer := s.startEnrolled(layout{datacenter: "east", servers: 1, serverSettings: peering})
	primary.requireFederation(secondary)
	primary.importFrom(peer)
	s.check("at the start")

	s.advance(200 * day)
	s.check("after 200 days")
	s.cut(4*day, primary)
	s.check("after the primary was cut off for 4 days")
	s.off(395*day, slices.Concat(secondary.hosts(), peer.hosts())...)
	s.check("after the secondary and the peer were off for 395 days")
	s.off(395*day, primary.hosts()...)
	s.check("after the primary was off for 395 days")
	s.off(395*day, slices.Concat(secondary.hosts(), peer.hosts(), primary.hosts())...)
	s.check("after all were off for 395 days")
}

// TestDatacentersWithFiles requires that a federation from cluster directories needs only lictor init renew, also when its
// certificates and the secondary's intermediate have expired.
func TestDatacentersWithFiles(t *testing.T) {
	s := newSite(t, 0)
	primary := s.startDirectory(layout{servers: 1, clients: 1}, nil)
	secondary := s.startDirectory(layout{datacenter: "dc2", servers: 1, clients: 1}, primary)
	primary.requireFederation(secondary)
	s.check("at the start")

	s.advance(200 * day)
	s.check("after 200 days")
	s.cut(4*day, primary)
	s.check("after the primary was cut off for 4 days")

	s.off(395*day, slices.Concat(primary.hosts(), secondary.hosts())...)
	primary.init("renew")
	primary.push(primary.hosts()...)
	secondary.init(fmt.Sprintf("renew -beside='%s'", primary.dir))
	secondary.push(secondary.hosts()...)
	s.check("after all were off for 395 days, and the files were renewed")
}

// startSecondary adds a datacenter to an enrolled cluster, as in docs/operations/datacenters.md.
func (c *cluster) startSecondary(l layout) *cluster {
	tokenFile := c.site.admin.path("/home/" + l.datacenter + ".token")
	c.servers[0].sh(fmt.Sprintf("lictor cluster datacenter token %s >'%s'", l.datacenter, tokenFile))
	secondary := c.site.newCluster(l)
	secondary.joinAddr = fmt.Sprintf("10.%d.0.1", secondary.number) // the servers' certificates have only the primary's DNS name
	secondary.create(fmt.Sprintf("-token-file='%s' %s", tokenFile, c.dnsName()))
	secondary.token = c.token
	for range l.clients {
		secondary.join(secondary.newClient(), "client")
	}
	return secondary
}

// step returns a name that changes whenever time has passed, so that a check cannot pass with the data of an earlier one.
func (s *site) step() string { return fmt.Sprint("day-", int(s.offset/day)) }

// requireFederation adds the conditions of a primary and its secondary, which each need a client agent.
func (c *cluster) requireFederation(secondary *cluster) {
	for _, pair := range [][2]*cluster{{c, secondary}, {secondary, c}} {
		from, to := pair[0].clients[0], pair[1].layout.datacenter
		c.require(from.String()+" writes to "+to, func() error { return from.api().Call("PUT", "/v1/kv/remote?dc="+to, "value", nil) })
	}
	c.require("the secondary replicates a new policy", func() error {
		name := c.site.step()
		if c.servers[0].api().Call("GET", "/v1/acl/policy/name/"+name, nil, nil) != nil {
			if err := c.servers[0].api().Call("PUT", "/v1/acl/policy", object{"Name": name}, nil); err != nil {
				return err
			}
		}
		return secondary.servers[0].api().Call("GET", "/v1/acl/policy/name/"+name, nil, nil)
	})
	c.require("the secondary has a fresh intermediate", secondary.hasFreshIntermediate)
	c.startMesh(c.clients[0], secondary.clients[0])
}

// hasFreshIntermediate requires that half of the newest intermediate's year remains.
func (c *cluster) hasFreshIntermediate() error {
	var ca struct {
		Roots []struct{ IntermediateCerts []string }
	}
	if err := c.servers[0].api().Call("GET", "/v1/connect/ca/roots", nil, &ca); err != nil {
		return err
	}
	if len(ca.Roots) != 1 || len(ca.Roots[0].IntermediateCerts) == 0 {
		return fmt.Errorf("the roots are %+v", ca.Roots)
	}
	chain := ca.Roots[0].IntermediateCerts
	cert, err := pki.ParseCertificate(chain[len(chain)-1])
	if err != nil {
		return err
	}
	return expect(cert.NotAfter.Sub(c.site.now()) > year/2, "it ends at %s", cert.NotAfter)
}

// importFrom peers with a cluster whose servers have opened their peering port. Checks then require that a change there arrives.
func (c *cluster) importFrom(peer *cluster) {
	var response struct{ PeeringToken string }
	peer.call("POST", "/v1/peering/token", object{"PeerName": "importer"}, &response)
	peer.servers[0].sh("lictor services export -name=stock -consumer-peers=importer")
	c.call("POST", "/v1/peering/establish", object{"PeerName": "exporter", "PeeringToken": response.PeeringToken}, nil)

	c.require("a change of the peer's service arrives", func() error {
		tags := []string{c.site.step()}
		registration := object{"Node": "external", "Address": "10.254.0.1", "Service": object{"Service": "stock", "Tags": tags}}
		if err := peer.servers[0].api().Call("PUT", "/v1/catalog/register", registration, nil); err != nil {
			return err
		}
		var instances []struct{ Service struct{ Tags []string } }
		err := c.clients[0].api().Call("GET", "/v1/health/service/stock?peer=exporter", nil, &instances)
		return cmp.Or(err, expect(len(instances) == 1 && slices.Equal(instances[0].Service.Tags, tags), "the instances are %+v", instances))
	})
}
