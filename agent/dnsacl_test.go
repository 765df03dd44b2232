package agent

import (
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
)

// Under default deny, each kind of DNS name resolves for a DNS token with exactly the required permissions, and not for one that is
// missing, unknown, insufficient, expired or revoked.
func TestDNSPermissions(t *testing.T) {
	s := newACLAgent(t)
	s.must("PUT", "/v1/agent/service/register", `{"Name": "web", "Tags": ["blue"], "Address": "10.6.6.6", "Port": 80}`)
	s.must("POST", "/v1/query", `{"Name": "find-web", "Service": {"Service": "web"}}`)
	s.eventually("the service is registered", func() bool { return strings.Contains(s.must("GET", "/v1/health/service/web", ""), "10.6.6.6") })
	const node, service = `node "secret-node" { policy = "read" } `, `service "web" { policy = "read" } `
	for _, r := range []struct {
		name         string
		kind         uint16
		rules        string
		insufficient string
	}{
		{"secret-node.node.consul.", dns.TypeA, node, service},
		{"secret-node.node.consul.", dns.TypeANY, node, service},
		{"web.service.consul.", dns.TypeA, node + service, node},
		{"web.service.consul.", dns.TypeA, node + service, service},
		{"web.service.consul.", dns.TypeSRV, node + service, node},
		{"web.service.consul.", dns.TypeANY, node + service, node},
		{"blue.web.service.consul.", dns.TypeA, node + service, node},
		{"_web._blue.service.consul.", dns.TypeSRV, node + service, service},
		{"find-web.query.consul.", dns.TypeA, node + service, node + `query_prefix "" { policy = "write" }`},
		{"find-web.query.consul.", dns.TypeSRV, node + service, service},
		{"1.0.0.127.in-addr.arpa.", dns.TypePTR, node, service},
		{"6.6.6.10.in-addr.arpa.", dns.TypePTR, node + service, node},
	} {
		label := r.name + " " + dns.TypeToString[r.kind]
		answers := func(secret string) int {
			t.Helper()
			s.must("PUT", "/v1/agent/token/dns", `{"Token": "`+secret+`"}`)
			m := s.dig(r.name, r.kind)
			for _, rr := range m.Answer {
				if rr.Header().Rrtype == dns.TypeSOA {
					return 0
				}
			}
			return len(m.Answer) + len(m.Extra)
		}
		exact, accessor := s.token(r.rules, 0)
		if n := answers(exact); n == 0 {
			t.Errorf("%s: no records with the required permissions", label)
		}
		insufficient, _ := s.token(r.insufficient, 0)
		for caller, secret := range map[string]string{"no token": "", "a wrong token": unknownID, "an insufficient token": insufficient} {
			if n := answers(secret); n != 0 {
				t.Errorf("%s: %s gets %d records", label, caller, n)
			}
		}
		row := *aclstore.Tokens.Get(s.server.Raft.DB().Read(), accessor)
		row.ExpirationTime = acl.TimestampOf(time.Now().Add(-time.Second)) // the API rejects such a short expiration
		if _, err := s.server.Raft.Apply(timeoutCtx(t), &aclstore.SetToken{Token: row}); err != nil {
			t.Fatal(err)
		}
		if n := answers(exact); n != 0 {
			t.Errorf("%s: an expired token gets %d records", label, n)
		}
		revoked, revokedAccessor := s.token(r.rules, 0)
		answers(revoked) // puts the token in the cache
		s.must("DELETE", "/v1/acl/token/"+revokedAccessor, "")
		if n := answers(revoked); n != 0 {
			t.Errorf("%s: a revoked token gets %d records", label, n)
		}
	}
}
