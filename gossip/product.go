package gossip

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

// Backoff between probes of a server whose tags fit both products.
const (
	minIdentifyDelay = 250 * time.Millisecond
	maxIdentifyDelay = 16 * time.Second
)

// provesLictor reports whether the tags include one that Consul never sends.
func (t Tags) provesLictor() bool {
	return t.Lictor || t.ClusterID != "" || t.Release != "" || t.Transport != OverUDP
}

func (m Member) mayBeConsulServer() bool {
	return m.Recognized && m.Meta.Server && !m.Meta.provesLictor()
}

// serverProducts distinguishes Lictor servers from Consul servers. A server counts as Consul until its tags or a probe prove
// otherwise.
type serverProducts struct {
	probe       func(context.Context, Member) bool // nil treats every server as Lictor
	probeConsul func(context.Context, Member) bool // may be nil
	own         Tags                               // of this agent
	log         *slog.Logger
	confirmed   chan *candidate // read by the pump
	probes      sync.WaitGroup

	mu         sync.Mutex            // guards candidates and their lictor fields
	candidates map[string]*candidate // by member name
}

// A candidate is a server that only a probe can identify.
type candidate struct {
	member Member
	ctx    context.Context // ends at the member's next event
	cancel context.CancelFunc
	lictor bool
}

// classify marks m if it is a Consul server.
func (s *serverProducts) classify(m Member) Member {
	if s.probe == nil || !m.mayBeConsulServer() {
		return m
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.candidates[m.Name]; c == nil || !c.lictor {
		m.Recognized, m.ConsulServer = false, true
	}
	return m
}

// observe starts or stops the probe of an event's member and returns the classified event. Only the pump calls it.
func (s *serverProducts) observe(ctx context.Context, e Event) Event {
	m, alive := e.Member, e.Type == MemberJoin || e.Type == MemberUpdate
	s.mu.Lock()
	if c := s.candidates[m.Name]; c != nil {
		c.cancel()
		if alive || e.Type == MemberReap { // the other product may have taken over the name
			delete(s.candidates, m.Name)
		}
	}
	switch {
	case s.probe == nil || !alive || !m.mayBeConsulServer():
	case m.Meta.mayBeUntaggedLictor():
		c := &candidate{member: m}
		c.ctx, c.cancel = context.WithCancel(ctx)
		s.candidates[m.Name] = c
		s.probes.Go(func() { s.identify(c) })
	default:
		s.logIgnored(m)
	}
	s.mu.Unlock()
	e.Member = s.classify(m)
	return e
}

// identify probes c until it responds in either protocol or its context ends.
func (s *serverProducts) identify(c *candidate) {
	backoff := retry.Backoff{Min: minIdentifyDelay, Max: maxIdentifyDelay}
	for {
		if s.probeConsul != nil && s.probeConsul(c.ctx, c.member) { // first, because Consul logs an error for the other probe
			s.logIgnored(c.member)
			return
		}
		if s.probe(c.ctx, c.member) {
			break
		}
		delay := backoff.Next()
		if retry.Sleep(c.ctx, delay) != nil {
			return
		}
		if delay == 4*minIdentifyDelay {
			s.logIgnored(c.member)
		}
	}
	select {
	case s.confirmed <- c:
	case <-c.ctx.Done():
	}
}

// confirm records a successful probe. It reports false if the member has changed since. Only the pump calls it.
func (s *serverProducts) confirm(c *candidate) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.lictor = c.ctx.Err() == nil
	return c.lictor
}

// logIgnored warns a server of a Consul server in its own datacenter. Client agents and other datacenters use such a server.
func (s *serverProducts) logIgnored(m Member) {
	if !s.own.Server || s.own.Datacenter != m.Meta.Datacenter {
		return
	}
	s.log.Warn("ignoring Consul server: Lictor does not use it for Raft or RPC; stop it if it is still running (see docs/operations/migrating.md)",
		"server", m.Name, "address", m.AddrPort().String(), "build", m.Meta.Build)
}
