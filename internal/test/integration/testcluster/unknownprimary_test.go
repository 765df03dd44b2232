package testcluster

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"
)

// A server that restarts during a WAN outage does not know the primary datacenter, and so cannot resolve global tokens. That says
// nothing about the names of its own datacenter, and resolvers would cache an NXDOMAIN.
func TestUnknownPrimaryIsNotAnUnknownDNSName(t *testing.T) {
	t.Parallel()
	const token = "3c9f7b0e-65f5-4a3e-9c0c-0a4f2d6c7d11"
	config := fmt.Sprintf(`primary_datacenter = "dc1" acl { enabled = true default_policy = "deny"
		tokens { initial_management = %[1]q agent = %[1]q default = %[1]q replication = %[1]q } }`, token)
	Federate(t, 2, 1, 1, config, func(f *Federation) {
		server := f.DC(2).Leader()
		f.Partition(1, 2)
		server.Crash()
		server.Start()
		f.DC(2).Leader()
		for _, n := range f.DC(2).Running() {
			query, err := new(dns.Msg).SetQuestion("consul.service.consul.", dns.TypeA).Pack()
			if err != nil {
				f.Fatal(err)
			}
			var reply dns.Msg
			if err := reply.Unpack(n.ExchangeDNS(f.Context(), query)); err != nil || reply.Rcode == dns.RcodeNameError {
				f.Errorf("%s responds with %s, %v", n.Name, dns.RcodeToString[reply.Rcode], err)
			}
		}
	})
}
