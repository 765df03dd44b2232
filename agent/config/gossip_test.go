package config

import "testing"

func TestConfiguredRetransmitMultIsFixed(t *testing.T) {
	for hcl, want := range map[string]bool{
		``:                                    false,
		`gossip_lan { retransmit_mult = 0 }`:  false,
		`gossip_lan { retransmit_mult = 12 }`: true,
	} {
		c, err := loadServerConfig(t, hcl)
		if err != nil {
			t.Fatal(err)
		}
		if g := c.Gossip; g.FixedRetransmitLAN != want || g.LAN.RetransmitMult != 12 {
			t.Errorf("%q: fixed %v, multiplier %d", hcl, g.FixedRetransmitLAN, g.LAN.RetransmitMult)
		}
	}
}
