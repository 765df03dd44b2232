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

// Check warns about certificates with less than a fifth of their lifetime left, about expiring CAs, and about a server
// certificate without the server name.
func (m *Monitor) Check() {
	m.report()
	if m.Settings.Server.Server {
		if err := m.Certs.CheckOwnServerName(); err != nil {
			problem.CertificateInvalid.LogError(m.Log, "certificate is not valid for a server; other servers will reject it",
				"key", "tls.internal_rpc.cert_file", "error", err)
		}
	}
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
		log := m.Log.With("key", l.Key, "subject", c.Subject.String(), "serial", fmt.Sprintf("%x", c.SerialNumber),
			"not_after", c.NotAfter.Format(time.RFC3339))
		switch {
		case left <= 0:
			problem.CertificateInvalid.LogError(log, "certificate has expired; peers will reject this agent until it is replaced")
		case now.Before(c.NotBefore):
			problem.CertificateInvalid.LogError(log, "certificate is not valid yet; check the system clock")
		case left < lifetime/5:
			if isFile(l) {
				log = log.With(problem.Attribute, problem.CertificateExpiring)
			}
			log.Warn("certificate expires soon", "left", left.Round(time.Minute))
		}
	}
	m.logExpiringCAs()
}

// isFile reports whether a certificate is from a file. The others renew themselves, and have their own problems if that fails.
func isFile(l tlsconfig.Leaf) bool { return strings.HasSuffix(l.Key, ".cert_file") }

// caExpiryNotice is also the threshold of the alerts LictorAgentCAExpiring and LictorRootCAExpiring, and of "lictor init status".
const caExpiryNotice = 30 * 24 * time.Hour

func (m *Monitor) logExpiringCAs() {
	for _, ca := range m.Certs.LimitingCAs() {
		c := ca.Certificate
		log := m.Log.With("key", "tls."+ca.Protocol.String(), "subject", c.Subject.String(), "serial", fmt.Sprintf("%x", c.SerialNumber),
			"not_after", c.NotAfter.Format(time.RFC3339))
		switch left := time.Until(c.NotAfter); {
		case left <= 0:
			problem.CertificateInvalid.LogError(log, "TLS CA has expired; new connections fail until this root or intermediate certificate is replaced")
		case left < caExpiryNotice:
			problem.CertificateExpiring.LogWarning(log, "TLS CA expires soon; replace this root or intermediate certificate", "left", left.Round(time.Minute))
		}
	}
	if root := m.expiringMeshRoot(); root != nil {
		problem.CertificateExpiring.LogWarning(m.Log,
			"mesh root expires soon or has expired; run lictor connect ca set-config in the primary datacenter, with another key type or root",
			"root", root.ID, "not_after", root.Expiry().Format(time.RFC3339))
	}
}

// expiringMeshRoot returns the active mesh root if it must be rotated, or nil. Only servers check it.
func (m *Monitor) expiringMeshRoot() *meshca.Root {
	if root := m.MeshRoot(); root != nil && time.Until(root.Expiry()) < caExpiryNotice {
		return root
	}
	return nil
}

// report reports the certificates that peers must reject, those that a person must replace soon, and a failed reload. It returns
// true if the log needs an update: all were valid last time but are not now, or more of them are expiring.
func (m *Monitor) report() (worsened bool) {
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
	invalid, count := len(faults) > 0, int64(len(expiring))
	wasInvalid, lastCount := m.invalid.Swap(invalid), m.expiring.Swap(count)
	return (invalid && !wasInvalid) || count > lastCount
}

// joinFaults returns one error with all the texts, or nil if there are none.
func joinFaults(texts []string) error {
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}
