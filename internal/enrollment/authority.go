package enrollment

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

const (
	caLifetime = 3650 * 24 * time.Hour
	backdate   = 24 * time.Hour // allows for clock skew, and for a hardware clock in local time
)

// NewAuthority generates the CA of a new cluster.
func NewAuthority(s Settings) (*Authority, error) {
	s, err := s.normalized()
	if err != nil {
		return nil, err
	}
	ca, err := s.newCA()
	if err != nil {
		return nil, err
	}
	return &Authority{Settings: s, Active: ca, Chain: []string{ca.Cert}}, nil
}

func (s Settings) normalized() (_ Settings, err error) {
	s.Datacenter, s.Domain, s.Lifetime = strings.ToLower(s.Datacenter), foldName(s.Domain), cmp.Or(s.Lifetime, DefaultLifetime)
	if s.Lifetime < MinLifetime || s.Lifetime > MaxLifetime {
		return s, rpc.Errorf(rpc.Invalid, "the certificate lifetime must be between %s and %s", MinLifetime, MaxLifetime)
	}
	if strings.Contains(s.Datacenter, ".") || !isDNSName(ServerName(s.Datacenter, s.Domain)) {
		return s, rpc.Errorf(rpc.Invalid, "datacenter %q and domain %q do not form a DNS name", s.Datacenter, s.Domain)
	}
	if s.ServerNames, err = normalizeNames(s.ServerNames, false); err != nil {
		return s, err
	}
	s.Domains, err = normalizeNames(s.Domains, false)
	return s, err
}

// newCA generates a CA with a name constraint, because browsers import it.
func (s Settings) newCA() (CA, error) {
	names := distinct([]string{s.Domain, "localhost"}, s.Domains, s.ServerNames)
	pair, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: caLifetime, Backdate: backdate, Names: names})
	return CA{Cert: string(pair.Cert), Key: string(pair.Key)}, err
}

// Roots returns the CA certificates that agents trust, with the active one first.
func (a *Authority) Roots() []string {
	return slices.DeleteFunc([]string{a.Active.Cert, a.Next.Cert, a.Previous}, func(cert string) bool { return cert == "" })
}

// Revision identifies Roots. It is not ordered, so a rebuild from an older backup cannot confuse it.
func (a *Authority) Revision() string { return hash(strings.Join(a.Roots(), ""))[:16] }

// step returns the last step of an unfinished rotation, or "".
func (a *Authority) step() string {
	switch {
	case a.Next.Cert != "":
		return StepTrust
	case a.Previous != "":
		return StepSwitch
	}
	return ""
}

// Issue signs a host's certificate, and returns it with Roots, Revision and, for a server, Chain.
func (a *Authority) Issue(h *Host, csr string) (*Response, error) {
	key, err := parseCSR(csr)
	if err != nil {
		return nil, err
	}
	resp, _, err := a.issue(h, key, nil)
	return resp, err
}

// issue is Issue that leaves out the DNS names and addresses in reserved. It also returns the expiry time.
func (a *Authority) issue(h *Host, key crypto.PublicKey, reserved []string) (*Response, time.Time, error) {
	ca, err := a.Active.parse()
	if err != nil {
		return nil, time.Time{}, err
	}
	now, leaf := time.Now(), tlsconfig.AgentLeaf(h.Role, a.Settings.Datacenter, a.Settings.Domain)
	names := slices.DeleteFunc(a.Settings.namesOf(h), func(name string) bool { return slices.Contains(reserved, name) || !permits(ca.Leaf, name) })
	t := &x509.Certificate{
		Subject:  pkix.Name{CommonName: leaf.CommonName, OrganizationalUnit: []string{h.Node}},
		DNSNames: distinct(leaf.Names, names), IPAddresses: addressesOf(h, reserved),
		SerialNumber: serialAt(now), NotBefore: now.Add(-backdate), NotAfter: now.Add(a.Settings.Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: leaf.Usages, BasicConstraintsValid: true,
	}
	if t.NotAfter.After(ca.Leaf.NotAfter) { // so that expiry alerts also cover the CA
		t.NotAfter = ca.Leaf.NotAfter
	}
	resp := &Response{Roots: a.Roots(), Revision: a.Revision()}
	if resp.Certificate, err = pki.Sign(t, ca.Leaf, key, ca.PrivateKey); err != nil {
		return nil, time.Time{}, err
	}
	if h.Role == RoleServer {
		resp.Chain = slices.Clone(a.Chain)
	}
	return resp, t.NotAfter.Truncate(time.Second), nil
}

// serialAt returns a serial number that records the time of issue:
//
//	| 95 random bits | 64 bits of Unix seconds |
func serialAt(issued time.Time) *big.Int {
	random := pki.NewSerial().FillBytes(make([]byte, 16))[:12]
	return new(big.Int).SetBytes(binary.BigEndian.AppendUint64(random, uint64(issued.Unix())))
}

// issueTime returns the second in which enrollment signed a certificate. Those of 0.6.0 are backdated by one minute, and have a
// random serial number.
func issueTime(cert *x509.Certificate) time.Time {
	issued := cert.NotBefore.Add(backdate)
	if bytes.HasSuffix(cert.SerialNumber.Bytes(), binary.BigEndian.AppendUint64(nil, uint64(issued.Unix()))) {
		return issued
	}
	return cert.NotBefore.Add(time.Minute)
}

// LifetimeOf returns a certificate's validity period without the allowance for clock skew.
func LifetimeOf(cert *x509.Certificate) time.Duration { return cert.NotAfter.Sub(issueTime(cert)) }

func (c CA) parse() (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair([]byte(c.Cert), []byte(c.Key))
	if err != nil {
		return nil, fmt.Errorf("load the agent CA: %w", err)
	}
	return &pair, nil
}

// crossSign returns a certificate with the subject and key of root, signed by c.
func (c CA) crossSign(root string) (string, error) {
	ca, err := c.parse()
	if err != nil {
		return "", err
	}
	t, err := pki.ParseCertificate(root)
	if err != nil {
		return "", err
	}
	t.SerialNumber, t.AuthorityKeyId, t.SignatureAlgorithm = nil, nil, x509.UnknownSignatureAlgorithm
	return pki.Sign(t, ca.Leaf, t.PublicKey, ca.PrivateKey)
}
