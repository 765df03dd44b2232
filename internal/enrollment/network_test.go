package enrollment

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
)

const balancerAddress = "10.0.0.100"

// callFrom sends the request of a current agent, which advertises a.address, from a source address.
func (f *fixture) callFrom(a *agent, source string) error {
	advertised := a.address
	defer func() { a.address = advertised }()
	a.address = source
	return f.call(a, func(r *Request) { r.Address, r.Revision, r.Proxied = advertised, a.Revision, source == balancerAddress })
}

func TestRotationGoesByTheCertificateInUse(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.setStatus(c, gossip.StatusAlive)
		time.Sleep(time.Hour)
		f.ok(f.rotate(RotateRequest{Step: StepTrust}))
		f.ok(f.callFrom(new(*c), c.address)) // the agent rejects the response
		f.check(FindHost(f.tx(), "c1").NotAfter == acl.TimestampOf(c.leaf().NotAfter), "the record has the rejected certificate's expiry")
		f.refused(f.rotate(RotateRequest{Step: StepSwitch}), "step: c1")
		f.ok(f.callFrom(c, c.address))
		f.ok(f.callFrom(new(*c), c.address))
		f.ok(f.rotate(RotateRequest{Step: StepSwitch}))
		f.refused(f.call(c, func(r *Request) { r.Revision = strings.Repeat("0", maxRevisionBytes+1) }), "revision is longer")
	})
}

// Security rules 3 and 4.
func TestBalancerAddressProvesNothing(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.client("c1", "10.0.1.1")
		f.ok(f.callFrom(new(*c), balancerAddress)) // the response is lost
		for range 2 {
			f.ok(f.callFrom(c, balancerAddress))
			f.check(!c.has(balancerAddress) && !c.has(c.address), "got %v", c.leaf().IPAddresses)
		}
		f.refused(f.callFrom(f.client("c1", c.address), balancerAddress), "unverified")
		f.ok(f.callFrom(c, c.address))
		f.ok(f.callFrom(c, balancerAddress))
		f.check(!c.has(balancerAddress) && c.has(c.address), "got %v", c.leaf().IPAddresses)
		f.refused(f.callFrom(f.client("c1", c.address), balancerAddress), "unverified")
		f.setStatus(c, gossip.StatusAlive)
		c.address = "10.0.1.2"
		f.refused(f.callFrom(c, balancerAddress), "is a copy")
	})
}

func TestBalancerAddressFrom060IsReplaced(t *testing.T) {
	inCluster(t, func(f *fixture) {
		const gateway = "10.0.2.1"
		c := f.join(f.client("c1", balancerAddress))
		c.address = "10.0.1.1"
		f.refused(f.callFrom(f.client("c1", "10.0.1.2"), balancerAddress), "belongs to")
		f.setStatus(c, gossip.StatusAlive)
		f.ok(f.callFrom(c, gateway))
		f.check(!c.has(balancerAddress) && !c.has(c.address), "got %v", c.leaf().IPAddresses)
		f.setStatus(c, gossip.StatusFailed)
		f.ok(f.callFrom(f.client("c1", c.address), gateway))
	})
}

func TestCertificateCoversOnlyVerifiedAddresses(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.client("c1", "10.0.1.2")
		for _, step := range []struct{ source, want string }{
			{"10.0.1.1", "[10.0.1.1]"}, {"10.0.1.1", "[10.0.1.1]"}, {"10.0.1.2", "[10.0.1.2]"}, {"10.0.1.1", "[10.0.1.2 10.0.1.1]"},
			{"10.0.0.1", "[10.0.1.2]"}, // a server's
		} {
			f.ok(f.callFrom(c, step.source))
			got := fmt.Sprint(c.leaf().IPAddresses[2:])
			f.check(got == step.want, "from %s: got %s, want %s", step.source, got, step.want)
		}
	})
}

func TestTokenReusesOnlyNamesOfItsClientsThatLeft(t *testing.T) {
	inCluster(t, func(f *fixture) {
		create := func(role string) (CreatedToken, error) {
			return f.CreateToken(f.t.Context(), acl.AllowAll(), &TokenRequest{Role: role, ReuseNames: true})
		}
		f.refused(errOf(create(RoleServer)), "for clients")
		reusing, other, plain := must(create(RoleClient)).Token, must(create(RoleClient)).Token, f.founding.ClientToken
		const alive, left, failed, reaped = gossip.StatusAlive, gossip.StatusLeft, gossip.StatusFailed, gossip.StatusNone
		for i, tc := range []struct {
			first, second string
			history       []gossip.Status
			reused        bool
		}{
			{reusing, reusing, []gossip.Status{left}, true},
			{reusing, reusing, []gossip.Status{left, reaped}, true},
			{reusing, reusing, []gossip.Status{alive}, false},
			{reusing, reusing, []gossip.Status{failed}, false},
			{reusing, reusing, []gossip.Status{left, alive, failed, reaped}, false},
			{reusing, other, []gossip.Status{left}, false},
			{plain, plain, []gossip.Status{left}, false},
		} {
			host := func(address, token string) *agent {
				return &agent{node: fmt.Sprint("c", i), role: RoleClient, address: address, joinToken: token}
			}
			old := f.join(f.join(host("10.0.1.1", tc.first)))
			for _, status := range tc.history {
				if f.setStatus(old, status); status == reaped {
					delete(f.pool.members, old.node)
				}
				f.ok(f.recordLeaves(f.t.Context()))
			}
			err := f.call(host("10.0.1.2", tc.second))
			f.check((err == nil) == tc.reused && f.hasToken(old.AgentToken) != tc.reused && f.hasToken(old.DNSToken) != tc.reused, "case %d: %v", i, err)
			f.refused(f.call(host("10.0.1.3", tc.second)), "belongs to") // the successor has not left
		}
	})
}

func TestJoinAddsTheTokensNamesToAnEnrolledHost(t *testing.T) {
	inCluster(t, func(f *fixture) {
		byOperator := func(r *Request) { r.AddNames = true }
		c, other := f.join(f.client("c1", "10.0.1.1")), f.join(f.client("c2", "10.0.1.2"))
		identity := c.AgentToken
		c.joinToken = f.token(TokenRequest{Role: RoleClient, MaxUses: 1, DNSNames: []string{"*.example.com"}, IPAddresses: []string{"10.5.5.5"}}).Token
		f.check(!f.join(c).has("c1.example.com"), "a renewal has used the join token")
		f.ok(f.call(c, byOperator))
		f.ok(f.call(c, byOperator))
		f.check(f.join(c).has("c1.example.com") && c.has("10.5.5.5") && c.AgentToken == identity, "got %v, or another agent token", c.leaf().DNSNames)
		other.joinToken = c.joinToken
		f.refused(f.call(other, byOperator), "no uses left")
		other.joinToken = f.token(TokenRequest{Role: RoleServer, DNSNames: []string{"www.example.com"}}).Token
		f.refused(f.call(other, byOperator), "for the role server")
	})
}
