// Package raftstore replicates the state over a quorum of servers: the log, its storage, snapshots, peers and
// leadership. A Schema supplies the commands and tables. docs/internals/raft.md lists how it changes the behaviour of hashicorp/raft.
package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"lictor/internal/atrest"
	"lictor/internal/state"
	"lictor/internal/telemetry"
	"lictor/raftstore/storage"
)

// Config configures a Node. ID, Schema, Listener and Advertise are required; without Dir nothing is durable.
type Config struct {
	ID        string
	Dir       string       // of the log and the snapshots; created if it is missing
	Backend   string       // of the log: "wal" (the default) or "boltdb"
	Listener  net.Listener // of Raft connections; the Node does not close it
	Advertise net.Addr     // where the other servers reach Listener
	// Dial opens a connection that speaks Raft to the server with this id. Its error is syscall.ECONNREFUSED, or wraps
	// it, if the connection was refused. A refusal by the leader starts a fast failover.
	Dial func(ctx context.Context, id, address string) (net.Conn, error)
	// AddressOf tells where the server with this id is to be reached now. It is asked before each message and must not
	// block. Servers that it does not know, or all if it is nil, are at the address that the configuration has.
	AddressOf func(id string) (address string, ok bool)
	// AskLeader asks the leader by ReadIndexMethod. Without it only the leader answers reads that are not stale.
	AskLeader func(ctx context.Context, r ReadIndex) (ReadPoint, error)

	Bootstrap bool // make a cluster of this server alone, unless it has a log already

	// Raft's time-outs, as they are after raft_multiplier; 0 means Raft's own default. The lease may not be longer than
	// the heartbeat time-out, and that not longer than the election time-out.
	HeartbeatTimeout, ElectionTimeout, LeaseTimeout time.Duration

	SnapshotThreshold uint64
	SnapshotInterval  time.Duration
	TrailingLogs      uint64
	SegmentSize       int // of the write-ahead log, in bytes; 0 means 64 MiB
	NoFreelistSync    bool
	DisableLogCache   bool // read the newest entries of the log from disk, too
	PreVoteDisabled   bool
	AtRest            *atrest.Ring // encrypts what is in Dir; nil, or without keys, nothing is encrypted

	Log     *slog.Logger
	RaftLog hclog.Logger
	Metrics *telemetry.Registry // may be nil

	Schema *Schema
	Build  string // identifies the program: servers with one Build apply the log identically

	// Fail is called once if the server cannot continue without a restart. The Node has stopped taking part by then; the owner
	// calls Stop and exits. Fail must not block, and may be nil.
	Fail func(error)

	// DiskFault lets tests delay or fail disk operations; see storage.Config.Fault. It may be nil.
	DiskFault func(step string) error

	patience time.Duration   // of tests; 0 means diskPatience
	memory   *storage.Memory // of tests: outlives a Node without Dir; may be nil
	asFound  bool            // the backend is the one that has the log

	// Lead is called on a goroutine of its own when this server has become the leader and has applied all that was
	// committed before. Its context ends with the leadership; it must return soon after that. Until Ready is called
	// the server does not yet count as the leader for others.
	Lead func(ctx context.Context, ready func())
}

// A Node is one server's part of the replicated log. It implements state.Log.
type Node struct {
	Config
	db       *state.DB
	codec    *Codec
	times    *durations
	raft     *raft.Raft
	store    *storage.Store
	trans    *transport
	applied  storage.Progress
	lead     leadership
	lease    *lease
	failover *failover
	writing  atomic.Int64           // writes that have been taken and not answered
	cluster  atomic.Pointer[string] // of which the log is; nil while that is not known
	started  time.Time
	abstain  time.Time // until when this server may be bound by the lease of a leader that it has forgotten

	reads     readBarrier
	transfer  leaderTransfer
	peers     peerSet
	disk      diskGuard
	snapshots snapshotter
	batcher   *batcher

	checkpoints *checkpoints

	ctx  context.Context
	stop context.CancelFunc
	done sync.WaitGroup

	// asks are those who wait for an answer of raft's main loop, which forgets what is in its queues when it ends, and answers to heartbeats: Stop
	// lets them finish first.
	asks    sync.WaitGroup
	mu      sync.Mutex // guards stopped
	stopped bool
}

// Open opens the log, restores the newest snapshot and starts to take part. The caller stops it with Stop.
func Open(c Config) (*Node, error) {
	db, err := state.Open(c.Schema.Tables...)
	if err != nil {
		return nil, err
	}
	n := &Node{Config: c, db: db, codec: NewCodec(c.Schema.Commands), times: newDurations(c.Schema, c.Metrics)}
	n.lead.node, n.reads.node, n.transfer.node, n.peers.node, n.disk.node, n.snapshots.node = n, n, n, n, n, n
	n.ctx, n.stop = context.WithCancel(context.Background())
	if n.store, err = storage.Open(n.Config.storageConfig()); err != nil {
		return nil, err
	}
	if err := n.store.CheckComplete(n.Config.storageConfig()); err != nil {
		n.stop()
		return nil, errors.Join(err, n.store.Close())
	}
	if err := n.recallCluster(); err != nil {
		n.stop()
		return nil, errors.Join(err, n.store.Close())
	}
	if err := recoverByPeers(n.store, &n.Config); err != nil {
		n.stop()
		return nil, errors.Join(err, n.store.Close())
	}
	if err := n.start(); err != nil {
		n.stop()
		return nil, errors.Join(err, n.store.Close())
	}
	return n, nil
}

func (n *Node) start() error {
	conf := n.raftConfig()
	n.HeartbeatTimeout, n.ElectionTimeout, n.LeaseTimeout = conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout
	has, err := n.HasState()
	if err != nil {
		return fmt.Errorf("read the Raft log: %w", err)
	}
	n.started = time.Now()
	if has {
		n.abstain = n.started.Add(n.LeaseTimeout)
	}
	n.patience = cmp.Or(n.patience, diskPatience)
	n.lease = newLease(n.ID, readLease)
	n.failover = newFailover(n)
	n.reads.canvass.group = &n.done
	n.trans = newTransport(n)
	if n.Config.Bootstrap {
		if err := n.bootstrap(conf); err != nil {
			return errors.Join(err, n.trans.Close())
		}
	}
	last, err := n.store.Logs.LastIndex()
	if err != nil {
		return errors.Join(fmt.Errorf("read the Raft log: %w", err), n.trans.Close())
	}
	n.store.Observer.Stored.Set(last)
	led := make(chan bool, 8)
	conf.NotifyCh = led
	n.checkpoints = &checkpoints{stable: n.store.Stable, build: n.Build, log: n.Log, lineage: logLineage}
	machine := &fsm{db: n.db, codec: n.codec, log: n.Log, schema: n.Schema, times: n.times, reached: &n.applied, members: n.store.Observer, halt: n.halt,
		checkpoints: n.checkpoints}
	n.store.Logs.Halt = n.halt
	stable := selfVoteGuard{n.store.Stable, n.store, n.trans.EncodePeer(conf.LocalID, n.trans.LocalAddr())}
	r, err := raft.NewRaft(conf, machine, n.store.Logs, haltingStore{stable, n}, n.store.Snapshots, n.trans)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), n.trans.Close())
	}
	if err := n.store.Logs.Fenced(); err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), r.Shutdown().Error(), n.trans.Close())
	}
	n.store.Observer.Started.Store(true)
	n.raft = r
	r.RegisterObserver(raft.NewObserver(nil, false, n.lead.observe))
	if err := n.trans.clones.recordAddress(); err != nil {
		n.Log.Error("failed to update the address history", "error", err)
	}
	n.Metrics.Collect(n.gauges)
	n.batcher = newBatcher(r.Apply, func() bool { return n.writing.Load() >= queued })
	n.done.Add(4)
	go n.lead.watch(led)
	n.done.Go(n.batcher.follow)
	n.done.Go(n.reads.pollCommits)
	go n.disk.watch()
	go n.trans.serve()
	n.trans.startHeartbeats()
	n.done.Go(n.reads.catchUp)
	go n.failover.run()
	if n.peers.alone() && n.store.Discarded == (storage.Position{}) {
		n.trans.standNow(n.raft.CurrentTerm()) // rather than after a heartbeat time-out, in which no leader could make itself heard anyway
	}
	return nil
}

// Stop ends this server's part in the cluster, after which the state can still be read but not written. Handover first
// keeps the others from missing their leader.
func (n *Node) Stop() error {
	n.stop()
	n.mu.Lock()
	n.stopped = true
	n.mu.Unlock()
	n.asks.Wait()
	n.batcher.stop()
	err := errors.Join(n.trans.wire.Close(), n.raft.Shutdown().Error())
	n.done.Wait()
	n.trans.CloseStreams()
	return errors.Join(err, n.trans.Close(), n.store.Close())
}

// Apply implements state.Log. A ctx that is canceled does not stop a write: a client that has sent its request and closed
// its half of the connection waits for the answer all the same.
func (n *Node) Apply(ctx context.Context, cmd state.Command) (any, error) {
	entry, err := n.codec.Encode(cmd)
	if err != nil {
		return nil, err
	}
	if n.Schema.NeedsOrigin != nil && n.Schema.NeedsOrigin(n.db) {
		entry = appendOrigin(entry, state.Origin{Time: time.Now().UnixNano(), Accessor: state.AccessorOf(ctx)})
	}
	n.writing.Add(1) // Count this write before checking the flag, so a leadership transfer waits for it.
	defer n.writing.Add(-1)
	if n.raft.State() != raft.Leader || n.transfer.active.Load() {
		return nil, n.notLeading()
	}
	if err := n.disk.writable(); err != nil {
		return nil, err
	}
	defer n.times.written[entry[0]].Since(time.Now())
	deadline, limited := ctx.Deadline()
	if limited && time.Until(deadline) <= 0 {
		return nil, context.DeadlineExceeded
	}
	if !n.enter() {
		return nil, state.ErrStopped
	}
	defer n.asks.Done()
	response, err := n.batcher.apply(entry, deadline)
	if err != nil {
		return nil, translateError(err)
	}
	answer := response.(applied)
	return answer.value, answer.err
}

// ask puts something to raft's main loop and blocks for the answer.
func (n *Node) ask(what func() raft.Future) error {
	if !n.enter() {
		return raft.ErrRaftShutdown
	}
	defer n.asks.Done()
	return what().Error()
}

// enter makes Stop wait for asks.Done, unless Stop has begun.
func (n *Node) enter() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.stopped {
		n.asks.Add(1)
	}
	return !n.stopped
}

// notLeading is why this server takes no writes.
func (n *Node) notLeading() error {
	if n.raft.State() == raft.Shutdown {
		return state.ErrStopped
	}
	return state.ErrNoLeader
}

// translateError says what an answer of raft means for who wrote. ErrNoLeader and ErrStopped are certain that nothing was
// written: Raft gives these answers in place of an entry in the log.
func translateError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return state.ErrNoLeader
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return state.ErrUncertain
	case errors.Is(err, raft.ErrRaftShutdown):
		return state.ErrStopped
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return context.DeadlineExceeded
	}
	return fmt.Errorf("write to the log: %w", err)
}

// DB implements state.Log.
func (n *Node) DB() *state.DB { return n.db }

func (c *Config) storageConfig() *storage.Config {
	return &storage.Config{
		Dir: c.Dir, Backend: c.Backend, SegmentSize: c.SegmentSize, NoFreelistSync: c.NoFreelistSync, DisableLogCache: c.DisableLogCache,
		AtRest: c.AtRest, AsFound: c.asFound, Memory: c.memory, Log: c.Log, RaftLog: c.RaftLog, Fault: c.DiskFault,
	}
}
