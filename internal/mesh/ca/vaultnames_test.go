package ca_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net"
	"net/url"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/test/kit/fakevault"
)

func csrFor(t *testing.T, uri string, request *x509.CertificateRequest) string {
	id, err := url.Parse(uri)
	noError(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	noError(t, err)
	request.URIs = []*url.URL{id}
	der, err := x509.CreateCertificateRequest(rand.Reader, request, key)
	noError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

func TestCSRRulesForVault(t *testing.T) {
	withVault(t, func(t *testing.T, v *fakevault.Vault) {
		d := startDatacenter(t, v, nil, "vault", vaultConfig(v, nil))
		domain, signer := d.roots().TrustDomain, ca.NewSigner(d.ca, true, "dc1", "consul")
		web, agent := ca.ServiceID(domain, "dc1", "web").String(), func(host string) string { return ca.AgentID(host, "dc1", "n").String() }
		type request = x509.CertificateRequest
		named := func(name string) request { return request{Subject: pkix.Name{CommonName: name}} }
		extended := func(last int, value any) request {
			der, err := asn1.Marshal(value)
			noError(t, err)
			return request{ExtraExtensions: []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, last}, Value: der}}}
		}
		otherName := []asn1.RawValue{{Class: asn1.ClassContextSpecific, Tag: 6, Bytes: []byte(web)}, {Class: asn1.ClassContextSpecific, IsCompound: true}}
		for name, c := range map[string]struct {
			uri   string
			csr   request
			valid bool
		}{
			"service":                     {uri: web, valid: true},
			"name that is escaped":        {uri: ca.ServiceID(domain, "dc1", "a b/c").String(), valid: true},
			"ingress gateway":             {web, request{DNSNames: []string{"*.ingress.consul"}, IPAddresses: []net.IP{net.IPv6loopback}}, true},
			"mesh gateway":                {uri: "spiffe://" + domain + "/gateway/mesh/dc/dc1", valid: true},
			"common name of Consul 1.7.3": {web, named("server.svc.default.11111111.consul"), true},
			"agent":                       {uri: agent(domain), valid: true},
			"Lictor's placeholder":        {uri: agent("dummy.trustdomain"), valid: true},
			"Consul's placeholder":        {uri: agent("unknown"), valid: true},
			"agent of another domain":     {uri: agent("other.consul")},
			"service with a placeholder":  {uri: ca.ServiceID("unknown", "dc1", "web").String()},
			"other datacenter":            {uri: ca.ServiceID(domain, "dc2", "web").String()},
			"upper-case domain":           {uri: ca.ServiceID(strings.ToUpper(domain), "dc1", "web").String()},
			"other encoding":              {uri: strings.TrimSuffix(web, "web") + "w%65b"},
			"query":                       {uri: "spiffe://" + domain + "/gateway/mesh/dc/dc1?a"},
			"empty query":                 {uri: web + "?"},
			"fragment":                    {uri: "spiffe://" + domain + "/gateway/mesh/dc/dc1#a"},
			"user":                        {uri: "spiffe://a@" + domain + "/gateway/mesh/dc/dc1"},
			"server's DNS name":           {uri: web, csr: request{DNSNames: []string{"server.dc1.consul"}}},
			"email":                       {uri: web, csr: request{EmailAddresses: []string{"a@example.com"}}},
			"server's common name":        {uri: web, csr: named("server.dc1.consul")},
			"wildcard common name":        {uri: web, csr: named("*.dc1.consul")},
			"email as the common name":    {uri: web, csr: named("a@example.com")},
			"organization":                {uri: web, csr: request{Subject: pkix.Name{Organization: []string{"admins"}}}},
			"CA constraint":               {uri: web, csr: extended(19, struct{ IsCA bool }{true})},
			"other extension":             {uri: web, csr: extended(32, []int{})},
			"other kind of SAN":           {uri: web, csr: extended(17, otherName)},
		} {
			before := v.Requests("sign/leaf-cert")
			signed, err := signer.SignCSR(t.Context(), acl.AllowAll(), &ca.CSRRequest{CSR: csrFor(t, c.uri, &c.csr)})
			if !c.valid {
				if rpc.CodeOf(err) != rpc.Invalid || v.Requests("sign/leaf-cert") != before {
					t.Errorf("%s: not refused before Vault saw it: %v", name, err)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			leaf := parseChain(t, signed.Chain)[0]
			if leaf.URIs[0].String() != c.uri || ca.IsAgent(leaf, domain) != strings.Contains(c.uri, "/agent/") {
				t.Errorf("%s: URI %s, IsAgent %t", name, leaf.URIs[0], ca.IsAgent(leaf, domain))
			}
		}
	})
}
