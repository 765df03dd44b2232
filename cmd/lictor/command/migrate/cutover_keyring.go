package migrate

import (
	"context"
	"fmt"
	"strings"
)

// recordKeyrings stores the fingerprints of Consul's gossip keys in the journal.
func recordKeyrings(ctx context.Context, c *cutover) (err error) {
	j := &c.journal
	if !j.Settings.GossipEncryption || c.skipKeyringCheck {
		return nil
	}
	j.Keyrings, err = listKeyrings(ctx, c.from[0].Client, len(j.WANPeers) > 0, func(err error) {
		c.console.Warnf("Warning: failed to list the WAN gossip keyring; assuming that it has the keys of the LAN. %v\n", err)
	})
	if err != nil {
		return fmt.Errorf("list the gossip keyring on %s (every member must respond; to go on without it, pass -skip-keyring-check): %w", c.from[0].address, err)
	}
	return nil
}

// checkTargetKeys requires that a Lictor server can gossip with the members that it will join.
func checkTargetKeys(c *cutover, target *serverStatus) error {
	rings, lan := c.journal.Keyrings, target.Stats.LAN.KeyFingerprints
	if rings.LAN == nil || c.skipKeyringCheck || target.isRestored() {
		return nil
	}
	if lan == "" {
		return fmt.Errorf("server %s does not report its gossip keys: run the same release as this command, or pass -skip-keyring-check", target.Config.NodeName)
	}
	var wan []string
	if target.Stats.WAN != nil {
		wan = strings.Fields(target.Stats.WAN.KeyFingerprints)
	}
	if err := rings.accept(strings.Fields(lan), wan); err != nil {
		return fmt.Errorf("server %s %w. Stop the Lictor servers and %s. Then %s", target.Config.NodeName, err, discardLictorData, keyringRemedy)
	}
	return nil
}
