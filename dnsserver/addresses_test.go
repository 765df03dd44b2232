package dnsserver

import (
	"testing"

	"github.com/miekg/dns"
)

func TestSRVPrefersOnlyValidIPv6(t *testing.T) {
	for ipv6, want := range map[string]string{"2001:db8::1": "2001:db8::1", "10.0.0.6": "10.0.0.1", "host.example.com": "10.0.0.1"} {
		set := addressSet{primary: "10.0.0.1", ipv4: "10.0.0.1", ipv6: ipv6}
		if got := set.forType(dns.TypeSRV); got != want {
			t.Errorf("tagged IPv6 address %q: got %s, want %s", ipv6, got, want)
		}
	}
}
