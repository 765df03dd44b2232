package ca

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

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

// Finish stores the signing key and the configuration. If the snapshot has no active root, the cluster keeps the CA in current.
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
	key := im.signingKey(&root)
	if key == "" {
		return im.replaceRoot(tx, &root)
	}
	RootTable.Insert(tx, &root)
	AuthorityTable.Insert(tx, &Authority{ClusterID: root.ExternalTrustDomain, Provider: "consul", PrivateKey: key,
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
	text, err := json.Marshal(im.config["Config"])
	if err != nil {
		return err
	}
	f, err := parseConfig(string(text))
	if err != nil {
		return err
	}
	s := f.Settings
	s.CreateIndex, s.ModifyIndex = im.config.Uint("CreateIndex"), im.config.Uint("ModifyIndex")
	SettingsTable.Insert(tx, &s)
	return nil
}

// replaceRoot generates a root in the same trust domain, because the key of the old one is held by an external provider.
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
