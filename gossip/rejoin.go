package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/atomicfile"
)

// A rejoinList persists the members to rejoin after a restart: live and failed members, and those of the previous run that are
// still missing. Serf's snapshot is not enough: it omits failed members, and may leave its last 500 ms of changes unflushed until
// the next change, so a killed agent in a quiet cluster would forget its peers.
type rejoinList struct {
	path    string // empty disables persistence
	changed chan struct{}
	history clusterHistory // empty on servers

	mu      sync.Mutex        // guards the fields below and the file
	pending map[string]string // addresses of previous members not seen since startup, by name
	text    string            // current file content
	left    bool
}

// rejoinWriteDelay batches member changes into one write.
const rejoinWriteDelay = time.Second

func newRejoinList(path string) *rejoinList {
	return &rejoinList{path: path, changed: make(chan struct{}, 1)}
}

// notify schedules a write. It does not block.
func (r *rejoinList) notify() { retry.Wake(r.changed) }

// run writes the file after member changes until ctx ends. A failed write goes to onError and is retried at the next change.
func (r *rejoinList) run(ctx context.Context, members func() []serf.Member, onError func(error)) {
	for {
		select {
		case <-r.changed:
		case <-ctx.Done():
			return
		}
		if retry.Sleep(ctx, rejoinWriteDelay) != nil {
			return
		}
		if err := r.write(members()); err != nil {
			onError(err)
		}
	}
}

// SaveRejoinList persists the members and former clusters of a started pool without the usual delay. It logs a failure.
func (p *Pool) SaveRejoinList() {
	if p.rejoinList.path == "" {
		return
	}
	if err := p.rejoinList.write(p.instance.Load().serf.Members()); err != nil {
		p.log.Error("failed to persist rejoin list", "error", err)
	}
}

// missingAddresses returns the addresses of previous members that have not been seen since startup, by name.
func (p *Pool) missingAddresses() map[string]string {
	r := p.rejoinList
	r.mu.Lock()
	missing := maps.Clone(r.pending)
	r.mu.Unlock()
	p.table.OmitKnown(missing) // pending lags until the next write
	return missing
}

// Missing returns the names of previous members that this agent has not seen since startup and still tries to rejoin. Like failed
// members, they count only until the reconnect timeout, measured from startup, although a lone agent keeps trying after that.
func (p *Pool) Missing() map[string]bool {
	_, err := p.running()
	if err != nil || time.Since(p.startTime) >= p.cfg.ReconnectTimeout {
		return nil
	}
	missing := map[string]bool{}
	for name := range p.missingAddresses() {
		missing[name] = true
	}
	return missing
}

// ForgetMissing drops the missing members from the rejoin list.
func (p *Pool) ForgetMissing() {
	r := p.rejoinList
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.pending)
	r.notify()
}

func (r *rejoinList) write(members []serf.Member) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var lines []string
	add := func(name, address string) { lines = append(lines, fmt.Sprintf("alive: %s %s\n", name, address)) }
	for _, m := range members {
		delete(r.pending, m.Name)
		if m.Status == serf.StatusAlive || m.Status == serf.StatusFailed {
			address := netip.AddrPortFrom(addrOf(m.Addr), m.Port).String()
			add(m.Name, address)
			if m.Status == serf.StatusAlive && !isServer(m) && m.Tags[tagLictor] != tagYes {
				lines = append(lines, consulClientLine+address+"\n")
			}
		}
	}
	for name, address := range r.pending {
		add(name, address)
	}
	slices.Sort(lines)
	text := strings.Join(lines, "") + r.history.encode()
	if r.left || text == r.text {
		return nil
	}
	if err := atomicfile.Replace(r.path, []byte(text), 0o600); err != nil {
		return err
	}
	r.text = text
	return nil
}

// remove deletes the file and disables further writes, so that an agent that left does not rejoin after a restart.
func (r *rejoinList) remove() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.left = true
	if err := os.Remove(r.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// previousMembers returns the addresses of the other members in serf's snapshot and the rejoin list, by name.
func (c *Config) previousMembers() (map[string]string, error) {
	members, err := readMembers(c.snapshotPath(), c.RejoinAfterLeave)
	if err != nil {
		return nil, err
	}
	more, err := readMembers(c.rejoinListPath(), c.RejoinAfterLeave)
	if err != nil {
		return nil, err
	}
	maps.Copy(members, more)
	delete(members, c.memberName())
	return members, nil
}

// rejoinSample is the number of previous members tried per round: enough to merge split groups of any size, and cheap even if a
// thousand members are gone.
const rejoinSample = 10

// readMembers reads member addresses by name from serf's snapshot or from a rejoin list, which has the same format. A missing file
// counts as empty.
func readMembers(path string, rejoinAfterLeave bool) (map[string]string, error) {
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
			return members, nil // ignore an incomplete last line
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

// Rejoin contacts a sample of the previous members that have not been seen since startup, and reports whether nothing is left to
// do. Serf stops at the first member that responds, so a simultaneous restart, as after a power loss, can leave separate groups.
// The pool must have started. Stop interrupts the call.
func (p *Pool) Rejoin() (done bool) {
	in := p.instance.Load()
	if !in.hasPrevious || in.rejoining.Lock(in.ctx) != nil {
		return true
	}
	defer in.rejoining.Unlock()
	in.rejoinErr.Store(new(error))
	missing := p.missingAddresses() // excludes failed members, which serf retries, and left ones
	var attempts sync.WaitGroup     // in parallel, because a silent member takes up to the TCP timeout
	p.rejoinSome(in, &attempts, missing)
	in.announced = in.announced || (in.ctx.Err() == nil && p.announceJoin(in.ctx, in.serf))
	attempts.Wait()
	return in.ctx.Err() != nil || (len(missing) == 0 && in.announced)
}

// RejoinError returns the error of one member that the last Rejoin failed to join, or nil.
func (p *Pool) RejoinError() error {
	if err := p.instance.Load().rejoinErr.Load(); err != nil {
		return *err
	}
	return nil
}

// rejoinSome starts to join a sample of the members, whose addresses are given by name.
func (p *Pool) rejoinSome(in *instance, attempts *sync.WaitGroup, members map[string]string) {
	tried := 0
	for name, addr := range members { // map order gives a random sample
		if tried++; tried > rejoinSample || in.ctx.Err() != nil {
			break
		}
		attempts.Go(func() {
			if _, err := in.serf.Memberlist().Join([]string{name + "/" + addr}); err != nil {
				in.rejoinErr.Store(&err)
				p.log.Debug("failed to rejoin previously known member", "member", name, "address", addr, "error", err)
			}
		})
	}
}

// announceJoin broadcasts a join intent and reports whether it reached a member. Serf's automatic rejoin sends none, so an agent
// that was force-left and pruned would stay "leaving", and its next failure would count as a leave.
func (p *Pool) announceJoin(ctx context.Context, s *serf.Serf) bool {
	for _, m := range s.Members() {
		if m.Status == serf.StatusAlive && m.Name != p.cfg.memberName() {
			n, _ := p.Join(ctx, []string{m.Name + "/" + memberOf(m).AddrPort().String()}) // the next Rejoin retries
			return n > 0
		}
	}
	return false
}
