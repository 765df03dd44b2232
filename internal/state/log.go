package state

import (
	"context"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/foundation/reason"
)

//msgp:ignore Command Isolated Borrower Log logError
//go:generate go tool msgp -o log_gen.go -tests=false -io=false

// A Command is one replicated change. Apply must be deterministic: IDs, timestamps and random values are chosen beforehand and
// carried in the command. Its result and error go to the caller of Log.Apply on this server. A command that returns an error must
// not have written anything, unless it is Isolated.
type Command interface {
	msgp.Marshaler
	msgp.Unmarshaler
	Apply(tx *Tx) (any, error)
}

// An Isolated command may fail after it has written something: it is applied in a transaction of its own, which is
// aborted if Apply returns an error.
type Isolated interface {
	Command
	Isolated()
}

// A Borrower is a command whose UnmarshalMsg refers to its input instead of copying it. A log entry must never be modified or
// reused. The buffer of an RPC may be, because Log.Apply encodes the command before it returns.
type Borrower interface {
	Command
	// Detach is called before Apply. It copies the borrowed bytes, unless they are worth retaining a buffer of bufferSize bytes.
	Detach(bufferSize int)
}

// Consistency is the consistency mode of a read.
type Consistency uint8

const (
	// Default reads are served by the leader under its lease.
	Default Consistency = iota
	// Consistent reads are served after the leader has verified its leadership.
	Consistent
	// Stale reads are served by any server from its local state.
	Stale
)

// ReadOptions are the consistency requirements of a read.
type ReadOptions struct {
	Consistency Consistency
	MaxStale    time.Duration // for Stale reads; 0 means no limit
	Caller      Caller        `msg:"-"` // set by the server that receives the read
}

// ReadMeta describes how current the result of a read is.
type ReadMeta struct {
	LastContact time.Duration // time since the server last had every committed write; 0 on the leader
	KnownLeader bool
	Refreshed   bool // a Stale read exceeded MaxStale and was upgraded to Default
	// Hit reports that a cached read needed no RPC and no evaluation. The first cached read of a view is never a hit.
	Hit bool `msg:"-"`
}

// A Log is the replicated log. All writes go through Apply, and reads go through ReadBarrier first.
type Log interface {
	// Apply appends cmd and blocks until it is durable and applied on this server. It returns the command's result, ErrNoLeader if
	// this server cannot write, ErrOutcomeUnknown if the write may yet commit, or context.DeadlineExceeded if ctx expires before
	// the write starts.
	Apply(ctx context.Context, cmd Command) (any, error)
	// ReadBarrier blocks until a read from DB satisfies opts.
	ReadBarrier(ctx context.Context, opts ReadOptions) (ReadMeta, error)
	// DB returns the local state store.
	DB() *DB
}

// Read waits for the read barrier and then calls fn in a read transaction.
func Read(ctx context.Context, log Log, opts ReadOptions, fn func(tx *Tx) error) (ReadMeta, error) {
	meta, err := log.ReadBarrier(ctx, opts)
	if err != nil {
		return meta, err
	}
	return meta, fn(log.DB().Read())
}

// logError is an error with a code and a reason that package rpc preserves between servers.
type logError struct {
	text, code string
	reason     reason.Kind
}

func (e *logError) Error() string { return e.text }

// ErrorCode returns the RPC error code.
func (e *logError) ErrorCode() string { return e.code }

// ErrorReason returns the reason, which identifies the error after an RPC.
func (e *logError) ErrorReason() (reason.Kind, string) { return e.reason, "" }

// ErrNoLeader means that no leader is available. Consul clients match its text.
var ErrNoLeader error = &logError{"No cluster leader", "no_leader", reason.NoLeader}

// ErrStalled means that this server has stopped applying the log, and that another one should be used. It has the code of ErrNoLeader
// and starts with its text, so that older agents and Consul's clients retry.
var ErrStalled error = &logError{
	"No cluster leader (this server has stalled and is not applying the Raft log; use another server)", "no_leader", reason.Stalled,
}

// ErrOutcomeUnknown means that the leader was deposed or could no longer commit while a write was in flight. The write may still
// commit, so a retry may apply it twice.
var ErrOutcomeUnknown error = &logError{"leadership lost while committing log", "uncertain", reason.LeadershipLost}

// ErrStopped means that the log is closed.
var ErrStopped error = &logError{"the server is stopping", "stopped", reason.Stopped}
