package raftstore

import (
	"bufio"
	"errors"
	"io"
	"time"

	"lictor/internal/foundation/sys/gctune"
	"lictor/internal/snapshot"
	"lictor/internal/state"
)

// A Carrier keeps rows that describe running processes across a snapshot restore. It edits the snapshot before Raft installs it,
// so no reader sees the outdated rows, a crash cannot separate the two steps, and followers need no command for it.
type Carrier interface {
	// HasRows reports whether a state has such rows, and IsRow whether a row of a snapshot shows that. If neither the current
	// state nor the snapshot does, the snapshot is restored as it is.
	HasRows(*state.Tx) bool
	IsRow(state.Row) bool
	// Pause refuses changes of the rows until resume is called.
	Pause() (resume func())
	// Carry writes the rows of current to tx, which holds the snapshot.
	Carry(tx, current *state.Tx)
}

// carry replaces a staged state with one that the Carrier has edited. Once it has returned without an error, the caller must call
// resume after the restore.
func (s *Service) carry(staged *snapshot.Staged) (resume func(), err error) {
	defer gctune.ConserveMemory()()
	db, err := state.Open(s.Node.Schema.Tables...)
	if err != nil {
		return nil, err
	}
	if _, err := staged.State.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	if err := db.Restore(staged.State); err != nil {
		return nil, err
	}
	file, err := snapshot.NewScratchFile(s.Node.Dir)
	if err != nil {
		return nil, err
	}
	resume = s.Carrier.Pause()
	s.carryInto(db, s.restoreIndex(staged))
	out := bufio.NewWriter(file)
	size, err := db.Snapshot().WriteTo(out)
	if err = errors.Join(err, out.Flush()); err != nil {
		resume()
		return nil, errors.Join(err, file.Close())
	}
	staged.State.Close()
	staged.State, staged.Meta.Size = file, size
	return resume, nil
}

func (s *Service) carryInto(db *state.DB, index uint64) {
	current, tx := s.Node.DB().ReadUnwatched(), db.Write(index)
	tx.SetOrigin(state.Origin{Time: time.Now().UnixNano()})
	edit := &carryCommand{carrier: s.Carrier, current: current}
	_, _ = s.Node.Schema.Cascades.Apply(tx, edit) // it cannot fail
	tx.Commit()
}

// A carryCommand runs a Carrier like a command, so that sessions and the health history follow its changes. It is never encoded.
type carryCommand struct {
	state.Command
	carrier Carrier
	current *state.Tx
}

func (c *carryCommand) Apply(tx *state.Tx) (any, error) {
	c.carrier.Carry(tx, c.current)
	return nil, nil
}
