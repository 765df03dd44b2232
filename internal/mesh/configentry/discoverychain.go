package configentry

import (
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o discoverychain_gen.go -tests=false -io=false

// ChainQuery asks for the discovery chain of a service, as JSON: a Chain. Who asks must be allowed to read the service.
var ChainQuery = rpc.Query[CompileChain, Document]{Name: "DiscoveryChain.Get"}

// CompileChain is a service with the place for which its chain is compiled, and what is to be different from what the
// entries say. All but the service may be left out.
type CompileChain struct {
	Service        string
	Datacenter     string // that of the server that answers if ""
	Protocol       string // routers and splitters count only if both it and the service's own tell requests apart
	MeshGateway    string // a mode
	ConnectTimeout catalog.Duration
}

// Override reads what is to be different from a client's form.
func (c *CompileChain) Override(f Form) error {
	var o struct {
		OverrideMeshGateway    MeshMode
		OverrideProtocol       string
		OverrideConnectTimeout catalog.Duration
	}
	if err := decode(f, &o, false); err != nil {
		return err
	}
	if modes := []string{"", "none", "local", "remote"}; !slices.Contains(modes, o.OverrideMeshGateway.Mode) {
		return fmt.Errorf("OverrideMeshGateway.Mode %q: allowed are %s", o.OverrideMeshGateway.Mode, strings.Join(modes[1:], ", "))
	}
	c.MeshGateway, c.Protocol, c.ConnectTimeout = o.OverrideMeshGateway.Mode, strings.ToLower(o.OverrideProtocol), o.OverrideConnectTimeout
	return nil
}

// Chain answers ChainQuery.
func (s *Service) Chain(tx *state.Tx, az acl.Authorizer, q *CompileChain) (Document, uint64, error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
		return Document{}, 0, err
	}
	ask := *q
	if ask.Datacenter == "" {
		ask.Datacenter = s.Datacenter
	}
	trustDomain := ca.TrustDomainOf(tx)
	if trustDomain == "" {
		return Document{}, 0, ca.ErrDisabled
	}
	index := tx.Changed(kindIndex+ProxyDefaults, kindIndex+ServiceDefaults, kindIndex+ServiceRouter, kindIndex+ServiceSplitter, kindIndex+ServiceResolver)
	chain, err := (&sight{tx: tx.Unwatched()}).compile(ask, trustDomain)
	if err != nil {
		return Document{}, 0, err
	}
	v, at := catalog.InMesh(tx, ask.Service)
	if v != nil {
		chain.AutoVirtualIPs, chain.ManualVirtualIPs = []string{v.Address()}, append([]string{}, v.Manual...)
	}
	d, err := document(struct{ Chain *Chain }{chain}, false)
	return d, max(index, at), err
}
