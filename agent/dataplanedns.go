package agent

import "lictor/dnsserver"

// dnsTenants returns the rules for the DNS queries of consul-dataplane.
func (a *Agent) dnsTenants() (t dnsserver.Tenants) {
	if a.Cfg.ACL.Enabled {
		t.Resolve = a.acls.resolve
	}
	return t
}
