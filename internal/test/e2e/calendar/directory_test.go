//go:build e2e && linux

package calendar

import (
	"fmt"
	"path/filepath"
)

// startDirectory starts a cluster as in docs/operations/cluster-directory.md. With a primary, it is a secondary datacenter.
func (s *site) startDirectory(l layout, primary *cluster) *cluster {
	c := s.newCluster(l)
	beside, addresses := "", ""
	if primary != nil {
		beside = fmt.Sprintf(" -beside='%s'", primary.dir)
	}
	for range l.servers {
		addresses += " -address=" + c.newServer().addr
	}
	for range l.clients {
		addresses += " -client-address=" + c.newClient().addr
	}
	c.init(fmt.Sprintf("-production -dc=%s -servers=%d%s%s", c.layout.datacenter, l.servers, beside, addresses))
	c.push(c.hosts()...)
	for _, h := range c.hosts() {
		h.env = []string{"CONSUL_HTTP_ADDR=https://127.0.0.1:8501", "CONSUL_CACERT=/etc/lictor.d/ca.pem"}
		s.must(h.agent.Start())
	}
	c.init("tokens" + beside)
	if c.caFile = filepath.Join(c.dir, "cli", "ca.pem"); primary != nil {
		c.token = primary.token
	} else {
		c.token = c.read("management.token")
	}
	return c
}

// init runs lictor init with arguments such as "renew" on the operator's machine. It must succeed.
func (c *cluster) init(arguments string) string {
	c.site.t.Helper()
	return c.site.admin.sh(fmt.Sprintf("lictor init %s -dir='%s'", arguments, c.dir))
}

// push copies the files of hosts from the cluster directory. They get the present date, because tar has the real clock.
func (c *cluster) push(hosts ...*host) {
	c.site.t.Helper()
	for _, h := range hosts {
		c.site.admin.sh(fmt.Sprintf("lictor init archive -dir='%s' %s | tar -x --touch --no-same-owner -C '%s'", c.dir, h.addr, h.root))
	}
}
