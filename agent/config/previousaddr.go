package config

import (
	"net/netip"
	"slices"
)

// previousPrivate returns the host's only RFC 1918 address, if the agent has advertised it to private members before and has never
// advertised a public one. Interfaces and routes cannot show whether other hosts route to a bridge, or whether an interface will come up.
func (d *detector) previousPrivate(all []HostAddr) (HostAddr, bool) {
	private := slices.DeleteFunc(slices.Clone(all), func(h HostAddr) bool { return !h.Addr.Is4() || !h.Addr.IsPrivate() })
	if len(private) != 1 {
		return HostAddr{}, false
	}
	own, others := d.recorded()
	return private[0], len(own) > 0 && own[len(own)-1] == private[0].Addr &&
		!slices.ContainsFunc(own, isPublicV4) && slices.ContainsFunc(others, netip.Addr.IsPrivate)
}

// keepPrevious replaces a public address, or the wait for an address, with the result of previousPrivate. The wait for an interface
// that is down stays, because it ends by itself.
func (d *detector) keepPrevious(all []HostAddr, chosen netip.Addr) netip.Addr {
	waits := d.result.Wait != ""
	if !waits && !isPublicV4(chosen) {
		return chosen
	}
	previous, ok := d.previousPrivate(all)
	if !ok || (waits && previous.Down) {
		return chosen
	}
	d.result.Wait = ""
	d.report.warn("advertise_addr stays at %s of interface %s, as in the previous run: set it if other agents cannot reach that address",
		previous.Addr, previous.Interface)
	return previous.Addr
}

func isPublicV4(addr netip.Addr) bool {
	return addr.Is4() && addr.IsGlobalUnicast() && !addr.IsPrivate() && !sharedAddressSpace.Contains(addr)
}
