package catalog

import (
	"context"
	"net/netip"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o manualip_gen.go -tests=false -io=false

// SetManualMethod assigns manual virtual IPs to a service, in addition to its automatic one.
var SetManualMethod = rpc.Method[SetManual, SetManualResult]{Name: "Catalog.SetManualAddresses"}

// SetManual is the command that replaces the manual virtual IPs of a service and removes them from any other service. It is a no-op
// for a service without an automatic virtual IP.
type SetManual struct {
	Service   string
	Addresses []string `msg:"Addresses,allownil"`
	// If Checked is set, only the services in From, for which the caller was authorized, may lose an address. Old log entries do
	// not set it.
	Checked bool
	From    []string `msg:"From,allownil"`
}

// SetManualResult is the result of SetManual.
type SetManualResult struct {
	Found bool     // the service has an automatic virtual IP
	From  []string `msg:"From,allownil"` // services that lost an address, sorted
}

// maxManual limits the number of manual virtual IPs per service.
const maxManual = 64

// SetManual serves SetManualMethod. It requires service:write on the service and on each service that loses an address.
func (s *Service) SetManual(ctx context.Context, az acl.Authorizer, m *SetManual) (SetManualResult, error) {
	if err := acl.Require(az, acl.Service, m.Service, acl.Write); err != nil {
		return SetManualResult{}, err
	}
	if len(m.Addresses) > maxManual {
		return SetManualResult{}, rpc.Errorf(rpc.Invalid, "ManualVIPs: %d addresses exceed the limit of %d", len(m.Addresses), maxManual)
	}
	for i, text := range m.Addresses {
		a, err := parseManualIP(text)
		if err != nil {
			return SetManualResult{}, err
		}
		m.Addresses[i] = a
	}
	slices.Sort(m.Addresses)
	m.Addresses = slices.Compact(m.Addresses)
	m.Checked, m.From = true, nil
	for _, v := range m.previousOwners(s.Log.DB().ReadUnwatched()) {
		if err := acl.Require(az, acl.Service, v.Service, acl.Write); err != nil {
			return SetManualResult{}, err
		}
		m.From = append(m.From, v.Service)
	}
	result, err := s.Log.Apply(ctx, m)
	if err != nil {
		return SetManualResult{}, err
	}
	return result.(SetManualResult), nil
}

// parseManualIP validates a manual virtual IP and returns its canonical form.
func parseManualIP(text string) (string, error) {
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return "", rpc.Errorf(rpc.Invalid, "ManualVIPs: %q is not an IP address", text)
	}
	if a = a.Unmap(); inAutomaticRange(a) {
		return "", rpc.Errorf(rpc.Invalid, "ManualVIPs: %s is in 240.0.0.0/4, which is reserved for automatically assigned virtual IPs", a)
	}
	return a.String(), nil
}

// previousOwners returns the other services that currently have any of the addresses.
func (m *SetManual) previousOwners(tx *state.Tx) []*VirtualIP {
	var all []*VirtualIP
	for _, a := range m.Addresses {
		for v := range virtualIPs.Each(tx, "manual", state.Key(a)) {
			if state.FoldKey(v.Service) != state.FoldKey(m.Service) && !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	return all
}

// Apply returns a SetManualResult. It fails without changes if any address cannot be assigned.
func (m *SetManual) Apply(tx *state.Tx) (any, error) {
	for _, text := range m.Addresses {
		if _, err := parseManualIP(text); err != nil {
			return nil, err
		}
	}
	v := virtualIPs.Get(tx, state.FoldKey(m.Service))
	if v == nil {
		return SetManualResult{}, nil
	}
	owners := m.previousOwners(tx)
	for _, other := range owners {
		if m.Checked && !slices.Contains(m.From, other.Service) {
			return nil, rpc.Errorf(rpc.Conflict, "ManualVIPs: some of the addresses were concurrently assigned to service %q: try again", other.Service)
		}
	}
	moved := SetManualResult{Found: true}
	for _, other := range owners {
		row := *other
		row.Manual = slices.DeleteFunc(slices.Clone(row.Manual), func(a string) bool { return slices.Contains(m.Addresses, a) })
		virtualIPs.Insert(tx, &row)
		moved.From = append(moved.From, other.Service)
	}
	slices.Sort(moved.From)
	if !slices.Equal(v.Manual, m.Addresses) {
		row := *v
		row.Manual = m.Addresses
		virtualIPs.Insert(tx, &row)
	}
	return moved, nil
}
