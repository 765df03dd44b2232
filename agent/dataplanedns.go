package agent

import (
	"github.com/hashicorp/consul/proto-public/pbdns"

	"lictor/dnsserver"
)

// dnsTenants returns the rules for the DNS queries of consul-dataplane.
func (a *Agent) dnsTenants() (t dnsserver.Tenants) {
	t.Allow = func(source string) bool {
		return a.http.AdmitCall(false, pbdns.DNSService_Query_FullMethodName, source) == nil
	}
	t.Resolve, t.Enforced = a.acls.Resolve, a.acls.Enabled
	return t
}
