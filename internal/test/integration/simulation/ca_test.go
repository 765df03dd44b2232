package simulation

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/mesh/ca"
	"lictor/internal/test/kit/fakevault"
)

const (
	vaultAddress = "192.0.2.82:8200"
	// signingBound adds the delay of a Vault login, or of an agent's next renewal, to propagationBound.
	signingBound = 2 * propagationBound
)

// A caModel is what the clients know about the primary datacenter's CA.
type caModel struct {
	vault       *fakevault.Vault
	trustDomain string

	mu     sync.Mutex          // guards listed
	listed map[string]*ca.Root // every root that was ever listed, by ID
}

func (s *simulation) setUpCA() {
	s.ca.vault, s.ca.listed = fakevault.New(s), map[string]*ca.Root{}
	address := netip.MustParseAddrPort(vaultAddress)
	listener, err := s.Net.Host(address.Addr().String()).Listen(address)
	if err != nil {
		s.Fatal(err)
	}
	server := &http.Server{Handler: s.ca.vault}
	go server.Serve(listener)
	s.Cleanup(func() { server.Close() })
	var roots ca.Roots
	if !s.mustRequest(s.nodes[0], "GET", "/v1/connect/ca/roots", "").decode(&roots) || roots.TrustDomain == "" {
		s.Fatal("the CA has no trust domain")
	}
	s.ca.trustDomain = roots.TrustDomain
	s.mustRequest(s.nodes[0], "PUT", "/v1/connect/ca/configuration", s.vaultConfig())
}

// vaultConfig returns a CA configuration with a new root.
func (s *simulation) vaultConfig() string {
	return fmt.Sprintf(`{"Provider": "vault", "Config": {"Address": "http://%s", "RootPKIPath": "root-%s", "IntermediatePKIPath": "intermediate",
		"AuthMethod": {"Type": "approle", "Params": {"role_id": %q, "secret_id": %q}}}}`, vaultAddress, s.unique(), fakevault.RoleID, fakevault.SecretID)
}

// readRoots returns a datacenter's current roots.
func (s *simulation) readRoots(p *process, dc string) ([]*ca.Root, error) {
	var roots ca.Roots
	if r := p.request("GET", "/v1/connect/ca/roots?consistent&dc="+dc, ""); !r.decode(&roots) {
		return nil, fmt.Errorf("read the roots: %w", r.err())
	}
	if dc == primary {
		s.require(leafIsValid, roots.TrustDomain == s.ca.trustDomain, "the trust domain is %q, was %q", roots.TrustDomain, s.ca.trustDomain)
	}
	s.ca.mu.Lock()
	defer s.ca.mu.Unlock()
	for _, root := range roots.Roots {
		s.ca.listed[root.ID] = root
	}
	return roots.Roots, nil
}

func (m *caModel) everListed() []*ca.Root {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.listed))
}

// verify checks a certificate as a proxy does.
func (m *caModel) verify(leaf *ca.Leaf, roots []*ca.Root) error {
	pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	if err != nil {
		return err
	}
	if ids := pair.Leaf.URIs; len(ids) != 1 || ids[0].Host != m.trustDomain || !strings.HasSuffix(ids[0].Path, "/svc/"+leaf.Service) {
		return fmt.Errorf("the certificate of %s is for %v", leaf.Service, ids)
	}
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	for _, root := range roots {
		opts.Roots.AppendCertsFromPEM([]byte(root.RootCert))
	}
	opts.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
	_, err = pair.Leaf.Verify(opts)
	return err
}

// requestLeaf checks a certificate from an agent of the primary datacenter, which may not know of a removal yet.
func (c *client) requestLeaf(*process, string) bool {
	p, leaf := c.anyLocalAgent().process.Load(), new(ca.Leaf)
	if !p.request("GET", fmt.Sprint("/v1/agent/connect/ca/leaf/mesh-", c.rng.IntN(3)), "").decode(leaf) {
		return false
	}
	err := c.ca.verify(leaf, c.ca.everListed())
	if err != nil {
		// The root may be new. A restore can drop it before anyone has read it.
		if _, err := c.readRoots(p, primary); err != nil || c.restored() {
			return false
		}
		err = c.ca.verify(leaf, c.ca.everListed())
	}
	c.require(leafIsValid, err == nil, "%s at %s: %v", leaf.Service, p.node.Name, err)
	return true
}

// signs requires that an agent returns a certificate under the primary datacenter's current roots.
func (s *simulation) signs(n *node, service string) error {
	var leaf ca.Leaf
	if r := n.request("GET", "/v1/agent/connect/ca/leaf/"+service, ""); !r.decode(&leaf) {
		return fmt.Errorf("request a certificate: %w", r.err())
	}
	roots, err := s.readRoots(n.process.Load(), primary)
	if err != nil {
		return err
	}
	return s.ca.verify(&leaf, roots)
}

// manageCA rotates the root, removes roots and seals Vault. After each step, cached and new certificates must work.
func (c *client) manageCA() {
	for c.pause(3*time.Second, 15*time.Second) {
		p := c.anyLocalAgent().process.Load()
		switch c.rng.IntN(4) {
		case 0:
			c.ca.vault.Seal(true)
			c.history.remark("Vault is sealed")
			c.rotateCA(p)
			c.pause(0, 20*time.Second)
			c.ca.vault.Seal(false)
			c.history.remark("Vault is unsealed")
		case 1:
			c.removeRoots(p)
		default:
			c.rotateCA(p)
		}
		n, fresh := c.anyLocalAgent(), "mesh-new-"+c.unique()
		c.insist(expectation{guarantee: signingResumes, subject: "leaf certificates", bound: signingBound}, n, func() error {
			return errors.Join(c.signs(n, "mesh-0"), c.signs(n, fresh))
		})
	}
}

func (c *client) rotateCA(p *process) {
	config := fmt.Sprintf(`{"Provider": "consul", "Config": {"PrivateKeyBits": %d}}`, pick(c.rng, []int{256, 256, 384}))
	if c.oneIn(2) {
		config = c.vaultConfig()
	}
	c.history.remark("configure the CA with %.60s: %v", config, p.request("PUT", "/v1/connect/ca/configuration", config).err())
}

// removeRoots forces out the inactive roots, oldest first.
func (c *client) removeRoots(p *process) {
	roots, _ := c.readRoots(p, primary)
	slices.SortFunc(roots, func(a, b *ca.Root) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) })
	for _, root := range roots {
		if !root.Active {
			c.history.remark("remove the root %s: %v", root.ID, p.request("DELETE", "/v1/operator/ca/roots/"+root.ID+"?force", "").err())
		}
	}
}

// caHasConverged requires that every agent gets a new certificate, and that no datacenter has a root that the primary has removed.
func (s *simulation) caHasConverged() error {
	if !s.has(meshCA) {
		return nil
	}
	calls := s.ca.vault.Destructive()
	s.require(vaultIsUnharmed, len(calls) == 0, "Vault received %q", calls)
	for _, n := range s.nodes {
		if err := s.signs(n, "mesh-final"); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	p := s.nodes[0].process.Load()
	current, err := s.readRoots(p, primary)
	if err != nil || !s.has(federation) {
		return err
	}
	secondary, err := s.readRoots(p, "dc2")
	for _, root := range secondary {
		if ca.TrustDomain(root.ExternalTrustDomain) == s.ca.trustDomain && !slices.ContainsFunc(current, func(r *ca.Root) bool { return r.ID == root.ID }) {
			return fmt.Errorf("dc2 still has the root %s", root.ID)
		}
	}
	return err
}
