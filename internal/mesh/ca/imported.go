package ca

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/internal/mesh/ca/vault"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// An Importer assembles the CA from the rows of a Consul snapshot, in any order. The zero value is ready.
type Importer struct {
	keys   []string // PEM; one of them may belong to the active root or its intermediate
	config consulsnap.Fields
}

// AddRoot imports a root certificate.
func (im *Importer) AddRoot(tx *state.Tx, f consulsnap.Fields) error {
	r := &Root{}
	if err := cmp.Or(f.Times("NotBefore", "NotAfter"), f.Into(r)); err != nil {
		return err
	}
	if r.ID == "" || r.RootCert == "" {
		return fmt.Errorf("%w: CA root %q has no ID or certificate", consulsnap.ErrDamaged, r.ID)
	}
	RootTable.Insert(tx, r)
	return nil
}

// AddProviderState collects a private key of the built-in provider for Finish.
func (im *Importer) AddProviderState(_ *state.Tx, f consulsnap.Fields) error {
	im.keys = append(im.keys, f.String("PrivateKey"))
	return nil
}

// AddConfig collects the CA configuration for Finish.
func (im *Importer) AddConfig(_ *state.Tx, f consulsnap.Fields) error {
	im.config = f
	im.keys = append(im.keys, f.Struct("Config").String("PrivateKey"))
	return nil
}

// Finish stores the signing key or Vault's credentials, and the configuration. If the snapshot has no active root, the cluster keeps the CA in current.
func (im *Importer) Finish(tx, current *state.Tx) error {
	active := activeRoot(tx)
	if active == nil {
		copyState(current, tx)
		return nil
	}
	root := *active
	root.ExternalTrustDomain = strings.ToLower(cmp.Or(im.config.String("ClusterID"), root.ExternalTrustDomain))
	if err := uuid.Validate(root.ExternalTrustDomain); err != nil {
		return fmt.Errorf("%w: CA cluster ID %q: %w", consulsnap.ErrDamaged, root.ExternalTrustDomain, err)
	}
	if im.config.String("Provider") == VaultProvider {
		RootTable.Insert(tx, &root)
		return im.storeVault(tx, root.ExternalTrustDomain)
	}
	key := im.signingKey(&root)
	if key == "" {
		return im.replaceRoot(tx, &root)
	}
	RootTable.Insert(tx, &root)
	AuthorityTable.Insert(tx, &Authority{ClusterID: root.ExternalTrustDomain, Provider: BuiltinProvider, PrivateKey: key,
		CreateIndex: im.config.Uint("CreateIndex"), ModifyIndex: im.config.Uint("ModifyIndex")})
	if err := im.storeSettings(tx); err != nil {
		return fmt.Errorf("%w CA configuration: reset to the defaults: %w", consulsnap.ErrChanged, err)
	}
	return nil
}

// signingKey returns the key of the root or, for a secondary datacenter, of its newest intermediate. It returns "" if there is none.
func (im *Importer) signingKey(root *Root) string {
	for _, cert := range slices.Backward(append(slices.Clone(root.IntermediateCerts), root.RootCert)) {
		for _, key := range im.keys {
			if _, err := tls.X509KeyPair([]byte(cert), []byte(key)); err == nil {
				return key
			}
		}
	}
	return ""
}

func (im *Importer) storeSettings(tx *state.Tx) error {
	f, err := im.commonConfig()
	if err != nil {
		return err
	}
	im.insertSettings(tx, f.Settings)
	return nil
}

// commonConfig parses the configuration without Vault's keys, which may remain in that of the built-in provider.
func (im *Importer) commonConfig() (*providerConfig, error) {
	config := maps.Clone(im.config.Struct("Config"))
	maps.DeleteFunc(config, func(key string, _ any) bool { return vault.IsKey(key) })
	text, err := json.Marshal(config)
	if err != nil {
		return nil, err
	}
	return parseConfig(string(text))
}

func (im *Importer) insertSettings(tx *state.Tx, s Settings) {
	s.CreateIndex, s.ModifyIndex = im.config.Uint("CreateIndex"), im.config.Uint("ModifyIndex")
	SettingsTable.Insert(tx, &s)
}

// ErrVaultUnusable is in the warning about an imported Vault configuration with which Lictor cannot log in or sign.
var ErrVaultUnusable = errors.New("no certificates are signed until it is corrected")

// storeVault stores Vault as the provider without contacting it. Even an unusable configuration keeps the root, so that
// correcting it needs no rotation.
func (im *Importer) storeVault(tx *state.Tx, clusterID string) error {
	f, resetErr := im.commonConfig()
	if resetErr != nil {
		f = defaultConfig()
	}
	f.Provider = VaultProvider
	config, unusable := vault.Parse(im.config.Struct("Config"))
	if err := f.setVault(config); err != nil {
		return err
	}
	im.insertSettings(tx, f.Settings)
	AuthorityTable.Insert(tx, &Authority{ClusterID: clusterID, Provider: VaultProvider, Credentials: f.credentials,
		CreateIndex: im.config.Uint("CreateIndex"), ModifyIndex: im.config.Uint("ModifyIndex")})
	if unusable == nil {
		unusable = config.Validate(false)
	}
	switch {
	case unusable != nil:
		return fmt.Errorf("%w CA configuration: %w: %w", consulsnap.ErrChanged, ErrVaultUnusable, unusable)
	case resetErr != nil:
		return fmt.Errorf("%w CA configuration: TTLs, limits and key type reset to the defaults: %w", consulsnap.ErrChanged, resetErr)
	}
	return nil
}

// replaceRoot generates a root in the same trust domain, because the key of the old one is held by an unsupported provider.
// The old root stays trusted.
func (im *Importer) replaceRoot(tx *state.Tx, old *Root) error {
	next, err := Generate(old.ExternalTrustDomain, time.Now())
	if err != nil {
		return err
	}
	old.Active, old.ModifyIndex = false, tx.Index()
	next.Root.CreateIndex, next.Root.ModifyIndex = tx.Index(), tx.Index()
	next.Authority.CreateIndex, next.Authority.ModifyIndex = tx.Index(), tx.Index()
	RootTable.Insert(tx, old)
	RootTable.Insert(tx, &next.Root)
	AuthorityTable.Insert(tx, &next.Authority)
	return fmt.Errorf("%w CA with provider %q: the snapshot has no private key for root %q; "+
		"that root stays trusted, and a new built-in root with the default configuration signs certificates",
		consulsnap.ErrChanged, im.config.String("Provider"), old.ID)
}
