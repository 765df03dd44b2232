package gossip

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// An agent announces a new address every announceInterval, until announceDuration after it last saw its old address listed.
	announceInterval = time.Second
	announceDuration = 5 * time.Second
)

// announceAddress repeats this agent's new address while other members still list the old one. They discard the new address until
// they declare the old one dead, so it would otherwise spread only with a random push/pull. It runs until ctx ends.
func (p *Pool) announceAddress(ctx context.Context, s *serf.Serf) {
	ticker := time.NewTicker(announceInterval)
	ticker.Stop()
	var until time.Time
	for {
		select {
		case <-p.admission.moved:
			if until.IsZero() {
				ticker.Reset(announceInterval)
			}
			until = time.Now().Add(announceDuration)
		case <-ticker.C:
			p.pushPull(s) // signals moved again if the member still lists the old address
			if time.Now().After(until) {
				ticker.Stop()
				until = time.Time{}
			}
		case <-ctx.Done():
			ticker.Stop()
			return
		}
	}
}

// pushPull exchanges state with a random live member.
func (p *Pool) pushPull(s *serf.Serf) {
	var live []serf.Member
	for _, m := range s.Members() {
		if m.Status == serf.StatusAlive && m.Name != p.cfg.memberName() {
			live = append(live, m)
		}
	}
	if len(live) == 0 {
		return
	}
	m := memberOf(live[rand.IntN(len(live))])
	if _, err := s.Memberlist().Join([]string{m.Name + "/" + m.AddrPort().String()}); err != nil {
		p.log.Debug("failed to exchange state with member", "member", m.Name, "error", err)
	}
}
