package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// unreplicatedSecondary runs a primary whose anonymous token may read the service web, and a secondary without a replication token.
func unreplicatedSecondary(t *testing.T, downPolicy string, scenario func(f *Federation)) {
	extra := fmt.Sprintf(`primary_datacenter = "dc1" acl { enabled = true default_policy = "deny" enable_token_replication = true
		down_policy = %q tokens { initial_management = %q agent = %[2]q default = %[2]q dns = "anonymous" } }`, downPolicy, managementToken)
	Federate(t, 2, 1, 1, extra, func(f *Federation) {
		primary, secondary := f.DC(1).Leader(), f.DC(2).Leader()
		primary.mustPut("/v1/acl/policy", `{"Name": "web", "Rules": "service \"web\" { policy = \"read\" } node_prefix \"\" { policy = \"read\" }"}`)
		primary.mustPut("/v1/acl/token/00000000-0000-0000-0000-000000000002", `{"Policies": [{"Name": "web"}]}`)
		for _, service := range []string{"web", "payroll"} {
			body := fmt.Sprintf(`{"Node": "host", "Address": "192.0.2.9", "Service": {"Service": %q}}`, service)
			f.DC(2).Eventually(service+" is registered", func() bool { return secondary.Request("PUT", "/v1/catalog/register", body).OK() })
		}
		f.DC(2).Sleep(2 * time.Minute) // cached resolutions of the anonymous token expire
		scenario(f)
	})
}

func (n *Node) rcode(name string) int {
	query, err := new(dns.Msg).SetQuestion(name, dns.TypeA).Pack()
	if err != nil {
		n.cluster.Fatal(err)
	}
	var reply dns.Msg
	if err := reply.Unpack(n.ExchangeDNS(n.cluster.Context(), query)); err != nil {
		n.cluster.Fatal(err)
	}
	return reply.Rcode
}

func TestNewSecondaryAsksPrimaryAboutAnonymousToken(t *testing.T) {
	t.Parallel()
	unreplicatedSecondary(t, "extend-cache", func(f *Federation) {
		for _, n := range f.DC(2).Running() {
			if !resolves(n, "web.service.consul.") || resolves(n, "payroll.service.consul.") {
				t.Errorf("%s does not resolve exactly what the anonymous token may read", n.Name)
			}
			if body := n.Get("/v1/catalog/services?token=anonymous"); !strings.Contains(body, "web") || strings.Contains(body, "payroll") {
				t.Errorf("the services at %s: %s", n.Name, body)
			}
		}
	})
}

func TestOnlyReadsFailInNewSecondaryWithoutPrimary(t *testing.T) {
	t.Parallel()
	for _, downPolicy := range []string{"deny", "allow"} {
		unreplicatedSecondary(t, downPolicy, func(f *Federation) {
			f.Partition(1, 2)
			f.DC(2).Sleep(2 * time.Minute)
			n := f.DC(2).Leader()
			if got := n.rcode("web.service.consul."); got != dns.RcodeServerFailure {
				t.Errorf("down policy %s: DNS responds with %s", downPolicy, dns.RcodeToString[got])
			}
			if a := n.Request("GET", "/v1/catalog/services?token=anonymous", ""); a.Status < http.StatusInternalServerError {
				t.Errorf("down policy %s: a read gets %d %s", downPolicy, a.Status, a.Body)
			}
			if a := n.Request("PUT", "/v1/kv/a?token=anonymous", "1"); a.Status != http.StatusForbidden {
				t.Errorf("down policy %s: a write gets %d %s", downPolicy, a.Status, a.Body)
			}
			for _, n := range f.DC(2).Running() {
				for _, path := range []string{"/v1/status/leader", "/v1/agent/ready"} {
					start := time.Now()
					if a := n.Request("GET", path+"?token=anonymous", ""); !a.OK() || time.Since(start) > time.Second {
						t.Errorf("%s at %s: %d %s after %s", path, n.Name, a.Status, a.Body, time.Since(start))
					}
				}
			}
		})
	}
}

func TestNewSecondaryIssuesNoCertificatesBeforePrimarySigns(t *testing.T) {
	t.Parallel()
	unreplicatedSecondary(t, "extend-cache", func(f *Federation) {
		n := f.DC(2).Leader()
		if a := n.Request("GET", "/v1/agent/connect/ca/leaf/web", ""); a.OK() {
			t.Fatal("the secondary has a CA, although it has no intentions")
		}
		n.awaitLog("no mesh certificates are issued until")
		n.Request("PUT", "/v1/agent/token/replication", fmt.Sprintf(`{"Token": %q}`, managementToken))
		f.DC(2).Eventually("a certificate is issued", func() bool { return n.Request("GET", "/v1/agent/connect/ca/leaf/web", "").OK() })
		if !n.leafVerifies("web", f.DC(1).Leader().Get(rootsPEMPath)) {
			t.Error("the certificate is not below the primary's root")
		}
	})
}
