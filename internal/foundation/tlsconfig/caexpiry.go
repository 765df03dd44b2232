package tlsconfig

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"
)

// A CA is a root or intermediate certificate without which a protocol's handshakes fail.
type CA struct {
	Protocol    Protocol // the first that depends on it
	Certificate *x509.Certificate
}

// LimitingCAs returns the distinct CAs whose expiry will break TLS, or has done so, with the earliest first. A retired CA in a
// bundle is not among them. Neither is the mesh CA, which reports its own expiry. The result is cached, and must not be modified.
func (s *Store) LimitingCAs() []CA {
	st, now, last := s.current.Load(), time.Now(), s.lastCAs.Load()
	if last == nil || last.state != st || slices.ContainsFunc(last.starts, func(t time.Time) bool { return now.Before(t) != last.at.Before(t) }) {
		last = &caSearch{state: st, at: now}
		last.result = last.run()
		s.lastCAs.Store(last)
	}
	return last.result
}

// A caSearch finds the limiting CAs. Its result holds until the state changes or the clock crosses one of starts.
type caSearch struct {
	state  *state
	at     time.Time
	starts []time.Time // NotBefore of the CAs that it considered
	result []CA
}

func (s *caSearch) run() []CA {
	st := s.state
	var all []CA
	for p := range Protocol(numProtocols) {
		m := &st.byProtocol[p]
		ca, trusted := s.limitingIssuer(m)
		found := []*x509.Certificate{ca}
		verifies := m.VerifyIncoming || (p == RPC && (m.VerifyOutgoing || m.VerifyName || st.Auto))
		if verifies && !trusted && len(m.roots) > 0 { // the peers' CA is unknown, but none verifies once all have expired
			found = append(found, slices.MaxFunc(m.roots, compareExpiry))
		}
		for _, c := range found {
			if c != nil && !slices.ContainsFunc(all, func(seen CA) bool { return seen.Certificate.Equal(c) }) {
				all = append(all, CA{p, c})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b CA) int { return compareExpiry(a.Certificate, b.Certificate) })
	return all
}

func compareExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// limitingIssuer returns the CA that expires first in the longest-lived chain from the certificate to a trusted root. Without such
// a chain, it returns the direct issuer or nil, because clients may not need the rest of cert_file.
//
// It searches best-first instead of calling x509's Verify, which finds no chain once a certificate has expired.
func (s *caSearch) limitingIssuer(m *loadedSettings) (ca *x509.Certificate, trusted bool) {
	if m.pair == nil {
		return nil, false
	}
	if slices.ContainsFunc(m.roots, m.pair.Leaf.Equal) {
		return nil, true
	}
	candidates := slices.Clone(m.roots)
	for _, der := range m.pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			candidates = append(candidates, c)
		}
	}
	for _, c := range candidates {
		s.starts = append(s.starts, c.NotBefore)
	}
	var frontier, visited []*x509.Certificate
	for current := m.pair.Leaf; ; {
		for i, c := range candidates {
			if c != nil && bytes.Equal(current.RawIssuer, c.RawSubject) && !s.at.Before(c.NotBefore) && current.CheckSignatureFrom(c) == nil {
				frontier, candidates[i] = append(frontier, c), nil
			}
		}
		if len(frontier) == 0 {
			return ca, false
		}
		current = slices.MaxFunc(frontier, compareExpiry)
		frontier, visited = slices.DeleteFunc(frontier, current.Equal), append(visited, current)
		if slices.ContainsFunc(m.roots, current.Equal) {
			return slices.MinFunc(visited, compareExpiry), true
		}
		ca = visited[0]
	}
}
