package ca

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// The built-in provider builds each certificate from validated values. Vault copies names from the CSR, so the whole CSR must be
// valid before Vault sees it, and the certificate is checked afterwards.

// Object identifiers from RFC 5280.
const (
	oidCommonName       = "2.5.4.3"
	oidKeyUsage         = "2.5.29.15"
	oidSubjectAltName   = "2.5.29.17"
	oidBasicConstraints = "2.5.29.19"
	oidExtKeyUsage      = "2.5.29.37"
)

// Tags of GeneralName in RFC 5280.
const (
	tagDNSName = 2
	tagURI     = 6
	tagIP      = 7
)

// adoptNames validates everything in a leaf's CSR that its caller has not, and puts the CSR's URI and common name in the template.
// id builds the authorized SPIFFE ID.
func (s *Signer) adoptNames(tx *state.Tx, t *x509.Certificate, csr *x509.CertificateRequest, id func(domain string) *url.URL) error {
	got, want := csr.URIs[0], t.URIs[0]
	if SubjectOf(want).Node != "" && (isPlaceholder(got.Host) || csrDomain(tx, got.Host) == got.Host) {
		want = id(got.Host)
	}
	if got.String() != want.String() {
		return rpc.Errorf(rpc.Invalid, "CSR must be for the URI %q, but is for %q", want, got)
	}
	if err := s.checkSubject(csr); err != nil {
		return rpc.Errorf(rpc.Invalid, "CSR: %v", err)
	}
	for _, extension := range csr.Extensions {
		if err := checkExtension(extension); err != nil {
			return rpc.Errorf(rpc.Invalid, "CSR: %v", err)
		}
	}
	t.URIs, t.Subject.CommonName = []*url.URL{want}, csr.Subject.CommonName
	return nil
}

// checkSubject allows only a common name that would be valid as a DNS SAN, because some TLS clients take it for one.
func (s *Signer) checkSubject(csr *x509.CertificateRequest) error {
	for i, attribute := range csr.Subject.Names {
		if i > 0 || attribute.Type.String() != oidCommonName {
			return fmt.Errorf("the subject may have only a common name, but is %q", csr.Subject)
		}
	}
	name := csr.Subject.CommonName
	if name == "" || slices.Contains(csr.DNSNames, name) {
		return nil
	}
	checked := name
	if rest, ok := strings.CutPrefix(name, "server.svc.default."); ok { // Consul 1.7.3's name for a service called "server"
		checked = "service.svc.default." + rest
	}
	if strings.Contains(name, "@") || !s.allowsDNSName(checked) {
		return fmt.Errorf("the common name cannot be %q", name)
	}
	return nil
}

// checkExtension allows the extensions of a leaf certificate. Vault takes the key usages from its role.
func checkExtension(e pkix.Extension) error {
	switch e.Id.String() {
	case oidKeyUsage, oidExtKeyUsage:
		return nil
	case oidSubjectAltName:
		return checkSANTypes(e.Value)
	case oidBasicConstraints:
		var constraints struct {
			IsCA bool `asn1:"optional"`
		}
		if _, err := asn1.Unmarshal(e.Value, &constraints); err != nil || constraints.IsCA {
			return errors.New("a leaf certificate cannot be a CA")
		}
		return nil
	}
	return fmt.Errorf("the extension %s is not allowed", e.Id)
}

// checkSANTypes rejects email SANs, and the kinds that package x509 skips.
func checkSANTypes(der []byte) error {
	var names []asn1.RawValue
	if rest, err := asn1.Unmarshal(der, &names); err != nil || len(rest) > 0 {
		return errors.New("the SAN extension is malformed")
	}
	for _, name := range names {
		if name.Class != asn1.ClassContextSpecific || name.IsCompound || !slices.Contains([]int{tagDNSName, tagURI, tagIP}, name.Tag) {
			return errors.New("only URI, DNS and IP SANs are allowed")
		}
	}
	return nil
}

// checkIssued returns the first certificate in text if it has the issuer's signature, the CSR's key, and exactly the template's names.
func checkIssued(text string, issuer, t *x509.Certificate, csr *x509.CertificateRequest) (string, error) {
	cert, err := pki.ParseCertificate(text)
	if err != nil {
		return "", err
	}
	for _, e := range cert.Extensions {
		if e.Id.String() == oidSubjectAltName && checkSANTypes(e.Value) != nil {
			return "", errors.New("it has a SAN that is no URI, DNS name or IP address")
		}
	}
	missesUsage := func(usage x509.ExtKeyUsage) bool { return !slices.Contains(cert.ExtKeyUsage, usage) }
	switch got, want := namesOf(cert), namesOf(t); {
	case cert.CheckSignatureFrom(issuer) != nil:
		return "", fmt.Errorf("its issuer is not the stored certificate %q", issuer.Subject)
	case !slices.Equal(cert.RawSubjectPublicKeyInfo, csr.RawSubjectPublicKeyInfo):
		return "", errors.New("it is for another key")
	case cert.IsCA != t.IsCA || (t.IsCA && !cert.MaxPathLenZero):
		return "", errors.New("it has other basic constraints")
	case !slices.Equal(got, want):
		return "", fmt.Errorf("it has the names %q instead of %q", got, want)
	case slices.ContainsFunc(t.ExtKeyUsage, missesUsage):
		return "", errors.New("it is not valid for both TLS clients and servers")
	}
	return pki.EncodeCertificate(cert.Raw), nil
}

// namesOf returns a certificate's common name and SANs as a sorted set.
func namesOf(cert *x509.Certificate) []string {
	names := []string{"CN:" + cert.Subject.CommonName}
	for _, id := range cert.URIs {
		names = append(names, "URI:"+id.String())
	}
	for _, name := range cert.DNSNames {
		names = append(names, "DNS:"+strings.ToLower(name))
	}
	for _, ip := range cert.IPAddresses {
		names = append(names, "IP:"+ip.String())
	}
	slices.Sort(names)
	return slices.Compact(names)
}
