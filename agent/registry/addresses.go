package registry

import (
	"context"
	"slices"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// DropDerivedAddresses prepares a definition that a client has read and sent back. It removes the tagged IP addresses that equal
// the stored instance's address and port, so that the registration derives them again. DNS prefers them to the new address.
func DropDerivedAddresses(ctx context.Context, services Services, r Request, d *catalog.ServiceDefinition) error {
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
	for _, tag := range differing {
		if d.TaggedAddresses[tag] == (catalog.ServiceAddress{Address: stored.Address, Port: stored.Port}) {
			delete(d.TaggedAddresses, tag)
		}
	}
	return nil
}
