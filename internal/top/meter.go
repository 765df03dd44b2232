// Package top finds the heaviest callers of a datacenter, for lictor top.
//
// Each server has a Meter, which counts the requests that the server is the first to receive. An API layer starts a Trace for
// each request and adds its bytes; the RPC or query that serves the request names the operation. The Service merges the meters
// of all servers. Nothing here runs in the background.
package top

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"
)

// The dimensions by which requests are counted.
const (
	tokens = iota
	sources
	agents
	operations
	keyPrefixes
	services
	dimensions
)

// The window is a ring of slots. The newest is still filling, so the counts cover between 55 and 60 seconds.
const (
	window     = time.Minute
	slots      = 12
	slotLength = window / slots
)

// maxName limits the bytes of a name.
const maxName = 128

// Row names that stand for something other than themselves.
const (
	Hidden    = "(hidden)"    // the names that the caller may not read
	Unknown   = "(unknown)"   // tokens that do not exist, and operations that the server does not have
	Anonymous = "(anonymous)" // every token while ACLs are disabled
	Refused   = "(refused)"   // HTTP requests that a rate limit or an access rule refused before routing
	Internal  = "(internal)"  // queued work that a server does for itself
	AllKeys   = "(all keys)"  // the empty key prefix
	LongName  = "(long name)" // names over maxName bytes
)

// A Meter counts the requests of the last minute in bounded memory. It is safe for concurrent use. A nil Meter counts nothing.
type Meter struct {
	node    string
	tokens  tokenCache
	started time.Time

	shards [shardCount]shard

	mu   sync.Mutex // guards ring; taken after a shard's
	ring [slots]slot
}

type slot struct {
	number   int64 // of slot lengths since the meter started
	total    counts
	sketches [dimensions]sketch
}

// A Request describes one request. Empty names are not counted.
type Request struct {
	Token     string // the secret, which the meter never stores in its counts
	Source    string // the caller's address
	Agent     string // the node name or address of the agent that the caller used; "" is this server
	Operation string
	Write     bool
	Subject
}

// NewMeter returns the meter of the server with this node name. identify is nil if ACLs are disabled.
func NewMeter(node string, identify Identify) *Meter {
	return &Meter{node: node, tokens: tokenCache{identify: identify, seed: maphash.MakeSeed()}, started: time.Now()}
}

// Count counts a finished request that transferred size bytes.
func (m *Meter) Count(r *Request, size int) {
	c := counts{requests: 1, bytes: uint64(size)}
	if r.Write {
		c[writes] = 1
	}
	m.add(r, &c)
}

func (m *Meter) add(r *Request, c *counts) {
	if m == nil {
		return
	}
	number := m.slotNumber()
	names, description := m.namesOf(r, number)
	s := m.lockAnyShard()
	defer s.mu.Unlock()
	if s.pending.number < number {
		m.flush(&s.pending)
		s.pending.number = number
	}
	s.pending.total.add(c)
	for d, name := range names {
		pending := &s.pending.sketches[d]
		if name == "" || pending.addKnown(name, c) {
			continue
		}
		if d != tokens { // any other name may be a part of a long key or URL
			name = strings.Clone(name)
		}
		pending.insert(name, description[d], c)
		if len(pending.entries) == shardCapacity {
			m.flushDimension(&s.pending, d)
		}
	}
}

func (m *Meter) slotNumber() int64 { return int64(time.Since(m.started) / slotLength) }

// namesOf returns the name and description of a request in each dimension.
func (m *Meter) namesOf(r *Request, slot int64) (names, descriptions [dimensions]string) {
	names = [dimensions]string{sources: r.Source, agents: r.Agent, operations: r.Operation, keyPrefixes: r.KeyPrefix, services: r.Service}
	names[tokens], descriptions[tokens] = m.tokens.name(r.Token, slot)
	if r.Agent == "" {
		names[agents] = m.node
	}
	for d := range names {
		if len(names[d]) > maxName { // a shortened name could escape the ACL rule that hides the whole one
			names[d] = LongName
		}
	}
	return names, descriptions
}

// setWaiting adds or removes an open blocking query or stream. r must not change once added.
func (m *Meter) setWaiting(r *Request, waiting bool) {
	if m == nil {
		return
	}
	s := &m.shards[maphash.Comparable(m.tokens.seed, r)%shardCount]
	s.mu.Lock()
	defer s.mu.Unlock()
	if !waiting {
		delete(s.waiting, r)
		return
	}
	if s.waiting == nil {
		s.waiting = map[*Request]struct{}{}
	}
	s.waiting[r] = struct{}{}
}

// read returns the counts of the window, with the blocking queries and streams that are open now.
func (m *Meter) read() *sums {
	all, open := new(sums), m.flushShards()
	for i := range m.ring {
		m.readSlot(&m.ring[i], all)
	}
	number := m.slotNumber()
	for _, r := range open {
		names, descriptions := m.namesOf(r, number)
		all.total.Blocking++
		for d, name := range names {
			if name != "" {
				all.add(d, Row{Name: name, Description: descriptions[d], Blocking: 1})
			}
		}
	}
	return all
}

func (m *Meter) readSlot(s *slot, into *sums) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.slotNumber()-s.number >= slots {
		return
	}
	into.total.add(rowOf("", "", s.total))
	for d := range s.sketches {
		for _, e := range s.sketches[d].entries {
			into.add(d, rowOf(e.name, e.description, e.counts))
		}
	}
}

func rowOf(name, description string, c counts) Row {
	return Row{Name: name, Description: description, Requests: c[requests], Writes: c[writes], Bytes: c[bytes]}
}
