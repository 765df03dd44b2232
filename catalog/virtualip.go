package catalog

import (
	"fmt"
	"maps"
	"net/netip"

	"lictor/internal/state"
)

//go:generate go tool msgp -o virtualip_gen.go -tests=false -io=false

// A VirtualIP holds the mesh addresses of a service. Its automatic address is 240.0.0.0 plus Number.
type VirtualIP struct {
	Service  string
	Peer     string `msg:"Peer,omitempty"` // set for an imported service
	Number   uint32
	Reserved bool // a config entry names the service, so it needs no instances to retain the address
	// Manual lists additional addresses assigned with SetManual. Each belongs to only one service.
	Manual []string `msg:"Manual,allownil"`
}

// A FreeVirtualIP is a released number that can be assigned again.
type FreeVirtualIP struct{ Number uint32 }

var (
	virtualIPs = state.NewTable("virtual-ips", func(v *VirtualIP) string { return virtualIPKey(v.Peer, v.Service) },
		state.Index[VirtualIP]{Name: "number", Keys: state.One(func(v *VirtualIP) string { return numberKey(v.Number) })},
		state.Index[VirtualIP]{Name: "manual", Keys: func(v *VirtualIP) []string {
			keys := make([]string, len(v.Manual))
			for i, a := range v.Manual {
				keys[i] = state.Key(a)
			}
			return keys
		}})
	freeVirtualIPs = state.NewTable("free-virtual-ips", func(s *FreeVirtualIP) string { return numberKey(s.Number) })
)

// virtualIPKey sorts imported services last. Folded names are valid UTF-8, and never start with their prefix.
func virtualIPKey(peer, service string) string {
	if peer == "" {
		return state.FoldKey(service)
	}
	return "\xff" + state.FoldKey(peer, service)
}

// numberKey returns a table key that sorts numerically.
func numberKey(n uint32) string { return fmt.Sprintf("%08x\x00", n) }

// virtualTag is the tagged address in which an instance carries the virtual IP of its mesh destination.
const virtualTag = "consul-virtual"

// maxVirtualIPNumber keeps addresses inside 240.0.0.0/4.
const maxVirtualIPNumber = 1<<28 - 2

// inAutomaticRange reports whether a is in 240.0.0.0/4. A manual address in that range could collide with a current or future
// automatic one.
func inAutomaticRange(a netip.Addr) bool { return a.Is4() && a.As4()[0] >= 240 }

// Address returns the service's automatic virtual IP.
func (v *VirtualIP) Address() string {
	n := 240<<24 | v.Number
	return netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}).String()
}

// assignVirtualIP returns the virtual IP of a service, assigning the lowest free one if it has none. It returns nil if the range is
// exhausted.
func assignVirtualIP(tx *state.Tx, service string) *VirtualIP {
	return assignVirtualIPOf(tx, "", service)
}

func assignVirtualIPOf(tx *state.Tx, peer, service string) *VirtualIP {
	if v := virtualIPs.Get(tx, virtualIPKey(peer, service)); v != nil {
		return v
	}
	v := &VirtualIP{Service: service, Peer: peer, Number: 1}
	if s := lowestFreeVirtualIP(tx); s != nil {
		v.Number = s.Number
		freeVirtualIPs.Delete(tx, s)
	} else if last := virtualIPs.Last(tx, "number"); last != nil {
		v.Number = last.Number + 1
	}
	if v.Number > maxVirtualIPNumber {
		return nil
	}
	virtualIPs.Insert(tx, v)
	return v
}

func lowestFreeVirtualIP(tx *state.Tx) *FreeVirtualIP {
	for s := range freeVirtualIPs.All(tx) {
		return s
	}
	return nil
}

// ReserveVirtualIP assigns a virtual IP to a service that a config entry names, and retains it until ReleaseVirtualIP.
func ReserveVirtualIP(tx *state.Tx, service string) {
	if v := assignVirtualIP(tx, service); v != nil && !v.Reserved {
		reserved := *v
		reserved.Reserved = true
		virtualIPs.Insert(tx, &reserved)
	}
}

// ReleaseVirtualIP ends a reservation. The service retains its address as long as it has instances.
func ReleaseVirtualIP(tx *state.Tx, service string) {
	if v := virtualIPs.Get(tx, state.FoldKey(service)); v != nil && v.Reserved {
		free := *v
		free.Reserved = false
		virtualIPs.Insert(tx, &free)
		freeUnusedVirtualIP(tx, service)
	}
}

// FindVirtualIP returns the virtual IPs of a service, or nil, and the index at which any virtual IP last changed.
func FindVirtualIP(tx *state.Tx, service string) (*VirtualIP, uint64) {
	return FindPeerVirtualIP(tx, "", service)
}

// FindPeerVirtualIP is FindVirtualIP for a service that is imported from a peer, or for a local one if peer is "".
func FindPeerVirtualIP(tx *state.Tx, peer, service string) (*VirtualIP, uint64) {
	return virtualIPs.Get(tx, virtualIPKey(peer, service)), tx.Unwatched().Changed(virtualIPs.Name())
}

// WatchVirtualIPs watches all virtual IPs.
func WatchVirtualIPs(tx *state.Tx) { tx.Changed(virtualIPs.Name()) }

// freeUnusedVirtualIP frees a service's address if the service has no instances, sidecar proxies or reservation.
func freeUnusedVirtualIP(tx *state.Tx, service string) {
	v := virtualIPs.Get(tx, state.FoldKey(service))
	if v == nil || v.Reserved || instances.First(tx, "service", state.FoldKey(service)) != nil || instances.First(tx, "connect", state.FoldKey(service)) != nil {
		return
	}
	freeVirtualIP(tx, v)
}

func freeVirtualIP(tx *state.Tx, v *VirtualIP) {
	virtualIPs.Delete(tx, v)
	freeVirtualIPs.Insert(tx, &FreeVirtualIP{v.Number})
}

// addVirtualIP adds the virtual IP of an instance's mesh destination to its tagged addresses, assigning one if needed.
func addVirtualIP(tx *state.Tx, i *Instance) {
	service := i.Destination()
	if service == "" {
		return
	}
	v := assignVirtualIP(tx, service)
	if v == nil {
		return
	}
	tagged := maps.Clone(i.TaggedAddresses)
	if tagged == nil {
		tagged = map[string]ServiceAddress{}
	}
	tagged[virtualTag] = ServiceAddress{Address: v.Address(), Port: i.Port}
	i.TaggedAddresses = tagged
}
