package proxystate

import (
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/problem"
)

var newToken = Identity{Token: "new", Presented: true}

func (c *cluster) deleteOldToken() { c.update(func() { delete(c.tokens, "old") }) }

func TestProxyTokenReplacesDeletedRegistrationToken(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := c.connect(newToken)
		p.expect(allowed)
		c.deleteOldToken()
		p.expect()
		c.intend("deny")
		p.expect("billing:deny db:1")
		c.addSidecar("db", "n2")
		p.expect("billing:deny db:2")
		if n := strings.Count(c.logged.String(), "using the token that Envoy presented"); n != 1 {
			c.Errorf("the switch was logged %d times", n)
		}

		p.close()
		c.update(func() { c.down = true })
		c.connect(newToken).expect("billing:deny db:2")
	})
}

func TestProxyTokenAfterAgentRestart(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deleteOldToken()
		c.connect(newToken).expect(allowed)
	})
}

func TestProxyTokenKeepsUpstreamsThatItCannotRead(t *testing.T) {
	for _, rules := range []string{writeWeb, writeWeb + readServices, writeWeb + readNodes} {
		inCluster(t, func(c *cluster) {
			c.update(func() { c.tokens["new"] = rules })
			p := c.connect(newToken)
			p.expect(allowed)
			c.deleteOldToken()
			p.expect()
			c.intend("deny")
			p.expect("billing:deny db:1")
			p.close()
			c.connect(newToken).expect("billing:deny db:1")
		})
	}
}

func TestGatewayTokenKeepsServicesThatItCannotRead(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.put(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`)
		c.put(`{"Kind": "ingress-gateway", "Name": "web", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "*"}]}]}`)
		c.register(&catalog.Instance{Kind: catalog.IngressGateway, Service: "web"}, "old")
		c.update(func() { c.tokens["new"] = writeWeb + readNodes + `service_prefix "api" { policy = "read" }` })
		p := c.connect(newToken)
		p.expect("db:1")
		c.deleteOldToken()
		p.expect()
		c.addSidecar("api", "n1")
		p.expect("api:1 db:1")
	})
}

func TestProxyTokenIsUsedOnlyWhileNeeded(t *testing.T) {
	for name, repair := range map[string]func(*cluster){
		"token is known again": func(c *cluster) { c.update(func() { c.tokens["old"] = webIdentity }) },
		"new registration": func(c *cluster) {
			c.update(func() { c.tokens["third"] = webIdentity })
			c.register(sidecarOf("web"), "third")
		},
	} {
		inCluster(t, func(c *cluster) {
			c.update(func() { c.tokens["new"] = writeWeb })
			p := c.connect(newToken)
			p.expect(allowed)
			before := c.subscriptions()
			c.deleteOldToken()
			p.expect()
			repair(c)
			p.expect()
			c.addSidecar("db", "n2")
			p.expect("billing:allow db:2")
			if n := c.subscriptions(); n != before {
				c.Errorf("%s: %d subscriptions, want %d", name, n, before)
			}
		})
	}
}

func TestInboundTrafficIsDeniedWithoutAUsableToken(t *testing.T) {
	const closed = "*:deny db:1"
	for _, id := range []Identity{{Token: "old", Presented: true}, {Token: "new"}} { // the same token, and the agent's default
		inCluster(t, func(c *cluster) {
			p := c.connect(id)
			p.expect(allowed)
			c.deleteOldToken()
			p.expect(closed)
		})
	}
	inCluster(t, func(c *cluster) {
		c.update(func() { c.tokens["new"] = `service "web" { policy = "write" intentions = "deny" }` })
		p := c.connect(newToken)
		p.expect(allowed)
		c.deleteOldToken()
		p.expect(closed)
	})
	inCluster(t, func(c *cluster) { // a token that exists decides, also after it was unknown
		p := c.connect(newToken)
		p.expect(allowed)
		for range 2 {
			c.update(func() { c.tokens["old"] = readNodes + `service_prefix "db" { policy = "read" }` })
			p.expect(closed)
			c.deleteOldToken()
			p.expect(allowed)
		}
	})
}

func TestDeniedReadIsAProblemUntilTheTokenIsCorrected(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.connect(Identity{Token: "old", Presented: true}).expect(allowed)
		for _, rules := range []string{webIdentity, readNodes, webIdentity} {
			c.update(func() { c.tokens["old"] = rules })
			time.Sleep(2 * time.Minute)
			if got := c.manager.Problems.LastError(problem.ProxyReadFailed); (got == "") != (rules == webIdentity) {
				c.Errorf("with the rules %s, the problem is %q", rules, got)
			}
		}
	})
}

// The deleted token's subscriptions have stopped, and a stream with yet another token shares them.
func TestOutdatedIntentionsAreNotPublishedDuringTheSwitch(t *testing.T) {
	inCluster(t, func(c *cluster) {
		p := c.connect(newToken)
		p.expect(allowed)
		c.deleteOldToken()
		p.expect()
		c.intend("deny")
		c.update(func() { c.tokens["third"] = webIdentity })
		c.connect(Identity{Token: "third", Presented: true}).expect("billing:deny db:1")
	})
}
