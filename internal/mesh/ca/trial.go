package ca

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/tlsconfig"
)

// trialName is the service and node name in trial certificates. Their private keys are discarded.
const trialName = "lictor-ca-trial"

// Subjects describe the certificates that a datacenter issues, and so those that a trial requests.
type Subjects struct {
	Datacenter string
	Domain     string // the DNS domain
	Agents     bool   // auto_encrypt or auto_config issues certificates to client agents
}

// An unusableError means that the provider responded, but its role forbids a certificate, or the certificate is wrong or a peer
// would reject it. A retry has the same result.
type unusableError struct{ error }

func (e unusableError) Unwrap() error { return e.error }

// trial is the test of a CA's health. It signs a certificate for a service, and one for a client agent if agents is set, and
// verifies them as a peer would. The state may be the stored one or a prospective one. A trial stores nothing, and is exempt from
// the signing rate limit.
func (s *Service) trial(ctx context.Context, c *caState, agents bool) error {
	if c.issuer == nil {
		return errors.New("the CA has no signing certificate with a key")
	}
	run := func() error { return s.signTrials(ctx, c, agents) }
	if c.config.vault != nil {
		return (&vaultCA{s, c.config}).trial(ctx, c.issuer, agents, run)
	}
	return run()
}

func (s *Service) signTrials(ctx context.Context, c *caState, agents bool) error {
	datacenter := s.Subjects.Datacenter
	service := func(domain string) *url.URL { return ServiceID(domain, datacenter, trialName) }
	if err := s.signTrial(ctx, c, &x509.CertificateRequest{}, service); err != nil {
		return fmt.Errorf("trial certificate for a service: %w", err)
	}
	if !agents {
		return nil
	}
	names := &x509.CertificateRequest{DNSNames: []string{"localhost", "client." + datacenter + "." + tlsconfig.Domain(s.Subjects.Domain)},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}}
	if err := s.signTrial(ctx, c, names, func(domain string) *url.URL { return AgentID(domain, datacenter, trialName) }); err != nil {
		return fmt.Errorf("trial certificate for a client agent: %w", err)
	}
	return nil
}

func (s *Service) signTrial(ctx context.Context, c *caState, names *x509.CertificateRequest, id func(domain string) *url.URL) error {
	names.URIs = []*url.URL{id(TrustDomain(c.root.ExternalTrustDomain))}
	text, _, err := newRequest(names)
	if err != nil {
		return err
	}
	csr, err := parseCSR(string(text))
	if err != nil {
		return err
	}
	signed, err := (&Signer{Service: s}).issueWith(ctx, s.Log.DB().ReadUnwatched(), c, csr, id)
	if err != nil {
		return err
	}
	presented, err := pki.ParseChain(signed.chain)
	if err != nil {
		return err
	}
	trusted, err := pki.ParseChain(c.root.RootCert)
	if err == nil {
		err = verifyAsPeer(presented, trusted)
	}
	if err != nil {
		return unusableError{fmt.Errorf("peers would reject it: %w", err)}
	}
	return nil
}

// verifyAsPeer verifies a leaf and its intermediates for TLS clients and servers. trusted is a root, followed by the chain above
// it. The constraints of that chain apply as far as it is unbroken and valid, because Envoy enforces them.
func verifyAsPeer(presented, trusted []*x509.Certificate) error {
	if len(trusted) == 0 {
		return errors.New("the root has no certificate")
	}
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: time.Now().Add(clockSkew)}
	for _, cert := range presented[1:] {
		opts.Intermediates.AddCert(cert)
	}
	for len(trusted) > 1 && issues(trusted[1], trusted[0]) && opts.CurrentTime.Before(trusted[1].NotAfter) {
		opts.Intermediates.AddCert(trusted[0])
		trusted = trusted[1:]
	}
	opts.Roots.AddCert(trusted[0])
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		opts.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := presented[0].Verify(opts); err != nil {
			return err
		}
	}
	return nil
}

// checkChange runs a trial of the state that a transition to this root and key would store.
//
// Agent certificates count only if an operator selects another root or mount. Otherwise a CA that already fails for agents could
// get neither new credentials nor a new intermediate, and would stop signing for services too.
func (s *Service) checkChange(ctx context.Context, current *caState, next *transition, root *Root, key string) error {
	issuer, err := root.Issuer(key)
	if err != nil {
		return err
	}
	moves := next.configures && current.root != nil && (current.root.ID != root.ID || current.config.mount() != next.config.mount())
	if err := s.trial(ctx, &caState{root: root, issuer: issuer, config: next.config}, s.Subjects.Agents && moves); err != nil {
		return fmt.Errorf("the CA was not changed, because it could not sign afterwards: %w", err)
	}
	return nil
}

// mount returns the path of Vault's intermediate mount, or "" for the built-in provider.
func (f *providerConfig) mount() string {
	if f.vault == nil {
		return ""
	}
	return strings.Trim(f.vault.IntermediatePKIPath, "/")
}
