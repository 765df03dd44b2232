package controller

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"lictor/internal/foundation/pki"
)

const (
	caCertKey = "ca.crt"
	caKeyKey  = "ca.key"

	certificateLifetime = 365 * 24 * time.Hour
	caLifetime          = 10 * certificateLifetime
	clockSkew           = time.Hour
)

// A certificate is an agent certificate that the controller issues into a Secret. Agents reload the files without a restart.
type certificate struct {
	Secret      string
	DNSNames    []string
	IPAddresses []net.IP // besides 127.0.0.1
}

// renewCA creates or renews the CA in the credentials. A renewal keeps the key and the subject, so that the old and the new
// CA certificates verify the same agents.
func renewCA(credentials secretData, now time.Time) error {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Lictor Agent CA"},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(caLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
	var key crypto.Signer
	var err error
	if len(credentials[caCertKey]) == 0 && len(credentials[caKeyKey]) == 0 {
		var keyPEM string
		key, keyPEM, err = pki.NewPKCS8Key()
		credentials[caKeyKey] = []byte(keyPEM)
	} else {
		var ca *x509.Certificate
		ca, key, err = parsePair(credentials[caCertKey], credentials[caKeyKey])
		if err == nil && !dueForRenewal(ca, now) {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("load the CA: %w", err)
	}
	cert, err := pki.Sign(template, template, key.Public(), key)
	credentials[caCertKey] = []byte(cert)
	return err
}

// renew issues the certificate into data, unless data has a current one from the same CA with the same names.
func (c certificate) renew(data, credentials secretData, now time.Time) error {
	ca, caKey, err := parsePair(credentials[caCertKey], credentials[caKeyKey])
	if err != nil {
		return err
	}
	data[caCertKey] = credentials[caCertKey]
	old, _, err := parsePair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	addresses := append([]net.IP{net.IPv4(127, 0, 0, 1)}, c.IPAddresses...)
	if err == nil && !dueForRenewal(old, now) && slices.Equal(old.DNSNames, c.DNSNames) &&
		slices.EqualFunc(old.IPAddresses, addresses, net.IP.Equal) && old.CheckSignatureFrom(ca) == nil {
		return nil
	}
	key, keyPEM, err := pki.NewPKCS8Key()
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: c.Secret},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(certificateLifetime),
		DNSNames:    c.DNSNames,
		IPAddresses: addresses,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	cert, err := pki.Sign(template, ca, key.Public(), caKey)
	data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey] = []byte(cert), []byte(keyPEM)
	return err
}

// dueForRenewal reports whether less than a third of the lifetime remains, which is before agents warn.
func dueForRenewal(cert *x509.Certificate, now time.Time) bool {
	return cert.NotAfter.Sub(now) < cert.NotAfter.Sub(cert.NotBefore)/3
}

func parsePair(certPEM, keyPEM []byte) (*x509.Certificate, crypto.Signer, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, nil, err
	}
	return pair.Leaf, pair.PrivateKey.(crypto.Signer), nil
}
