package raftstore

import (
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// A Schema defines the state machine that a Node replicates. All fields but NeedsOrigin are required.
type Schema struct {
	Commands  []Command // must include Begin and NameCluster
	Tables    []state.AnyTable
	Preserved []state.AnyTable // keep their rows when an operator restores a snapshot

	Cascades  state.Cascades             // receive the events of each command, in its transaction
	Applied   func(*state.Tx)            // runs after the cascades, unless the command is rolled back
	Operation func(state.Command) string // returns the op label of a command's metric, or ""

	// NeedsOrigin reports whether the log entry of a new command must carry a state.Origin.
	NeedsOrigin func(*state.DB, state.Command) bool

	// Import writes the rows of a Consul snapshot to tx. current is the state that the snapshot will replace.
	Import func(tx, current *state.Tx, rows *consulsnap.Reader) (*Imported, error)
	// Streamed lists large tables that Import writes but never reads: see state.Builder.
	Streamed []state.AnyTable
}

// A Command describes one type of log entry.
type Command struct {
	ID          byte
	Name        string // of its metric, consul.fsm.NAME
	New         func() state.Command
	Operations  []string // values of that metric's op label
	WriteMetric string   // times the whole write on the leader; may be empty
}

// Imported counts the imported and the unsupported rows of a Consul snapshot, by Consul's type names.
type Imported struct {
	Index        uint64
	TakenOver    map[string]int
	NotSupported map[string]int
	Warnings     []string `json:",omitempty"` // name the skipped and changed records
}
