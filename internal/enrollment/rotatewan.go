package enrollment

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// RotateWANMethod replaces the WAN gossip key. Its argument forces the rotation past datacenters that lag.
var RotateWANMethod = operatorWrite[bool, bool]("Enrollment.RotateWANKey")

// maxWANKeys limits the keys that interrupted rotations leave.
const maxWANKeys = 8

// RotateWANKey serves RotateWANMethod. It requires keyring:write. The keys never travel through gossip, so a retired datacenter does
// not get them, and one that is cut off catches up when it returns.
func (d Federator) RotateWANKey(ctx context.Context, az acl.Authorizer, force *bool) (bool, error) {
	if err := acl.Require(az, acl.Keyring, "", acl.Write); err != nil {
		return false, err
	}
	if err := d.rotating.Lock(ctx); err != nil {
		return false, err
	}
	defer d.rotating.Unlock()
	key := []string{newGossipKey()}
	steps := []func(keys []string) []string{
		func(keys []string) []string { return distinct(keys[:min(len(keys), maxWANKeys-1)], key) },
		func(keys []string) []string { return distinct(key, keys) },
		func([]string) []string { return key },
	}
	var current *Federation
	for _, step := range steps {
		if lagging := d.awaitWANKeys(ctx, current); len(lagging) > 0 && !*force {
			return false, rpc.Errorf(rpc.Conflict, "these datacenters have not received the new WAN key: %s. Check that they run, "+
				"read their leaders' logs and try again, or use -force", listNames(lagging))
		}
		err := d.edit(ctx, func(f *Federation) error {
			f.Members.WANKeys, current = step(f.Members.WANKeys), f
			return requirePrimary(f, d.cfg.Datacenter)
		})
		if err != nil {
			return false, err
		}
	}
	d.cfg.Logger.Info("rotated the WAN gossip key", "accessor", az.Accessor())
	return true, nil
}

// awaitWANKeys waits until the secondaries have the keys of f, which may be nil. It returns those that do not.
func (d Federator) awaitWANKeys(ctx context.Context, f *Federation) []string {
	for start := time.Now(); ; {
		lagging := d.lagging(f, func(p Progress) bool { return p.WANKeys == f.keysHash() })
		if len(lagging) == 0 || time.Since(start) >= hostsWait || retry.Sleep(ctx, hostsPoll) != nil {
			return lagging
		}
	}
}
