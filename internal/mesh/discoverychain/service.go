// Package discoverychain compiles the router, splitter and resolver config entries of a service into a discovery chain.
package discoverychain

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore Service Overrides
//go:generate go tool msgp -o service_gen.go -tests=false -io=false

// Query returns the Chain of a service as JSON. It requires service:read.
var Query = rpc.Query[Request, configentry.Document]{Name: "DiscoveryChain.Get"}

// A Request names the service to compile, with optional overrides.
type Request struct {
	Service        string
	Datacenter     string // defaults to the server's datacenter
	Protocol       string // routers and splitters apply only if this and the service's protocol are both L7
	MeshGateway    string // mesh gateway mode
	ConnectTimeout catalog.Duration
}

// Overrides are the settings of an upstream that take precedence over config entries.
type Overrides struct {
	OverrideMeshGateway    configentry.MeshMode
	OverrideProtocol       string
	OverrideConnectTimeout catalog.Duration
}

// Override reads the overrides from an HTTP request body.
func (c *Request) Override(f configentry.Form) error {
	var o Overrides
	if err := configentry.DecodeForm(f, &o); err != nil {
		return err
	}
	return c.SetOverrides(o)
}

// SetOverrides validates and applies overrides.
func (c *Request) SetOverrides(o Overrides) error {
	if modes := []string{"", "none", "local", "remote"}; !slices.Contains(modes, o.OverrideMeshGateway.Mode) {
		return fmt.Errorf("OverrideMeshGateway.Mode %q: allowed are %s", o.OverrideMeshGateway.Mode, strings.Join(modes[1:], ", "))
	}
	c.MeshGateway, c.Protocol, c.ConnectTimeout = o.OverrideMeshGateway.Mode, strings.ToLower(o.OverrideProtocol), o.OverrideConnectTimeout
	return nil
}

// Kinds lists the kinds of config entries that Compile reads.
func Kinds() []string {
	return []string{configentry.ProxyDefaults, configentry.ServiceDefaults, configentry.ServiceRouter, configentry.ServiceSplitter, configentry.ServiceResolver}
}

// Service serves Query on a server.
type Service struct {
	Datacenter string // default for Request.Datacenter
}

// Get serves Query.
func (s Service) Get(tx *state.Tx, az acl.Authorizer, q *Request) (configentry.Document, uint64, error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
		return configentry.Document{}, 0, err
	}
	req := *q
	if req.Datacenter == "" {
		req.Datacenter = s.Datacenter
	}
	trustDomain := ca.TrustDomainOf(tx)
	if trustDomain == "" {
		return configentry.Document{}, 0, ca.ErrDisabled
	}
	index := configentry.KindsIndex(tx, Kinds()...)
	chain, err := Compile(configentry.NewLookup(tx), req, trustDomain)
	if err != nil {
		return configentry.Document{}, 0, err
	}
	v, at := catalog.FindVirtualIP(tx, req.Service)
	if v != nil {
		chain.AutoVirtualIPs, chain.ManualVirtualIPs = []string{v.Address()}, append([]string{}, v.Manual...)
	}
	text, err := json.Marshal(struct{ Chain *Chain }{chain})
	return configentry.Document{Text: string(text)}, max(index, at), err
}
