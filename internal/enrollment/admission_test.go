package enrollment

import (
	"encoding/pem"
	"errors"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/pki"
)

// Security rules 3 and 4 also protect members without a record, as during an adoption.
func TestUnenrolledMembersKeepTheirNamesAndAddresses(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.setStatus(f.client("c1", "10.0.1.1"), gossip.StatusAlive)
		f.setStatus(f.server("s2", "10.0.0.2"), gossip.StatusAlive)
		f.refused(f.call(f.client("C1", "10.0.1.2")), "live agent")
		f.refused(f.call(f.client("s2", "10.0.0.2")), "live agent")
		f.check(!f.join(f.client("c2", "10.0.0.2")).has("10.0.0.2"), "a client has a server's address")
	})
}

func TestRequestMustMatchItsKeyDatacenterAndName(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.refused(f.call(c, func(r *Request) { r.Datacenter = "dc2" }), `not "dc2"`)
		f.refused(f.call(c, func(r *Request) { r.Node = "C1" }), "enrolled as the client c1")
		f.refused(f.call(c, func(r *Request) {
			block, _ := pem.Decode([]byte(r.CSR))
			block.Bytes[len(block.Bytes)-1] ^= 1
			r.CSR = pki.EncodePEM(block.Type, block.Bytes)
		}), "signed by its")
	})
}

func TestCertificateEnrollsOnlyIfTheLostClusterIssuedIt(t *testing.T) {
	inCluster(t, func(lost *fixture) {
		retired := lost.join(lost.client("retired", "10.0.1.1"))
		lost.rotateFully()
		founding := must(NewFounding(AuthorityOf(lost.tx()), "s1"))
		founding.Rebuild = true
		f := newFixture(lost.t, founding)
		f.restore(lost.save())
		time.Sleep(time.Second)
		for _, c := range []*agent{retired, f.join(f.client("later", "10.0.1.2"))} {
			c.AgentToken, c.joinToken = "", ""
			f.refused(f.call(c), "not enrolled")
		}
	})
}

func TestAdoptionNeedsItsCheckAndTheNodesOwnToken(t *testing.T) {
	f, a := newFixture(t, nil), testAuthority()
	adopt := func() error {
		return errOf(f.Adopt(t.Context(), acl.AllowAll(), &AdoptRequest{CACert: a.Active.Cert, CAKey: a.Active.Key}))
	}
	working := f.cfg
	f.cfg.CheckAdoption = func(string) error { return errors.New("another CA") }
	f.refused(adopt(), "another CA")
	f.check(version(f.tx()) == 0, "a refused adoption was written")
	f.cfg = working
	f.ok(adopt())

	key, csr, err := NewKey()
	f.ok(err)
	token := aclstore.NewLocalToken("secret", "", aclstore.Grants{NodeIdentities: []aclstore.NodeIdentity{{NodeName: "c1", Datacenter: "dc1"}}})
	must(f.cfg.Log.Apply(t.Context(), &aclstore.SetToken{Token: token, Create: true}))
	c := &agent{node: "c2", role: RoleClient, address: "10.0.1.1", key: key, Response: *must(a.Issue(&Host{Node: "c1", Role: RoleClient}, csr))}
	c.AgentToken = token.SecretID
	f.refused(f.call(c), "not enrolled")
	c.node = "c1"
	f.join(c)
}
