package config

import (
	"encoding/base64"
	"net/netip"
	"time"

	"lictor/gossip"
)

// Gossip configures the LAN and WAN gossip pools.
type Gossip struct {
	LAN            Tuning    `config:"gossip_lan"`
	WAN            WANGossip `config:"gossip_wan"`
	EncryptKey     string    `config:"encrypt" debug:"EncryptKey,secret"`                     // gossip encryption key: 16, 24 or 32 bytes in base64
	VerifyIncoming bool      `config:"encrypt_verify_incoming" debug:"EncryptVerifyIncoming"` // refuse gossip that is not encrypted
	VerifyOutgoing bool      `config:"encrypt_verify_outgoing" debug:"EncryptVerifyOutgoing"` // encrypt all outgoing gossip
	AllowedLAN     []string  `config:"serf_lan_allowed_cidrs" debug:"SerfAllowedCIDRsLAN"`    // CIDR blocks allowed in the LAN gossip pool
	AllowedWAN     []string  `config:"serf_wan_allowed_cidrs" debug:"SerfAllowedCIDRsWAN"`    // CIDR blocks allowed in the WAN gossip pool
	NoCoordinates  bool      `config:"disable_coordinates" debug:"DisableCoordinates"`        // do not measure network coordinates

	NetworksLAN []netip.Prefix `config:"-"` // AllowedLAN, parsed
	NetworksWAN []netip.Prefix `config:"-"` // AllowedWAN, parsed
	// FixedRetransmitLAN is set if gossip_lan.retransmit_mult is configured. The default falls as the pool grows.
	FixedRetransmitLAN bool `config:"-"`
}

// Tuning holds the gossip timing of one pool.
type Tuning struct {
	GossipNodes    int           `config:"gossip_nodes" debug:"GossipNodes"`       // number of members to gossip to per interval
	GossipInterval time.Duration `config:"gossip_interval" debug:"GossipInterval"` // interval between gossip rounds
	ProbeInterval  time.Duration `config:"probe_interval" debug:"ProbeInterval"`   // interval between probes of a random member
	ProbeTimeout   time.Duration `config:"probe_timeout" debug:"ProbeTimeout"`     // timeout for a probe acknowledgement
	SuspicionMult  int           `config:"suspicion_mult" debug:"SuspicionMult"`   // multiplier for the time before a suspect member is declared failed
	RetransmitMult int           `config:"retransmit_mult" debug:"RetransmitMult"` // retransmission multiplier; the LAN default falls in large pools
}

// WANGossip configures the WAN gossip pool.
type WANGossip struct {
	Tuning    `config:",inline"`
	Transport string `config:"transport"` // udp; tcp, for links that drop UDP; or tls, over ports.server with the certificates of tls.internal_rpc, and no other port
}

func defaultGossip() Gossip {
	return Gossip{
		LAN: Tuning{
			GossipNodes: 3, GossipInterval: 200 * ms, ProbeInterval: time.Second, ProbeTimeout: 500 * ms,
			SuspicionMult: 4, RetransmitMult: 12, // see gossip/DESIGN.md
		},
		WAN: WANGossip{Transport: gossip.OverUDP.String(), Tuning: Tuning{
			GossipNodes: 3, GossipInterval: 500 * ms, ProbeInterval: 5 * time.Second, ProbeTimeout: 3 * time.Second,
			SuspicionMult: 6, RetransmitMult: 4,
		}},
		VerifyIncoming: true, VerifyOutgoing: true,
	}
}

func (g *Gossip) check(r *report) {
	if g.EncryptKey != "" {
		key, err := base64.StdEncoding.DecodeString(g.EncryptKey)
		if err != nil || len(key) != 16 && len(key) != 24 && len(key) != 32 {
			r.reject("encrypt", "must be the base64 form of 16, 24 or 32 bytes; \"lictor keygen\" makes one")
		}
	}
	g.NetworksLAN = r.networks("serf_lan_allowed_cidrs", g.AllowedLAN)
	g.NetworksWAN = r.networks("serf_wan_allowed_cidrs", g.AllowedWAN)
	r.oneOf("gossip_wan.transport", g.WAN.Transport, gossip.Transports()...)
}

// checkTransport rejects gossip over TLS without certificates. It must run after TLS.check.
func (g *Gossip) checkTransport(r *report, c *Config) {
	t := &c.TLS.InternalRPC
	if c.Server.Server && g.WAN.Transport == gossip.OverTLS.String() && (t.CertFile == "" || t.CAFile == "" && t.CAPath == "") {
		r.reject("gossip_wan.transport", "is tls, which needs tls.internal_rpc.ca_file or ca_path, cert_file and key_file")
	}
}
