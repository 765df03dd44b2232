package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/sys/atomicfile"
)

// A roster keeps on the disk whom the next start is to seek: the members that have not left, and those of before that this agent
// still seeks itself. Serf's snapshot knows those alone that are alive, and what it learns in half a second it leaves in a buffer
// until it learns more: an agent that joined a quiet cluster and was killed after an hour remembered nobody.
type roster struct {
	path    string // "" keeps nothing
	changed chan struct{}

	mu     sync.Mutex        // guards what follows, and the file
	sought map[string]string // addresses of members of before that were not heard of since the start, by name
	text   string            // that is in the file
	left   bool
}

// rosterDelay is how long changes are waited for that come together.
const rosterDelay = time.Second

func newRoster(path string) *roster { return &roster{path: path, changed: make(chan struct{}, 1)} }

// note tells that a member has changed. It does not block.
func (r *roster) note() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// keep writes the file after changes, until the context ends. What cannot be written is told, and tried again after the next.
func (r *roster) keep(ctx context.Context, members func() []serf.Member, failed func(error)) {
	for {
		select {
		case <-r.changed:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(rosterDelay):
		case <-ctx.Done():
			return
		}
		if err := r.write(members()); err != nil {
			failed(err)
		}
	}
}

// missing is who of the members of before was not heard of yet.
func (r *roster) missing(members []serf.Member) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard(members)
	return maps.Clone(r.sought)
}

// Missing are the members of before, of which this agent has not heard since it started, and which it still seeks. Like others that
// have failed they count as members until the reconnect timeout is over, from the start on; who is alone seeks them for longer.
func (p *Pool) Missing() map[string]bool {
	s, err := p.running()
	if err != nil || time.Since(p.begun) >= max(p.cfg.ReconnectTimeout, p.cfg.ReconnectTimeoutServers) {
		return nil
	}
	missing := map[string]bool{}
	for name := range p.roster.missing(s.Members()) {
		missing[name] = true
	}
	return missing
}

// heard notes whom this agent knows now. It needs mu.
func (r *roster) heard(members []serf.Member) {
	for _, m := range members {
		delete(r.sought, m.Name)
	}
}

// giveUp seeks nobody any more.
func (r *roster) giveUp() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.sought)
	r.note()
}

func (r *roster) write(members []serf.Member) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard(members)
	var lines []string
	add := func(name, address string) { lines = append(lines, fmt.Sprintf("alive: %s %s\n", name, address)) }
	for _, m := range members {
		if m.Status == serf.StatusAlive || m.Status == serf.StatusFailed {
			member := memberOf(m)
			add(m.Name, member.AddrPort().String())
			if m.Status == serf.StatusAlive && !member.Meta.Server && !member.Meta.Lictor {
				lines = append(lines, consulClientLine+member.AddrPort().String()+"\n")
			}
		}
	}
	for name, address := range r.sought {
		add(name, address)
	}
	slices.Sort(lines)
	text := strings.Join(lines, "")
	if r.left || text == r.text {
		return nil
	}
	if err := atomicfile.Replace(r.path, []byte(text), 0o600); err != nil {
		return err
	}
	r.text = text
	return nil
}

// forget removes the file for good: who has left does not come back by itself.
func (r *roster) forget() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.left = true
	if err := os.Remove(r.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// before is who was a member when this agent ran last, as serf's snapshot and the roster tell, but for itself.
func (c *Config) before() (map[string]string, error) {
	members, err := remembered(c.snapshotPath(), c.RejoinAfterLeave)
	if err != nil {
		return nil, err
	}
	more, err := remembered(c.rosterPath(), c.RejoinAfterLeave)
	if err != nil {
		return nil, err
	}
	maps.Copy(members, more)
	delete(members, c.memberName())
	return members, nil
}

// rejoinSample is how many of the members of before are tried at a time: enough that islands find each other however many
// members they have, and few enough that a thousand dead ones cost nothing.
const rejoinSample = 10

// rejoinAfter are the pauses before each try, the last of them for as long as this agent is alone. The longest are for hosts that
// take their time to come up again.
var rejoinAfter = []time.Duration{2 * time.Second, 5 * time.Second, 15 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute}

// remembered reads from serf's snapshot, or from a roster, whose lines are of the same form, the addresses of the members that it
// names, by name. A file that is not there has none.
func remembered(path string, rejoinAfterLeave bool) (map[string]string, error) {
	members := map[string]string{}
	if path == "" {
		return members, nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return members, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in := bufio.NewReader(f)
	for {
		line, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return members, nil // half a line is not yet one
		}
		if err != nil {
			return nil, err
		}
		kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch at := strings.LastIndexByte(rest, ' '); {
		case kind == "alive" && at > 0:
			members[rest[:at]] = rest[at+1:]
		case kind == "not-alive":
			delete(members, rest)
		case kind == "leave" && !rejoinAfterLeave:
			clear(members)
		}
	}
}

// rejoin seeks members of before that this agent has not heard of since it started. Serf tries one after the other until
// the first answers, once: when all come back at the same time, as after a loss of power, that leaves islands of those that
// found each other, and who was the first of all is alone. It runs until all are known, it has tried for long and is not alone, or
// the context ends.
func (p *Pool) rejoin(ctx context.Context, s *serf.Serf) {
	announced := false
	for try := 0; ; try++ {
		if try >= len(rejoinAfter) && s.Memberlist().NumMembers() > 1 {
			p.roster.giveUp()
			return
		}
		select {
		case <-time.After(rejoinAfter[min(try, len(rejoinAfter)-1)]):
		case <-ctx.Done():
			return
		}
		announced = announced || p.announce(ctx, s)
		missing := p.roster.missing(s.Members()) // the failed ones serf tries by itself, and who has left has left
		if len(missing) == 0 && announced {
			return
		}
		tried := 0
		for name, addr := range missing { // in the order of chance
			if tried++; tried > rejoinSample || ctx.Err() != nil {
				break
			}
			if _, err := s.Memberlist().Join([]string{name + "/" + addr}); err != nil {
				p.log.Debug("failed to rejoin previously known member", "member", name, "address", addr, "error", err)
			}
		}
	}
}

// announce tells the others that this agent has joined, and reports whether anybody has heard it. Serf does not when it comes back by itself: who was made to
// leave after a death, and pruned, would count as leaving for as long as it lives, and its next death for a leave.
func (p *Pool) announce(ctx context.Context, s *serf.Serf) bool {
	for _, m := range s.Members() {
		if m.Status == serf.StatusAlive && m.Name != p.cfg.memberName() {
			n, _ := p.Join(ctx, []string{m.Name + "/" + memberOf(m).AddrPort().String()}) // what fails is tried again
			return n > 0
		}
	}
	return false
}
