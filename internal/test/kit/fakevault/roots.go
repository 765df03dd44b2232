package fakevault

import (
	"crypto/rand"
	"crypto/x509"
	"net/http"
	"time"
)

// RotateRoot generates another root in a mount and makes it the default issuer, as root/rotate and root/replace do. It returns its ID.
func (v *Vault) RotateRoot(path string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := v.mounts[path]
	m.defaultIssuer = ""
	m.generateRoot(request{body: object{"common_name": v.newID("root"), "key_type": "ec", "ttl": "80000h"}})
	return m.defaultIssuer
}

// RenewRoot has the default issuer of the mount parent sign the default issuer of another mount again, with the same key.
// The new certificate becomes the default issuer.
func (v *Vault) RenewRoot(path, parent string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	m, p := v.mounts[path], v.mounts[parent]
	renewed, signer := *m.issuers[m.defaultIssuer].cert, p.issuers[p.defaultIssuer]
	renewed.SerialNumber, renewed.NotAfter = nil, signer.cert.NotAfter
	der, err := x509.CreateCertificate(rand.Reader, &renewed, signer.cert, renewed.PublicKey, p.keys[signer.keyID].signer)
	if err != nil {
		return err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}
	m.defaultIssuer = ""
	m.addIssuer(cert)
	return nil
}

// MountWithLimit creates a mount whose max_lease_ttl shortens the roots that it generates.
func (v *Vault) MountWithLimit(path string, maxTTL time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.createMount(path)
	v.mounts[path].maxRootTTL = maxTTL
}

func (m *mount) handleIssuer(id, operation string, r request) response {
	i, ok := m.issuers[id]
	switch {
	case !ok:
		return unknownIssuer(id)
	case operation == "json":
		return data(object{"certificate": encode("CERTIFICATE", i.cert.Raw), "ca_chain": []string{m.chain(i.cert)}})
	case operation == "sign-intermediate":
		return m.signIntermediate(id, r)
	case operation == "sign-self-issued":
		return m.signSelfIssued(id, r)
	}
	return failure(http.StatusNotFound, "unsupported path")
}
