package consulexport

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/snapshot/consulsnap"
)

// writeCA writes the roots, the CA configuration, and the built-in provider's private key or Vault's credentials.
func (s *source) writeCA(out *encoder) {
	if s.authority == nil {
		return
	}
	var active *ca.Root
	for _, root := range s.roots {
		row := out.fields(root)
		if root.Active {
			active = root
		} else {
			row["RotatedOutAt"] = out.time(time.Now()) // Lictor does not record it. A later time only delays pruning.
		}
		out.row(consulsnap.ConnectCA, row)
	}
	if active == nil {
		out.check(errors.New("the CA has no active root"))
		return
	}
	settings := s.caConfig
	if settings == nil {
		settings = &ca.Settings{LeafTTL: 72 * time.Hour, IntermediateTTL: 8760 * time.Hour, RootTTL: 87600 * time.Hour,
			CreateIndex: s.authority.CreateIndex, ModifyIndex: s.authority.ModifyIndex}
	}
	config, err := providerConfig(settings, s.authority, out.omitted)
	if err != nil {
		out.check(fmt.Errorf("CA configuration: %w", err))
		return
	}
	if config["AuthMethod"] != nil && !out.version.Has(consulversion.VaultAuthMethod) {
		out.omitted["AuthMethod of the Vault CA (the CA cannot sign without a Token)"]++
		delete(config, "AuthMethod")
	}
	if settings.Provider != ca.VaultProvider {
		s.writeBuiltinKey(out, active, config)
	}
	out.row(consulsnap.CAConfig, fields{"ClusterID": s.authority.ClusterID, "Provider": settings.ProviderName(), "Config": config,
		"State": settings.State, "CreateIndex": settings.CreateIndex, "ModifyIndex": settings.ModifyIndex})
}

// writeBuiltinKey writes the signing key, and sets its type in config so that Consul finds it.
func (s *source) writeBuiltinKey(out *encoder, active *ca.Root, config fields) {
	keyType, keyBits := active.PrivateKeyType, active.PrivateKeyBits
	var intermediate string // set in a secondary datacenter
	if issuer, err := active.Issuer(s.authority.PrivateKey); err == nil && issuer.Intermediate != "" {
		intermediate = issuer.Intermediate
		keyType, keyBits = ca.KeyType(issuer.Cert.PublicKey)
	}
	if keyType == "rsa" && keyBits != 2048 {
		keyBits = 4096 // The configuration allows no other size, but an operator's own root may have one.
	}
	if keyType != "ec" || keyBits != 256 || config["PrivateKeyType"] != nil || config["PrivateKeyBits"] != nil {
		config["PrivateKeyType"], config["PrivateKeyBits"] = keyType, float64(keyBits)
	}
	ids := []string{providerID(keyType, keyBits, intermediate == "")}
	if !out.version.Has(consulversion.CAKeyIDWithType) { // The target uses one of the two.
		ids = append(ids, hashedID(fmt.Sprintf(",,%t", intermediate == "")))
	}
	for _, id := range ids {
		out.row(consulsnap.CAProviderState, fields{"ID": id, "PrivateKey": s.authority.PrivateKey,
			"RootCert": active.RootCert, "IntermediateCert": intermediate, "CreateIndex": s.authority.CreateIndex, "ModifyIndex": s.authority.ModifyIndex})
	}
}

// providerID returns the ID under which Consul stores the private key for a CA configuration without PrivateKey
// and RootCert. It matches the recorded snapshots of primary datacenters. With any other ID, Consul would generate a new root.
func providerID(keyType string, keyBits int, primary bool) string {
	return hashedID(fmt.Sprintf(",,%s,%d,%t", keyType, keyBits, primary))
}

func hashedID(text string) string {
	sum := sha256.Sum256([]byte(text))
	return strings.ReplaceAll(fmt.Sprintf("% x", sum), " ", ":")
}

// providerKeys are the CA configuration keys that Lictor validates. Others have no effect in Lictor and could keep Consul's CA
// from starting.
var providerKeys = []string{"LeafCertTTL", "IntermediateCertTTL", "RootCertTTL", "CSRMaxPerSecond", "CSRMaxConcurrent", "PrivateKeyType", "PrivateKeyBits"}

// providerConfig returns the providerKeys of the configuration that the API shows, in their canonical spelling. For Vault it
// adds that provider's keys, with the credentials.
func providerConfig(settings *ca.Settings, authority *ca.Authority, omitted map[string]int) (fields, error) {
	text, err := json.Marshal(settings)
	if err != nil {
		return nil, err
	}
	var shown struct{ Config fields }
	if err := json.Unmarshal(text, &shown); err != nil {
		return nil, err
	}
	isVault := settings.Provider == ca.VaultProvider
	if isVault {
		full, err := ca.FullConfig(settings, authority)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal([]byte(full), &shown.Config); err != nil {
			return nil, err
		}
	}
	config := fields{}
	for key, value := range shown.Config {
		if isVault && vault.IsKey(key) {
			config[key] = value
			continue
		}
		key = strings.ReplaceAll(key, "_", "")
		if i := slices.IndexFunc(providerKeys, func(k string) bool { return strings.EqualFold(k, key) }); i < 0 {
			omitted["Unused CA configuration keys"]++
		} else if value != nil {
			config[providerKeys[i]] = value
		}
	}
	return config, nil
}
