package autoconfig

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
)

// sans returns the DNS and IP SANs to request.
func (ac *Client) sans() (names []string, ips []net.IP) {
	names, addresses := ac.cfg.Auto.Encrypt.DNSSAN, ac.cfg.Auto.Encrypt.IPSAN
	if c := &ac.cfg.Auto.Config; c.Enabled {
		names, addresses = c.DNSSANs, c.IPSANs
	}
	ips = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, text := range addresses {
		ips = append(ips, net.ParseIP(text))
	}
	return append([]string{"localhost", "client." + ac.cfg.Datacenter + "." + tlsconfig.Domain(ac.cfg.Domain)}, names...), ips
}

// matches reports whether a certificate has exactly the configured node, datacenter and SANs.
func (ac *Client) matches(leaf *x509.Certificate) bool {
	return leaf.URIs[0].Path == ca.AgentID("", ac.cfg.Datacenter, ac.cfg.NodeName).Path &&
		slices.Equal(sanSet(leaf.DNSNames, leaf.IPAddresses), sanSet(ac.sans()))
}

func sanSet(names []string, ips []net.IP) []string {
	var set []string
	for _, name := range names {
		set = append(set, "DNS:"+strings.ToLower(name))
	}
	for _, ip := range ips {
		set = append(set, "IP:"+ip.String())
	}
	slices.Sort(set)
	return slices.Compact(set)
}

// A signFunc sends a CSR in PEM to a server.
type signFunc func(csr string) (*response, error)

// obtain requests a certificate. The first CSR has a placeholder for the trust domain, which every server accepts. Vault copies it
// into the certificate, so under name constraints a second CSR names the trust domain that the first response revealed.
func (ac *Client) obtain(sign signFunc) (*response, error) {
	resp, cert, err := ac.obtainIn(ca.PlaceholderDomain, sign)
	if err != nil {
		return nil, err
	}
	if domain := constrainedDomain(resp); domain != "" && cert.Pair.Leaf.URIs[0].Host == ca.PlaceholderDomain {
		second, secondCert, err := ac.obtainIn(domain, sign)
		if err == nil {
			resp, cert = second, secondCert
		} else if verify(cert) != nil {
			return nil, err
		}
	}
	err = verify(cert)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.CANotAuthorizedForThisName {
		return nil, fmt.Errorf("the name constraints of the mesh CA must allow every name in the agent's certificate: %w", err)
	}
	if err != nil { // the servers may still accept it, for example if this agent's clock is wrong
		ac.cfg.Log.Warn("the agent's new certificate does not verify against the mesh CA; servers may reject it", "error", err)
	}
	return resp, nil
}

// obtainIn requests a certificate for a new private key in a trust domain.
func (ac *Client) obtainIn(domain string, sign signFunc) (*response, *tlsconfig.AutoCert, error) {
	names, ips := ac.sans()
	csr, key, err := ca.NewRequest(domain, ac.cfg.Datacenter, ac.cfg.NodeName, names, ips)
	if err != nil {
		return nil, nil, err
	}
	resp, err := sign(string(csr))
	if err != nil {
		return nil, nil, err
	}
	resp.Key = string(key)
	cert, err := resp.granted()
	return resp, cert, err
}

var oidNameConstraints = asn1.ObjectIdentifier{2, 5, 29, 30}

// constrainedDomain returns the trust domain of the nearest issuer that names one, or "" if no CA in the response has name constraints.
// Every kind of constraint counts, because some TLS libraries apply DNS constraints to the host of a URI.
func constrainedDomain(resp *response) string {
	var domain string
	var constrained bool
	for _, text := range append([]string{resp.Cert}, resp.Roots...) {
		certs, _ := tlsconfig.Parse([]byte(text)) // verify reports a malformed chain
		for _, cert := range certs {
			for _, e := range cert.Extensions {
				constrained = constrained || e.Id.Equal(oidNameConstraints)
			}
			if domain == "" && cert.IsCA && len(cert.URIs) > 0 && cert.URIs[0].Scheme == "spiffe" {
				domain = cert.URIs[0].Host
			}
		}
	}
	if !constrained {
		return ""
	}
	return domain
}

// verify checks a certificate as a server does during the TLS handshake.
func verify(cert *tlsconfig.AutoCert) error {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, root := range cert.Roots {
		options.Roots.AddCert(root)
	}
	for _, der := range cert.Pair.Certificate[1:] {
		intermediate, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		options.Intermediates.AddCert(intermediate)
	}
	_, err := cert.Pair.Leaf.Verify(options)
	return err
}
