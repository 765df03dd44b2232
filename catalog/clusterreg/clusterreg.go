// Package clusterreg implements cluster registration: services that applications register through any agent, and that belong to
// the cluster instead of that agent. They are ordinary catalog instances on a node without an agent. This package stores their
// check definitions and tracks their TTL checks on the leader. Package health/external runs their network checks.
package clusterreg

import (
	"iter"
	"strings"

	"lictor/catalog"
	"lictor/internal/state"
)

//go:generate go tool msgp -o clusterreg_gen.go -tests=false -io=false

const (
	// Node is the catalog node of all cluster registrations. One node makes their service and check IDs unique in the datacenter.
	Node = "_cluster"
	// NodeMeta is the metadata key that marks Node.
	NodeMeta = "lictor-cluster-registration"
)

// A Definition says how to run one check on Node. It is not part of the catalog's check, because any token that reads the
// service could then see credentials in its URL, headers or body.
type Definition struct {
	CheckID       string
	Target        catalog.CheckTarget
	OutputMaxSize int // 0 means check_output_max_size
}

// definitions holds a row for each check of a cluster registration. Like the catalog, it ignores the letter case of IDs.
var definitions = state.NewTable("cluster-checks", func(d *Definition) string { return key(d.CheckID) })

func key(checkID string) string { return strings.ToLower(checkID) }

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{definitions, digests} }

// Definitions iterates over all check definitions.
func Definitions(tx *state.Tx) iter.Seq[*Definition] { return definitions.All(tx) }

// WatchDefinitions watches the check definitions and returns the index of their last change or of the last snapshot restore.
func WatchDefinitions(tx *state.Tx) uint64 { return max(tx.Changed(definitions.Name()), tx.Restored()) }

// IsTTL reports whether the check expects heartbeats.
func (d *Definition) IsTTL() bool { return d.Target.TTL > 0 }

// Cascade is the state.Cascade that deletes the definitions of removed checks and the digests of removed instances.
func Cascade(tx *state.Tx, event any) {
	if removed, ok := event.(catalog.ServiceRemoved); ok && strings.EqualFold(removed.Node, Node) {
		deleteDigest(tx, removed.ServiceID)
	}
	if removed, ok := event.(catalog.CheckRemoved); ok && strings.EqualFold(removed.Node, Node) {
		if d := definitions.Get(tx, key(removed.CheckID)); d != nil {
			definitions.Delete(tx, d)
		}
	}
}

// Handles reports whether Cascade reacts to events of this type.
func Handles(event any) bool {
	switch event.(type) {
	case catalog.ServiceRemoved, catalog.CheckRemoved:
		return true
	}
	return false
}
