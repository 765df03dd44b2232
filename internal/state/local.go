package state

import (
	"context"
	"sync"
)

// Local is an in-memory Log without Raft, for tests and rehearsals. It applies each command immediately, without encoding it.
type Local struct {
	Cascades Cascades // set before the first Apply; may be nil

	db    *DB
	mu    sync.Mutex // guards index
	index uint64
}

// NewLocal returns a Log over an empty DB with the given tables. Its first command gets the index first, or 1 if first is 0.
func NewLocal(first uint64, tables ...AnyTable) (*Local, error) {
	db, err := Open(tables...)
	if err != nil {
		return nil, err
	}
	return &Local{db: db, index: max(first, 1) - 1}, nil
}

// Apply applies the command at the next index.
func (l *Local) Apply(ctx context.Context, cmd Command) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.index++
	tx := l.db.Write(l.index)
	defer tx.Abort() // releases the write lock if the command panics
	result, err := l.Cascades.Apply(tx, cmd)
	if _, ok := cmd.(Isolated); ok && err != nil {
		return result, err
	}
	tx.Commit()
	return result, err
}

// ReadBarrier returns immediately.
func (l *Local) ReadBarrier(context.Context, ReadOptions) (ReadMeta, error) {
	return ReadMeta{KnownLeader: true}, nil
}

// DB returns the state store.
func (l *Local) DB() *DB { return l.db }
