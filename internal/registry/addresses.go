package registry

import (
	"context"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A ReadService is a definition that a client has read and sent back.
type ReadService struct {
	Definition *catalog.ServiceDefinition
	// Outdated reports whether the stored instance has changed since the read. It is nil if the request does not tell.
	Outdated func(stored *catalog.Instance) bool
}

// DropDerivedAddresses removes the tagged IP addresses that were derived from the stored or an earlier address and port, so that
// the registration derives them again. DNS prefers them to the new address.
func DropDerivedAddresses(ctx context.Context, services Services, r Request, read ReadService) error {
	d := read.Definition
	sent := d.Instance("")
	differing := slices.DeleteFunc([]string{"lan_ipv4", "wan_ipv4", "lan_ipv6", "wan_ipv6"}, func(tag string) bool {
		address, ok := d.TaggedAddresses[tag]
		return !ok || address == catalog.ServiceAddress{Address: sent.Address, Port: sent.Port}
	})
	if len(differing) == 0 {
		return nil
	}
	stored, err := services.Service(ctx, r, d.Identity(), Wait{While: func(*catalog.Instance) bool { return false }})
	if err != nil {
		if rpc.CodeOf(err) == rpc.NotFound {
			return nil
		}
		return err
	}
	for _, tag := range slices.DeleteFunc(differing, func(tag string) bool { return !read.isDerived(tag, stored) }) {
		delete(d.TaggedAddresses, tag)
	}
	return nil
}

// isDerived reports whether a tagged address of the request was derived, as opposed to set by the client.
func (s ReadService) isDerived(tag string, stored *catalog.Instance) bool {
	sent, current := s.Definition.TaggedAddresses, catalog.ServiceAddress{Address: stored.Address, Port: stored.Port}
	if sent[tag] == current {
		return true
	}
	isExplicit := func(tag string) bool {
		address, ok := stored.TaggedAddresses[tag]
		return ok && address != current
	}
	if isExplicit(tag) {
		return false
	}
	// The service may have moved since the read, as when a move is sent twice. Its earlier address is then in the lan_ tag.
	_, family, _ := strings.Cut(tag, "_")
	lan, wan := "lan_"+family, "wan_"+family
	if s.Outdated == nil {
		return sent[lan] == sent[wan]
	}
	// Both tags are derived from one address, so they differ only if the client has set one of them.
	return (sent[lan] == sent[wan] || (tag == lan && isExplicit(wan))) && s.Outdated(stored)
}
