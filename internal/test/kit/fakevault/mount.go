package fakevault

import (
	"crypto"
	"crypto/x509"
	"maps"
	"net/http"
	"strings"
	"time"
)

// A mount is a PKI secrets engine. The Vault's mutex guards it.
type mount struct {
	vault         *Vault
	keys          map[string]key
	issuers       map[string]issuer
	roles         map[string]object
	defaultIssuer string
	maxRootTTL    time.Duration // 0 is unlimited
	stored        int           // leaf certificates
}

type key struct {
	name   string
	signer crypto.Signer
}

type issuer struct {
	cert    *x509.Certificate
	keyID   string // empty for a certificate that was imported as part of a chain
	revoked bool
}

// Keys counts the keys in a mount.
func (v *Vault) Keys(path string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mounts[path] == nil {
		return 0
	}
	return len(v.mounts[path].keys)
}

// Issuers counts the issuers in a mount that have a key.
func (v *Vault) Issuers(path string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mounts[path] == nil {
		return 0
	}
	count := 0
	for _, i := range v.mounts[path].issuers {
		if i.keyID != "" {
			count++
		}
	}
	return count
}

// RemoveIssuers deletes the issuers and keys of a mount, as an operator might.
func (v *Vault) RemoveIssuers(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := v.mounts[path]
	clear(m.issuers)
	clear(m.keys)
	m.defaultIssuer = ""
}

func (v *Vault) createMount(path string) response {
	if v.mounts[path] != nil {
		return failure(http.StatusBadRequest, "path is already in use at "+path+"/")
	}
	v.mounts[path] = &mount{vault: v, keys: map[string]key{}, issuers: map[string]issuer{}, roles: map[string]object{}}
	return response{status: http.StatusNoContent}
}

func (m *mount) handle(operation string, r request) response {
	parts := strings.Split(operation, "/")
	switch {
	case operation == "issuers" || operation == "keys":
		return m.list(operation)
	case operation == "ca/pem" || operation == "ca_chain":
		i, ok := m.issuers[m.defaultIssuer]
		if !ok {
			return response{status: http.StatusNoContent}
		}
		if operation == "ca_chain" {
			return response{http.StatusOK, m.chain(i.cert)}
		}
		return response{http.StatusOK, encode("CERTIFICATE", i.cert.Raw)}
	case len(parts) == 2 && parts[0] == "roles":
		return m.role(parts[1], r)
	case len(parts) == 2 && parts[0] == "issuer":
		i, ok := m.issuers[parts[1]]
		if !ok {
			return unknownIssuer(parts[1])
		}
		return data(object{"certificate": encode("CERTIFICATE", i.cert.Raw) + "\n", "key_id": i.keyID, "revoked": i.revoked})
	case len(parts) == 4 && parts[0] == "issuer" && parts[2] == "sign":
		return m.signLeaf(parts[1], parts[3], r)
	case len(parts) == 2 && parts[0] == "sign":
		return m.signLeaf(m.defaultIssuer, parts[1], r)
	case operation == "root/generate/internal":
		return m.generateRoot(r)
	case operation == "root/sign-intermediate":
		return m.signIntermediate(m.defaultIssuer, r)
	case operation == "root/sign-self-issued":
		return m.signSelfIssued(m.defaultIssuer, r)
	case len(parts) == 3 && parts[0] == "issuer":
		return m.handleIssuer(parts[1], parts[2], r)
	case operation == "intermediate/generate/internal" || operation == "intermediate/generate/existing":
		return m.generateCSR(r)
	case operation == "intermediate/set-signed":
		return m.setSigned(r)
	}
	return failure(http.StatusNotFound, "unsupported path")
}

func unknownIssuer(id string) response {
	return failure(http.StatusInternalServerError, "unable to find PKI issuer for reference: "+id)
}

func (m *mount) list(kind string) response {
	info := object{}
	if kind == "keys" {
		for id, k := range m.keys {
			info[id] = object{"key_name": k.name}
		}
	} else {
		for id, i := range m.issuers {
			info[id] = object{"key_id": i.keyID}
		}
	}
	if len(info) == 0 {
		return failure(http.StatusNotFound)
	}
	return data(object{"key_info": info})
}

func (m *mount) role(name string, r request) response {
	if r.write {
		m.roles[name] = maps.Clone(r.body)
		m.roles[name]["max_ttl"] = r.duration("max_ttl").Seconds()
	}
	if m.roles[name] == nil {
		return failure(http.StatusNotFound)
	}
	return data(maps.Clone(m.roles[name]))
}

// addIssuer imports a certificate unless the mount has it. The first one with a key becomes the default issuer.
func (m *mount) addIssuer(cert *x509.Certificate) {
	for _, i := range m.issuers {
		if i.cert.Equal(cert) {
			return
		}
	}
	id, i := m.vault.newID("issuer"), issuer{cert: cert}
	for keyID, k := range m.keys {
		if k.signer.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(cert.PublicKey) {
			i.keyID = keyID
		}
	}
	m.issuers[id] = i
	if m.defaultIssuer == "" && i.keyID != "" {
		m.defaultIssuer = id
	}
}

// chain returns a certificate, followed by the self-signed root in the mount that signed it, if any.
func (m *mount) chain(cert *x509.Certificate) string {
	chain := encode("CERTIFICATE", cert.Raw)
	for _, parent := range m.issuers {
		if !parent.cert.Equal(cert) && cert.CheckSignatureFrom(parent.cert) == nil && parent.cert.CheckSignatureFrom(parent.cert) == nil {
			return chain + "\n" + encode("CERTIFICATE", parent.cert.Raw)
		}
	}
	return chain
}
