package certmonitor

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/foundation/tlsconfig"
	meshca "lictor/internal/mesh/ca"
)

// Collect emits the seconds until the first certificate and the first CA expire.
func (m *Monitor) Collect(emit telemetry.Emit) {
	if at, ok := m.Certs.Expires(); ok {
		emit("agent.tls.cert.expiry", time.Until(at).Seconds())
	}
	if cas := m.Certs.LimitingCAs(); len(cas) > 0 {
		emit("agent.tls.ca.expiry", time.Until(cas[0].Certificate.NotAfter).Seconds())
	}
}

// Check reports the certificates' problems. It also warns about a missing name for mesh gateways, and about a certificate that should
// have renewed itself.
func (m *Monitor) Check() {
	m.report()
	if m.Settings.WantsGatewayFederation() {
		if missing := m.Certs.MissingGatewayNames(m.Settings.Node.Name); len(missing) > 0 {
			m.Log.Warn("certificate lacks a name for WAN federation through mesh gateways; Consul servers need both server.<datacenter>.<domain> "+
				"and that name after the node's: create one with lictor tls cert create -server -node", "key", "tls.internal_rpc.cert_file", "missing", missing)
		}
	}
	now := time.Now()
	for _, l := range m.Certs.Leaves() {
		c := l.Certificate
		left, lifetime := c.NotAfter.Sub(now), c.NotAfter.Sub(c.NotBefore)
		if l.Key == "enrollment" {
			lifetime = enrollment.LifetimeOf(c)
		}
		if !isFile(l) && left > 0 && left < lifetime/5 {
			m.Log.Warn("certificate expires soon", "key", l.Key, "subject", c.Subject.String(), "serial", fmt.Sprintf("%x", c.SerialNumber),
				"not_after", c.NotAfter.Format(time.RFC3339), "left", left.Round(time.Minute))
		}
	}
}

// isFile reports whether a certificate is from a file. The others renew themselves, and have their own problems if that fails.
func isFile(l tlsconfig.Leaf) bool { return strings.HasSuffix(l.Key, ".cert_file") }

// caExpiryNotice is also the threshold of the alerts LictorAgentCAExpiring and LictorRootCAExpiring, and of "lictor init status".
const caExpiryNotice = 30 * 24 * time.Hour

// expiringMeshRoot returns the active mesh root if it must be rotated, or nil. Only servers check it.
func (m *Monitor) expiringMeshRoot() *meshca.Root {
	if root := m.MeshRoot(); root != nil && time.Until(root.Expiry()) < caExpiryNotice {
		return root
	}
	return nil
}

// report reports the certificates that peers must reject, those that a person must replace soon, and a failed reload.
func (m *Monitor) report() {
	if err := m.reloadErr.Load(); err != nil {
		m.Problems.Report(problem.CertificateReloadFailed, "", *err)
	}
	var faults, expiring []string
	if m.Settings.Server.Server {
		if err := m.Certs.CheckOwnServerName(); err != nil {
			faults = append(faults, "tls.internal_rpc.cert_file: "+err.Error())
		}
	}
	now := time.Now()
	for _, l := range m.Certs.Leaves() {
		if c := l.Certificate; !now.Before(c.NotAfter) {
			faults = append(faults, fmt.Sprintf("%s: the certificate expired at %s", l.Key, c.NotAfter.Format(time.RFC3339)))
		} else if now.Before(c.NotBefore) {
			faults = append(faults, fmt.Sprintf("%s: the certificate is not valid before %s", l.Key, c.NotBefore.Format(time.RFC3339)))
		} else if isFile(l) && c.NotAfter.Sub(now) < c.NotAfter.Sub(c.NotBefore)/5 {
			expiring = append(expiring, fmt.Sprintf("%s: the certificate is valid until %s", l.Key, c.NotAfter.Format(time.RFC3339)))
		}
	}
	for _, ca := range m.Certs.LimitingCAs() {
		if c := ca.Certificate; !now.Before(c.NotAfter) {
			faults = append(faults, fmt.Sprintf("tls.%s: the CA %q expired at %s", ca.Protocol, c.Subject, c.NotAfter.Format(time.RFC3339)))
		} else if c.NotAfter.Sub(now) < caExpiryNotice {
			expiring = append(expiring, fmt.Sprintf("tls.%s: the CA %q is valid until %s", ca.Protocol, c.Subject, c.NotAfter.Format(time.RFC3339)))
		}
	}
	if root := m.expiringMeshRoot(); root != nil {
		expiring = append(expiring, "the mesh root is valid until "+root.Expiry().Format(time.RFC3339))
	}
	m.Problems.Report(problem.CertificateInvalid, "", joinFaults(faults))
	m.Problems.Report(problem.CertificateExpiring, "", joinFaults(expiring))
}

// joinFaults returns one error with all the texts, or nil if there are none.
func joinFaults(texts []string) error {
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
