package gossip

import (
	"net"
	"testing"
	"time"
)

// NAT forwards the packets for the agent's former address, except its own. The sender stands in for it, and pings the agent directly.
func TestReachesSelfBehindNAT(t *testing.T) {
	const key = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	for name, c := range map[string]struct {
		key, sender, target string
		listed              int // the host at which the agent is listed; 9 does not exist, and 3 has its name
		want                bool
	}{
		"a probe":                  {sender: "other", target: "node1", listed: 9, want: true},
		"an encrypted probe":       {key: key, sender: "other", target: "node1", listed: 9, want: true},
		"a ping by a clone":        {key: key, sender: "node1", target: "node1", listed: 9},
		"a probe of another name":  {sender: "other", target: "gone", listed: 9},
		"the original is in reach": {sender: "other", target: "node1", listed: 3},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				named := func(name string) func(*Config) {
					return func(cfg *Config) { cfg.NodeName, cfg.Encryption.Key = name, c.key }
				}
				agent, sender := s.start(1, named("node1")), s.start(2, named(c.sender))
				s.start(3, named("node1"))
				s.net.CutOneWay(simHost(1), simHost(2)) // or the sender would learn of the agent, and probe it
				go func() {
					for range 5 {
						_, _ = sender.instance.Load().serf.Memberlist().Ping(c.target, net.UDPAddrFromAddrPort(simAddr(1)))
						time.Sleep(700 * time.Millisecond)
					}
				}()
				if got := agent.ReachesSelf(simAddr(c.listed).Addr()); got != c.want {
					t.Errorf("got %t, want %t", got, c.want)
				}
				time.Sleep(10 * time.Second) // for the sender
			})
		})
	}
}
