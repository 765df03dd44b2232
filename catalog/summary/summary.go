// Package summary serves catalog-wide reads: node and service dumps, per-service summaries, health totals and the paged
// lists of the web UI. They back /v1/internal/ui and the Internal RPC methods of Consul client agents.
package summary

import (
	"lictor/catalog"
	"lictor/internal/state"
)

// Gateways maps gateways to services. Each method watches what it reads and returns the index for blocking queries.
type Gateways interface {
	// Names lists the gateways that have a config entry.
	Names(tx *state.Tx) ([]string, uint64)
	// ServicesOf lists the services of a gateway, sorted by name and port.
	ServicesOf(tx *state.Tx, gateway string) ([]*catalog.GatewayService, uint64)
	// GatewaysFor lists the gateways of a kind that route to a service.
	GatewaysFor(tx *state.Tx, kind, service string) ([]string, uint64)
}

// Service evaluates the package's queries on a server.
type Service struct {
	Gateways   Gateways
	Datacenter string
	Domain     string          // DNS domain, for the default hosts of ingress gateways
	Compact    *CompactCatalog // if nil, each evaluation scans the catalog
}
