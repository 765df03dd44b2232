package view

import (
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/rowset"
)

//msgp:tuple Tag
//msgp:ignore Source
//go:generate go tool msgp -o source_gen.go -tests=false -io=false

// A Source is where an agent without the state gets answers from: the servers. It may be asked from any goroutine, and
// what it is asked must not be changed. Its errors are those that servers answer with, or have the code NoLeader,
// Unreachable or none at all if no server could be reached: then it is worth while to ask again.
type Source interface {
	// Fetch gives one answer that is as fresh as the Ask wants it.
	Fetch(ctx context.Context, q *Ask) (*Packed, error)
	// Follow delivers the answer now, and again after each change, until ctx ends, deliver fails or the server goes away.
	// Deliver is called by one goroutine at a time and may retain the Patch of a Delta.
	Follow(ctx context.Context, q *Ask, deliver func(*Packed) error) error
}

// An Ask is a query as it travels.
type Ask struct {
	Header            rpc.Header `msg:"-"` // travels as that of the call
	Query             string     `msg:"q"`
	Args              []byte     `msg:"a"` // as package rpc encodes them
	state.ReadOptions `msg:"o"`
	Have              Tag `msg:"h"` // of the result that the asker holds; the zero Tag is none

	Deltas   bool            `msg:"d,omitempty"` // the caller understands Packed.Delta and Packed.Resync
	HaveRows bool            `msg:"r,omitempty"` // the caller can apply a delta to the result that Have names
	Summary  *rowset.Summary `msg:"s,omitempty"` // of that result, after a Resync
	// Subscribed tells the Source that the result is streamed. It should send such requests to one server, which then
	// recognizes Have, and spread its agents over all servers.
	Subscribed bool `msg:"-"`
}

// A Packed is an answer as it travels.
type Packed struct {
	Index       uint64        `msg:"i"`
	Applied     uint64        `msg:"a,omitempty"` // a Raft index at which this is the result; 0 from servers up to 0.2.0
	Tag         Tag           `msg:"t"`
	LastContact time.Duration `msg:"l"`
	KnownLeader bool          `msg:"k"`
	Refreshed   bool          `msg:"r,omitempty"`
	Left        time.Duration `msg:"e,omitempty"` // until the end of the token that asks; 0: it has none
	Unchanged   bool          `msg:"u"`           // it is what the asker holds, and has no Body
	Body        []byte        `msg:"b,omitempty"` // the result, as package rpc encodes it; shared, must not be changed
	Delta       *Delta        `msg:"d,omitempty"` // replaces Body for a list
	Resync      bool          `msg:"s,omitempty"` // there is no result: repeat the request with a Summary
}

// A Delta carries the rows of a list result.
type Delta struct {
	Full     bool     `msg:"a,omitempty"` // Patch applies to an empty list instead of the caller's
	Filtered bool     `msg:"f,omitempty"` // ACLs hid a row
	Patch    [][]byte `msg:"p"`           // a rowset.Patch; shared, must not be changed
}

func (p *Packed) meta() state.ReadMeta {
	return state.ReadMeta{LastContact: p.LastContact, KnownLeader: p.KnownLeader, Refreshed: p.Refreshed}
}

// A Tag names one Result of one server. Of two results of the same query on the same server, the one with the higher Seq
// is the younger.
type Tag struct {
	Server uint64 // chosen at random by each process
	Seq    uint64
}
