package proxystate

import (
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/view"
)

// runAndStop connects a proxy, and disconnects it once it is configured.
func (c *cluster) runAndStop() {
	c.Helper()
	p := c.connect(Identity{Token: "old"})
	p.expect(allowed)
	p.close()
}

func TestProxyRestartsDuringLongOutage(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.runAndStop()
		c.update(func() { c.down = true })
		time.Sleep(3 * retainFor)
		c.runAndStop()
		c.connect(Identity{Token: "unknown"}).expect("error")
	})
}

func TestRetainedStateStaysCurrent(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.runAndStop()
		c.intend("deny")
		c.addSidecar("db2", "n1")
		c.put(`{"Kind": "service-resolver", "Name": "db", "Redirect": {"Service": "db2"}}`)
		time.Sleep(time.Minute)
		c.update(func() { c.down = true })
		c.connect(Identity{Token: "new"}).expect("billing:deny db2:1")
	})
}

func TestRetainedStateIsReleased(t *testing.T) {
	for name, end := range map[string]func(*cluster){
		"expired":      func(*cluster) { time.Sleep(retainFor) },
		"deregistered": func(c *cluster) { c.register(nil, "") },
		"agent stops":  func(c *cluster) { c.manager.Wait() },
		"outage is over": func(c *cluster) {
			c.update(func() { c.down = true })
			time.Sleep(retainFor + time.Minute)
			c.update(func() { c.down = false })
			time.Sleep(retainFor)
		},
	} {
		inCluster(t, func(c *cluster) {
			c.runAndStop()
			c.runAndStop()
			if c.subscriptions() == 0 {
				c.Errorf("%s: nothing is retained", name)
			}
			if end(c); c.subscriptions() > 0 || c.manager.retainedBytes.Load() != 0 || len(c.manager.retained) > 0 {
				c.Errorf("%s: %d subscriptions and %d bytes remain", name, c.subscriptions(), c.manager.retainedBytes.Load())
			}
		})
	}
}

func TestStateIsNotRetained(t *testing.T) {
	for name, run := range map[string]func(*cluster){
		"over the limit": func(c *cluster) {
			c.manager.retainedBytes.Store(maxRetainedBytes)
			c.runAndStop()
		},
		"agent has stopped": func(c *cluster) {
			c.manager.Wait()
			c.runAndStop()
		},
		"not authorized": func(c *cluster) {
			p := c.connect(Identity{Token: "unknown"})
			p.expect("error")
			p.close()
		},
		"only in the catalog": func(c *cluster) {
			c.manager.Server = true
			view.Handle(c.manager.Views, catalog.ProxyQuery, c.catalog.Proxy)
			view.Handle(c.manager.Views, serviceconfig.Query, serviceconfig.Get)
			sidecar := sidecarOf("web")
			sidecar.ID = "proxy"
			_, err := c.catalog.Register(c.Context(), acl.AllowAll(), &catalog.Register{Node: "pod", Address: "192.0.2.2", Service: sidecar})
			c.check(err)
			p := c.connect(Identity{Node: "pod", Token: "old"})
			p.expect(allowed)
			p.close()
		},
	} {
		inCluster(t, func(c *cluster) {
			if run(c); c.subscriptions() > 0 {
				c.Errorf("%s: %d subscriptions remain", name, c.subscriptions())
			}
		})
	}
}

func TestRetainedStateLosesWhatItsTokenMayNoLongerRead(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.runAndStop()
		c.update(func() { c.tokens["old"] = readServices + readNodes })
		time.Sleep(time.Minute)
		c.connect(Identity{Token: "new"}).expect("error")
	})
}
