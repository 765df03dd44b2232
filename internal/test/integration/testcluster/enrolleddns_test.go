package testcluster

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/enrollment"
)

func TestEnrolledHostReplacesItsDeletedDNSToken(t *testing.T) {
	Run(t, 0, 0, "", func(plain *Cluster) {
		c := &enrolledCluster{Cluster: plain}
		authority, err := enrollment.NewAuthority(enrollment.Settings{Datacenter: "dc1", Domain: "consul"}) // no renewal is due in this test
		c.check(err)
		c.found(c.newEnrolled("s1", true), authority, nil)
		n := c.joining("c1", false)
		n.Start()
		c.WaitStable()
		c.Sleep(time.Minute)
		query, err := new(dns.Msg).SetQuestion("consul.service.consul.", dns.TypeA).Pack()
		c.check(err)
		resolvesAfter := func(seconds int) bool {
			var response dns.Msg
			for range seconds {
				c.Sleep(time.Second)
				c.check(response.Unpack(n.ExchangeDNS(c.Context(), query)))
			}
			return len(response.Answer) > 0
		}
		deleteToken := func() string {
			var token struct{ AccessorID, SecretID string }
			c.check(json.Unmarshal([]byte(c.Leader().Get("/v1/acl/token/self?token="+n.Tokens.DNS())), &token))
			if r := c.Leader().Request("DELETE", "/v1/acl/token/"+token.AccessorID, ""); !r.OK() {
				c.Fatal(r.Body)
			}
			return token.SecretID
		}
		if deleted := deleteToken(); !resolvesAfter(5) || n.Tokens.DNS() == deleted {
			c.Fatal("the token was not replaced at once")
		}
		deleted := deleteToken()
		if resolvesAfter(10); n.Tokens.DNS() != deleted {
			c.Error("the second renewal was not rate-limited")
		}
		if !resolvesAfter(40) || n.Tokens.DNS() == deleted {
			c.Fatal("the second token was not replaced")
		}

		c.check(n.Tokens.Set("dns", deleted))
		if left := c.gauge(n, "cert_expiry"); resolvesAfter(90) || c.gauge(n, "cert_expiry") > left-85 {
			c.Error("an operator's token was replaced, or caused a renewal")
		}
		if logs := c.logs(); strings.Contains(logs, "lictor init") || !strings.Contains(logs, "requests a new token by itself") {
			c.Error("the advice is not that for an enrolled host")
		}
	})
}
