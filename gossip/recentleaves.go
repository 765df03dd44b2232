package gossip

import (
	"cmp"
	"strings"
	"sync"
	"time"
)

// leavesPerGeneration limits each of the two maps of recentLeaves. Gossip limits the tags of a member to 512 bytes.
const leavesPerGeneration = 4096

// recentLeaves records the client agents with advertise_reconnect_timeout that left, until they join again. They are reaped early,
// and an absent member may as well be one that has failed or not yet joined.
type recentLeaves struct {
	mu           sync.Mutex              // guards the maps
	newer, older map[string]*recentLeave // by lower-case name
}

type recentLeave struct {
	member Member
	at     time.Time
}

func (r *recentLeaves) observe(e Event) {
	if e.Type != MemberJoin && e.Type != MemberLeave {
		return
	}
	name, meta := strings.ToLower(e.Member.Name), e.Member.Meta
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.newer, name)
	delete(r.older, name)
	if e.Type == MemberJoin || meta.Server || meta.ReconnectTimeout == 0 {
		return
	}
	if r.newer == nil || len(r.newer) >= leavesPerGeneration {
		r.newer, r.older = map[string]*recentLeave{}, r.newer
	}
	e.Member.Tags, e.Member.Status = nil, StatusLeft
	r.newer[name] = &recentLeave{e.Member, time.Now()}
}

// RecentlyLeft returns a client agent that would still be listed as left without its advertise_reconnect_timeout, or nil.
// It ignores the case of the name. The result has Meta, but no Tags.
func (p *Pool) RecentlyLeft(name string) *Member {
	r, key := &p.leaves, strings.ToLower(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	leave := cmp.Or(r.newer[key], r.older[key])
	if leave == nil || time.Since(leave.at) > p.tombstoneTimeout() {
		return nil
	}
	return new(leave.member)
}

// tombstoneTimeout is how long a member that left stays listed, unless it advertises a shorter time.
func (p *Pool) tombstoneTimeout() time.Duration { return max(p.cfg.ReconnectTimeout, tombstoneMin) }
