package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"lictor/catalog/coordinate"
	"lictor/internal/rpc"
)

// BroadcastKeyring runs a keyring operation in h.Datacenter, which must be set, and, unless it is local-only or the keys are separate,
// in the LAN pools of all other datacenters. The error covers every remote datacenter that failed.
func BroadcastKeyring(ctx context.Context, c rpc.Caller, h rpc.Header, args *KeyringRequest) ([]KeyringResponse, error) {
	switch {
	case args.RelayFactor > MaxRelayFactor:
		return nil, rpc.Errorf(rpc.Invalid, "relay factor must be at most %d", MaxRelayFactor)
	case args.LocalOnly && args.Operation != ListKeys:
		return nil, rpc.Errorf(rpc.Invalid, "local-only can only be set for list requests")
	case args.Operation == UseKey || args.Operation == RemoveKey: // an unreachable datacenter may lack the key, or use it
		if _, err := BroadcastKeyring(ctx, c, h, &KeyringRequest{Operation: ListKeys}); rpc.CodeOf(err) == rpc.NoDatacenter {
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	all, err := KeyringMethod.Call(ctx, c, h, args)
	if err != nil || args.LocalOnly || slices.ContainsFunc(all, func(r KeyringResponse) bool { return r.Separate }) {
		return all, err
	}
	names, err := coordinate.NamesMethod.Call(ctx, c, h, &struct{}{})
	if err != nil {
		return nil, err
	}
	origin, errs := h.Datacenter, []error(nil)
	for _, h.Datacenter = range names {
		answered := func(r KeyringResponse) bool { return !r.WAN && r.Datacenter == h.Datacenter }
		if h.Datacenter == origin || slices.ContainsFunc(all, answered) { // a Consul server asks the other datacenters itself
			continue
		}
		other := *args
		other.LocalOnly = true
		more, err := KeyringMethod.Call(ctx, c, h, &other)
		if err != nil {
			errs = append(errs, fmt.Errorf("datacenter %q: %w", h.Datacenter, err))
		}
		all = append(all, more...)
	}
	return all, errors.Join(errs...)
}
