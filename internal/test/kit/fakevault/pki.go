package fakevault

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// backdate is how long before now a certificate becomes valid.
const backdate = 30 * time.Second

// encode omits the final newline, as Vault does.
func encode(kind string, der []byte) string {
	return strings.TrimSpace(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
}

func badRequest(err error) response { return failure(http.StatusBadRequest, err.Error()) }

func (r request) duration(field string) time.Duration {
	d, _ := time.ParseDuration(r.text(field))
	return d
}

func (r request) der(field string) []byte {
	block, _ := pem.Decode([]byte(r.text(field)))
	if block == nil {
		return nil
	}
	return block.Bytes
}

// names returns the requested subject and URI.
func (r request) names() *x509.CertificateRequest {
	names := &x509.CertificateRequest{Subject: pkix.Name{CommonName: r.text("common_name")}}
	uri, err := url.Parse(r.text("uri_sans"))
	if err == nil && uri.Scheme != "" {
		names.URIs = []*url.URL{uri}
	}
	return names
}

func (r request) csr() (*x509.CertificateRequest, error) {
	csr, err := x509.ParseCertificateRequest(r.der("csr"))
	if err != nil {
		return nil, err
	}
	return csr, csr.CheckSignature()
}

func (m *mount) generateKey(r request) (signer crypto.Signer, err error) {
	name := r.text("key_name")
	for _, k := range m.keys {
		if name != "" && k.name == name {
			return nil, errors.New("key name already in use")
		}
	}
	bits, _ := r.body["key_bits"].(float64)
	curve := map[float64]elliptic.Curve{0: elliptic.P256(), 224: elliptic.P224(), 256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}[bits]
	switch {
	case r.text("key_type") == "rsa":
		signer, err = rsa.GenerateKey(rand.Reader, max(int(bits), 2048))
	case r.text("key_type") == "ec" && curve != nil:
		signer, err = ecdsa.GenerateKey(curve, rand.Reader)
	default:
		err = fmt.Errorf("unsupported key type %q with %v bits", r.text("key_type"), bits)
	}
	if err == nil {
		m.keys[m.vault.newID("key")] = key{name: name, signer: signer}
	}
	return signer, err
}

// template copies all names of a CSR, as Vault does.
func template(csr *x509.CertificateRequest, ttl time.Duration) *x509.Certificate {
	id := sha1.Sum(csr.RawSubjectPublicKeyInfo)
	return &x509.Certificate{
		Subject: csr.Subject, URIs: csr.URIs, DNSNames: csr.DNSNames, IPAddresses: csr.IPAddresses, EmailAddresses: csr.EmailAddresses,
		NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(ttl), PublicKey: csr.PublicKey, SubjectKeyId: id[:],
	}
}

func caTemplate(csr *x509.CertificateRequest, ttl time.Duration) *x509.Certificate {
	cert := template(csr, ttl)
	cert.IsCA, cert.BasicConstraintsValid, cert.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	return cert
}

func (m *mount) generateRoot(r request) response {
	signer, err := m.generateKey(r)
	if err != nil {
		return badRequest(err)
	}
	names := r.names()
	names.RawSubjectPublicKeyInfo, err = x509.MarshalPKIXPublicKey(signer.Public())
	if err != nil {
		return badRequest(err)
	}
	root := caTemplate(names, min(r.duration("ttl"), cmp.Or(m.maxRootTTL, r.duration("ttl"))))
	der, err := x509.CreateCertificate(rand.Reader, root, root, signer.Public(), signer)
	if err != nil {
		return badRequest(err)
	}
	root, err = x509.ParseCertificate(der)
	if err != nil {
		return badRequest(err)
	}
	m.addIssuer(root)
	return data(object{"certificate": encode("CERTIFICATE", der)})
}

func (m *mount) generateCSR(r request) response {
	signer := m.keys[r.text("key_ref")].signer
	if signer == nil {
		var err error
		signer, err = m.generateKey(r)
		if err != nil {
			return badRequest(err)
		}
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, r.names(), signer)
	if err != nil {
		return badRequest(err)
	}
	return data(object{"csr": encode("CERTIFICATE REQUEST", der)})
}

func (m *mount) setSigned(r request) response {
	for block, rest := pem.Decode([]byte(r.text("certificate"))); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return badRequest(err)
		}
		m.addIssuer(cert)
	}
	return data(object{})
}

func (m *mount) signLeaf(issuerID, roleName string, r request) response {
	role := m.roles[roleName]
	if role == nil {
		return failure(http.StatusBadRequest, "unknown role: "+roleName)
	}
	csr, err := r.csr()
	if err != nil {
		return badRequest(err)
	}
	for _, name := range csr.DNSNames {
		if role["enforce_hostnames"] != false && strings.Contains(name, "_") {
			return failure(http.StatusBadRequest, "subject alternate name "+name+" not allowed by this role")
		}
	}
	ttl := r.duration("ttl")
	if limit, _ := role["max_ttl"].(float64); limit > 0 {
		ttl = min(ttl, time.Duration(limit)*time.Second)
	}
	leaf := template(csr, ttl)
	leaf.Subject = pkix.Name{CommonName: csr.Subject.CommonName}
	leaf.KeyUsage = x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageKeyAgreement
	leaf.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if i, ok := m.issuers[issuerID]; ok && leaf.NotAfter.After(i.cert.NotAfter) {
		return failure(http.StatusBadRequest, "cannot satisfy request: the TTL would end after the CA certificate expires")
	}
	if role["no_store"] != true {
		m.stored++
	}
	return m.sign(issuerID, leaf)
}

func (m *mount) signIntermediate(issuerID string, r request) response {
	csr, err := r.csr()
	if err != nil {
		return badRequest(err)
	}
	names := r.names()
	names.PublicKey, names.RawSubjectPublicKeyInfo = csr.PublicKey, csr.RawSubjectPublicKeyInfo
	cert := caTemplate(names, r.duration("ttl"))
	if length, ok := r.body["max_path_length"].(float64); ok {
		cert.MaxPathLen, cert.MaxPathLenZero = int(length), length == 0
	}
	if i, ok := m.issuers[issuerID]; ok && cert.NotAfter.After(i.cert.NotAfter) {
		cert.NotAfter = i.cert.NotAfter
	}
	return m.sign(issuerID, cert)
}

func (m *mount) signSelfIssued(issuerID string, r request) response {
	cert, err := x509.ParseCertificate(r.der("certificate"))
	if err != nil {
		return badRequest(err)
	}
	if !cert.IsCA || !bytes.Equal(cert.RawIssuer, cert.RawSubject) {
		return failure(http.StatusBadRequest, "given certificate is not a self-issued CA certificate")
	}
	cert.SignatureAlgorithm = x509.UnknownSignatureAlgorithm
	return m.sign(issuerID, cert)
}

func (m *mount) sign(issuerID string, cert *x509.Certificate) response {
	i := m.issuers[issuerID]
	if i.keyID == "" {
		return unknownIssuer(issuerID)
	}
	if i.revoked {
		return failure(http.StatusInternalServerError, "requested usage issuing-certificates for issuer "+issuerID+" but only had usage read-only")
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, i.cert, cert.PublicKey, m.keys[i.keyID].signer)
	if err != nil {
		return badRequest(err)
	}
	return data(object{"certificate": encode("CERTIFICATE", der)})
}
