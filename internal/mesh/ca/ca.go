// Package ca is the mesh's certificate authority. It stores and rotates the roots, signs certificates for services and client
// agents, and gives each secondary datacenter an intermediate below the primary datacenter's root. A provider holds the private
// keys: the built-in one in Raft, or Vault.
package ca

import (
	"time"

	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o ca_gen.go -tests=false -io=false

// A Root is a root certificate, as stored and as returned to clients. Its private key is stored separately, in Authority.
type Root struct {
	ID                  string // the certificate's SHA-1, in hex with colons
	Name                string
	SerialNumber        uint64
	SigningKeyID        string // SHA-256 of the key that signs leaves, in hex with colons
	ExternalTrustDomain string // the cluster ID
	NotBefore           time.Time
	NotAfter            time.Time
	RootCert            string   // PEM
	IntermediateCerts   []string `msg:"IntermediateCerts,allownil"` // PEM
	Active              bool     // new certificates chain to this root
	PrivateKeyType      string   // "ec" or "rsa"
	PrivateKeyBits      int
	CreateIndex         uint64
	ModifyIndex         uint64
}

// An Authority is the CA's private state. Its table has one row.
type Authority struct {
	ClusterID   string // the trust domain is ClusterID.consul
	Provider    string // BuiltinProvider or VaultProvider
	PrivateKey  string // PEM; of the active root or, in a secondary datacenter, its last intermediate; empty for Vault
	Credentials string `msg:"Credentials,omitempty" json:"-"` // for Vault; see vault.Config.Credentials
	CreateIndex uint64
	ModifyIndex uint64
}

// The CA's tables.
var (
	RootTable      = state.NewTable("connect-ca-roots", func(r *Root) string { return state.Key(r.ID) })
	AuthorityTable = state.NewTable("connect-ca-authority", func(*Authority) string { return state.Key("authority") })
)

// Tables lists the package's tables.
func Tables() []state.AnyTable {
	return []state.AnyTable{RootTable, AuthorityTable, SettingsTable, RootUseTable}
}

// An Initialize stores the first root, unless a root exists.
type Initialize struct {
	Root      Root
	Authority Authority
}

// Apply returns whether it stored the root.
func (i *Initialize) Apply(tx *state.Tx) (any, error) {
	for range RootTable.All(tx) {
		return false, nil
	}
	root, authority := i.Root, i.Authority
	root.CreateIndex, root.ModifyIndex = tx.Index(), tx.Index()
	authority.CreateIndex, authority.ModifyIndex = tx.Index(), tx.Index()
	RootTable.Insert(tx, &root)
	AuthorityTable.Insert(tx, &authority)
	return true, nil
}

// copyState copies the CA's rows between states, to preserve the CA when a restored snapshot has none.
func copyState(from, to *state.Tx) {
	for r := range RootTable.All(from) {
		RootTable.Insert(to, r)
	}
	for a := range AuthorityTable.All(from) {
		AuthorityTable.Insert(to, a)
	}
	for s := range SettingsTable.All(from) {
		SettingsTable.Insert(to, s)
	}
}
