// Package serviceconfig resolves the central configuration of a proxy from proxy-defaults and service-defaults, and merges it
// into the proxy's registration.
package serviceconfig

import (
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Central
//msgp:replace catalog.List with:string
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// Query returns the Resolved configuration of a service as JSON. It requires service:read.
var Query = rpc.Query[Request, configentry.Document]{Name: "ConfigEntry.ResolveServiceConfig"}

// A Request holds the parts of a proxy's registration that affect its central configuration.
type Request struct {
	Service     string       // the service behind a sidecar, or the gateway itself
	Mode        string       // proxy mode
	MeshGateway string       // mesh gateway mode
	Upstreams   catalog.List // from UpstreamList
}

// Get serves Query.
func Get(tx *state.Tx, az acl.Authorizer, q *Request) (configentry.Document, uint64, error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
		return configentry.Document{}, 0, err
	}
	text, err := json.Marshal(Resolve(configentry.NewLookup(tx), *q))
	return configentry.Document{Text: string(text)}, Central{}.Index(tx), err
}

// Central implements catalog.CentralConfig.
type Central struct{}

// Index implements catalog.CentralConfig.
func (Central) Index(tx *state.Tx) uint64 {
	return configentry.KindsIndex(tx, configentry.ProxyDefaults, configentry.ServiceDefaults)
}

// Merger implements catalog.CentralConfig.
func (Central) Merger(tx *state.Tx) func(*catalog.Instance) *catalog.Instance {
	entries, cache := configentry.NewLookup(tx), map[Request]*Resolved{}
	return func(i *catalog.Instance) *catalog.Instance {
		req, ok := RequestFor(i)
		if !ok {
			return i
		}
		if cache[req] == nil {
			cache[req] = Resolve(entries, req)
		}
		merged := *i
		merged.Proxy = cache[req].Merge(i.Proxy)
		return &merged
	}
}
