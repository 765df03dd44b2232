package catalog

import (
	"context"
	"net/netip"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o manual_gen.go -tests=false -io=false

// SetManualMethod gives a service addresses in the mesh beside the one that it has by itself.
var SetManualMethod = rpc.Method[SetManual, Moved]{Name: "Catalog.SetManualAddresses"}

// A SetManual makes Addresses all that a service has been given, and takes them from others. Of a service that has no address
// in the mesh by itself it changes nothing.
type SetManual struct {
	Service   string
	Addresses []string `msg:"Addresses,allownil"`
	// With Checked no others may lose an address than From, as who asks was allowed to write these.
	Checked bool
	From    []string `msg:"From,allownil"`
}

// Moved is what has come of it.
type Moved struct {
	Found bool     // the service is in the mesh
	From  []string `msg:"From,allownil"` // services that had some of the addresses, in order
}

// maxManual bounds how many addresses a service can be given.
const maxManual = 64

// SetManual answers SetManualMethod. Who asks must be allowed to write the service, and those that lose an address.
func (s *Service) SetManual(ctx context.Context, az acl.Authorizer, m *SetManual) (Moved, error) {
	if err := acl.Require(az, acl.Service, m.Service, acl.Write); err != nil {
		return Moved{}, err
	}
	if len(m.Addresses) > maxManual {
		return Moved{}, rpc.Errorf(rpc.Invalid, "ManualVIPs: %d addresses exceed the limit of %d", len(m.Addresses), maxManual)
	}
	for i, text := range m.Addresses {
		a, err := manualAddress(text)
		if err != nil {
			return Moved{}, err
		}
		m.Addresses[i] = a
	}
	slices.Sort(m.Addresses)
	m.Addresses = slices.Compact(m.Addresses)
	m.Checked, m.From = true, nil
	for _, v := range m.losers(s.Log.DB().Read().Unwatched()) {
		if err := acl.Require(az, acl.Service, v.Service, acl.Write); err != nil {
			return Moved{}, err
		}
		m.From = append(m.From, v.Service)
	}
	answer, err := s.Log.Apply(ctx, m)
	if err != nil {
		return Moved{}, err
	}
	return answer.(Moved), nil
}

// manualAddress reads an address that a service can be given, and writes it as it is kept.
func manualAddress(text string) (string, error) {
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return "", rpc.Errorf(rpc.Invalid, "ManualVIPs: %q is not an IP address", text)
	}
	if a = a.Unmap(); assigned(a) {
		return "", rpc.Errorf(rpc.Invalid, "ManualVIPs: %s is in 240.0.0.0/4, which is reserved for automatically assigned virtual IPs", a)
	}
	return a.String(), nil
}

// losers are the other services that have some of the addresses.
func (m *SetManual) losers(tx *state.Tx) []*Virtual {
	var all []*Virtual
	for _, a := range m.Addresses {
		for v := range virtuals.Each(tx, "manual", state.Key(a)) {
			if fold(v.Service) != fold(m.Service) && !slices.Contains(all, v) {
				all = append(all, v)
			}
		}
	}
	return all
}

// Apply answers a Moved. It changes nothing if some of the addresses cannot be given.
func (m *SetManual) Apply(tx *state.Tx) (any, error) {
	for _, text := range m.Addresses {
		if _, err := manualAddress(text); err != nil {
			return nil, err
		}
	}
	v := virtuals.Get(tx, fold(m.Service))
	if v == nil {
		return Moved{}, nil
	}
	losers := m.losers(tx)
	for _, other := range losers {
		if m.Checked && !slices.Contains(m.From, other.Service) {
			return nil, rpc.Errorf(rpc.Conflict, "ManualVIPs: some of the addresses were concurrently assigned to service %q: try again", other.Service)
		}
	}
	moved := Moved{Found: true}
	for _, other := range losers {
		row := *other
		row.Manual = slices.DeleteFunc(slices.Clone(row.Manual), func(a string) bool { return slices.Contains(m.Addresses, a) })
		virtuals.Insert(tx, &row)
		moved.From = append(moved.From, other.Service)
	}
	slices.Sort(moved.From)
	if !slices.Equal(v.Manual, m.Addresses) {
		row := *v
		row.Manual = m.Addresses
		virtuals.Insert(tx, &row)
	}
	return moved, nil
}
