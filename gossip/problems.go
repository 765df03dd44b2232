package gossip

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
)

// maxRepeatKeys limits the members whose failures are counted.
const maxRepeatKeys = 1024

// A repeatCounter tells a recurring failure from a single one, such as a lost packet or a restart.
type repeatCounter struct {
	need   int // failures within window
	window time.Duration
	gap    time.Duration // a failure that follows a counted one sooner is part of it

	mu    sync.Mutex             // guards times
	times map[string][]time.Time // of each key's last failures
}

// add counts a failure, and reports whether it recurs.
func (c *repeatCounter) add(key string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	times := slices.DeleteFunc(c.times[key], func(t time.Time) bool { return time.Since(t) > c.window })
	if len(times) == 0 || time.Since(times[len(times)-1]) >= c.gap {
		times = append(times, time.Now())
	}
	if c.times == nil || len(c.times) >= maxRepeatKeys {
		c.times = map[string][]time.Time{}
	}
	c.times[key] = times[max(0, len(times)-c.need):]
	return len(times) >= c.need
}

// A problemReporter reports a pool's refusals and failing probes. memberlist has no delegate for most of them, so it reads
// memberlist's log lines. The tests of this file fail if a new version changes those texts.
type problemReporter struct {
	tracker                  *problem.Tracker
	advertised               func() string
	server                   bool
	udp, suspected, flapping repeatCounter
	old                      oldMembers
}

func newProblemReporter(cfg *Config, a *admission) *problemReporter {
	probe := cfg.Tuning.ProbeInterval
	return &problemReporter{tracker: cfg.Problems, advertised: a.advertised, server: cfg.Tags.Server,
		old:       oldMembers{cfg: cfg, releaseOf: map[string]string{}},
		udp:       repeatCounter{need: 5, window: 20 * probe},
		suspected: repeatCounter{need: 3, window: 5 * time.Minute},
		flapping:  repeatCounter{need: 3, window: 300 * probe, gap: 30 * probe}} // one failure keeps a member suspect for less than the gap
}

// observeLine reports the problem that a log line shows, or returns attributes to add to the line.
// memberlist may hold its locks meanwhile.
func (r *problemReporter) observeLine(line string) (attrs []any, reported bool) {
	text, _ := strings.CutPrefix(line, "memberlist: ")
	starts := func(prefix string) bool { return strings.HasPrefix(text, prefix) }
	has := func(part string) bool { return strings.Contains(text, part) }
	switch {
	case starts("serf: EventMemberReap: "):
		return []any{"reason", "it has left, or was failed for longer than reconnect_timeout (reconnect_timeout_wan in the WAN pool)"}, false
	case starts("Suspect "):
		name, _, _ := strings.Cut(strings.TrimPrefix(text, "Suspect "), " has failed")
		r.memberFailed(name, errors.New("it did not respond to a probe"))
	case starts("Was able to connect to ") && r.udp.add(""):
		r.unreachable(problem.GossipUDPFailed, text)
		return nil, true
	case (starts("Refuting a suspect message") || starts("Refuting a dead message")) && r.suspected.add(""):
		r.unreachable(problem.AgentSuspected, text)
		return nil, true
	case starts("failed to receive: ") && has("crypt"), starts("Decrypt packet failed: ") && has("no installed keys"), starts("Rejected node "),
		starts("ignoring alive message") && (has("is already used by") || has(": part of ")):
		reason, peer, _ := strings.Cut(text, " from=")
		r.tracker.Refuse(problem.GossipRefused, peer, errors.New(reason))
		return nil, true
	}
	return nil, false
}

// unreachable reports a sign that packets do not arrive at this agent's advertised address.
func (r *problemReporter) unreachable(code problem.Code, text string) {
	address := r.advertised()
	r.tracker.Report(code, address, fmt.Errorf("%s; this agent advertises %s", text, address))
}

func (r *problemReporter) observeEvent(e Event) {
	r.old.observe(e)
	switch e.Type {
	case MemberFail:
		r.memberFailed(e.Member.Name, fmt.Errorf("it was declared failed at its advertised address %s", e.Member.AddrPort()))
	case MemberLeave, MemberReap:
		r.tracker.Report(problem.MemberFlapping, e.Member.Name, nil)
	}
}

// memberFailed reports only on servers, or one laptop would make every agent of a large pool warn.
func (r *problemReporter) memberFailed(name string, err error) {
	if r.server && r.flapping.add(name) {
		r.tracker.Report(problem.MemberFlapping, name, err)
	}
}
