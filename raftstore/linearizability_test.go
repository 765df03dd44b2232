package raftstore

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"lictor/internal/state"
	"lictor/kv"
)

var seed = flag.Uint64("seed", 0, "seed for the randomized tests; 0 runs the first few")

// seeds returns the seed given with -seed, or the seeds 1 to n.
func seeds(n uint64) (all []uint64) {
	if *seed != 0 {
		return []uint64{*seed}
	}
	for first := uint64(1); uint64(len(all)) < n; {
		all = append(all, first+uint64(len(all)))
	}
	return all
}

// An operation is a read or write of one key.
type operation struct {
	at       string // server and time, for debugging
	kind     string // "get", "put" or "cas"
	key      string
	old, new string
}

// An outcome is the result of an operation. unknown marks a write that may or may not have been applied.
type outcome struct {
	value   string
	swapped bool
	unknown bool
}

// registers models each key as a register.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(operation).key
			byKey[key] = append(byKey[key], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return "missing" },
	Step: func(value, input, output any) (bool, any) {
		in, out := input.(operation), output.(outcome)
		switch in.kind {
		case "get":
			return out.value == value, value
		case "put":
			return true, in.new
		}
		if !out.swapped { // a CAS may fail because of a write with an unknown outcome
			return true, value
		}
		return value == in.old, in.new
	},
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v: %+v", input, output) },
}

// A history records the operations of all clients.
type history struct {
	clock atomic.Int64
	mu    sync.Mutex // guards ops
	ops   []porcupine.Operation
}

// record executes and records one operation.
func (h *history) record(in operation, do func() (outcome, error)) {
	in.at += " " + time.Now().Format("05.000")
	op := porcupine.Operation{Input: in, Call: h.clock.Add(1)}
	out, err := do()
	op.Return = h.clock.Add(1)
	if err != nil {
		if in.kind == "get" || errors.Is(err, state.ErrNoLeader) {
			return // nothing was written, nothing was read
		}
		out.unknown, op.Return = true, math.MaxInt64
	}
	op.Output = out
	h.mu.Lock()
	defer h.mu.Unlock()
	op.ClientId = len(h.ops)
	h.ops = append(h.ops, op)
}

// A client reads and writes through all servers.
type client struct {
	c        *cluster
	h        *history
	random   *rand.Rand
	name     string
	writes   int
	lastRead map[string]*kv.Entry // by key
}

func (cl *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(cl.random.IntN(int(40 * time.Millisecond))))
		ids := cl.c.running()
		if len(ids) == 0 {
			continue
		}
		at := cl.c.server(ids[cl.random.IntN(len(ids))])
		key := fmt.Sprint("key", cl.random.IntN(3))
		switch n := cl.random.IntN(10); {
		case n < 3:
			cl.get(at, key, state.Default)
		case n < 6:
			cl.get(at, key, state.Consistent)
		case n < 9 || cl.lastRead[key] == nil:
			cl.write(at, operation{kind: "put", key: key})
		default:
			cl.write(at, operation{kind: "cas", key: key, old: string(cl.lastRead[key].Value)})
		}
	}
}

func (cl *client) get(server *testServer, key string, consistency state.Consistency) {
	n := server.Node
	cl.h.record(operation{at: fmt.Sprint(n.ID, " ", consistency), kind: "get", key: key}, func() (outcome, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		if _, err := n.ReadBarrier(ctx, state.ReadOptions{Consistency: consistency}); err != nil {
			return outcome{}, err
		}
		if cl.c.server(n.ID) != server {
			return outcome{}, errUnreachable
		}
		e := kv.Entries.Get(n.DB().Read(), key)
		if e == nil {
			return outcome{value: "missing"}, nil
		}
		cl.lastRead[key] = e
		return outcome{value: string(e.Value)}, nil
	})
}

// write writes through a server, which forwards to its leader if necessary.
func (cl *client) write(server *testServer, op operation) {
	cl.writes++
	op.new = fmt.Sprint(cl.name, cl.writes)
	cmd := &kv.Put{Key: op.key, Value: []byte(op.new), CAS: op.kind == "cas"}
	if cmd.CAS {
		cmd.Index = cl.lastRead[op.key].ModifyIndex
	}
	n := server.Node
	op.at = n.ID
	cl.h.record(op, func() (outcome, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		done, err := n.Apply(ctx, cmd)
		if _, leader := n.Leader(); errors.Is(err, state.ErrNoLeader) && leader != "" && leader != n.ID {
			err = cl.c.call(ctx, n.ID, leader, func(s *testServer) error { done, err = s.Apply(ctx, cmd); return err })
		}
		if err != nil {
			return outcome{}, err
		}
		return outcome{swapped: done.(bool)}, nil
	})
}

// running returns the sorted IDs of the running servers.
func (c *cluster) running() []string {
	var ids []string
	for id, s := range c.all() {
		if s.Node != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// injectFaults partitions, kills and restarts servers and transfers the leadership, until ctx is done.
func (c *cluster) injectFaults(ctx context.Context, random *rand.Rand) {
	var ids []string
	for id := range c.all() {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	randomID := func() string { return ids[random.IntN(len(ids))] }
	for ctx.Err() == nil {
		time.Sleep(time.Duration(random.IntN(int(1500 * time.Millisecond))))
		switch random.IntN(7) {
		case 0:
			c.isolate(randomID(), true)
		case 1:
			c.net.partition(randomID(), randomID(), true)
		case 2, 3:
			for _, id := range ids {
				c.isolate(id, false)
			}
		case 4:
			if id := randomID(); c.server(id).Node != nil {
				c.kill(id)
			}
		case 5:
			for _, id := range ids {
				if c.server(id).Node == nil {
					c.start(id)
				}
			}
		case 6:
			if s := c.server(c.leader()); s != nil {
				to := randomID()
				go s.Transfer(ctx, Peer{ID: to})
			}
		}
	}
	for _, id := range ids {
		c.isolate(id, false)
		if c.server(id).Node == nil {
			c.start(id)
		}
	}
}

// Default and consistent reads on any server are linearizable under partitions, kills and leadership transfers.
func TestReadsAreLinearizable(t *testing.T) {
	for _, s := range seeds(3) {
		t.Run(fmt.Sprint("seed=", s), func(t *testing.T) {
			var ops []porcupine.Operation
			synctest.Test(t, func(t *testing.T) { ops = recordHistory(t, s) })
			result, info := porcupine.CheckOperationsVerbose(registers, ops, time.Minute)
			if result == porcupine.Ok {
				return
			}
			t.Errorf("not linearizable (%s): run with -seed=%d", result, s)
			logStaleReads(t, ops)
			if file, err := os.CreateTemp("", "history-*.html"); err == nil {
				t.Log("see", file.Name(), porcupine.Visualize(registers, info, file), file.Close())
			}
		})
	}
}

// recordHistory runs clients against a cluster with faults and returns their operations.
func recordHistory(t *testing.T, seed uint64) []porcupine.Operation {
	ids := []string{"a", "b", "c"}
	if seed%3 == 0 {
		ids = append(ids, "d", "e")
	}
	c := newCluster(t, nil, ids...)
	if seed%2 == 0 {
		c.net.maxLatency.Store(int64(30 * time.Millisecond))
	}
	c.awaitLeader()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var h history
	var all sync.WaitGroup
	all.Go(func() { c.injectFaults(ctx, rand.New(rand.NewPCG(seed, 0))) })
	for i := range 5 {
		cl := &client{c: c, h: &h, random: rand.New(rand.NewPCG(seed, uint64(i+1))), name: fmt.Sprint("client", i, "/"), lastRead: map[string]*kv.Entry{}}
		all.Go(func() { cl.run(ctx) })
	}
	all.Wait()
	time.Sleep(15 * time.Second)
	c.requireConverged()
	ops, counts := h.resolved()
	if counts["get"] < 500 || counts["put"] < 200 {
		t.Errorf("too few operations completed: %v", counts)
	}
	t.Log(counts)
	return ops
}

// resolved returns the history with unknown outcomes resolved. Such a write is dropped if its value was never read, because it may
// have happened last. Otherwise it had completed by the first read.
func (h *history) resolved() (ops []porcupine.Operation, counts map[string]int) {
	read := map[string]int64{} // first read of each value
	for _, op := range h.ops {
		if out := op.Output.(outcome); op.Input.(operation).kind == "get" && (read[out.value] == 0 || read[out.value] > op.Return) {
			read[out.value] = op.Return
		}
	}
	counts = map[string]int{}
	for _, op := range h.ops {
		in, out := op.Input.(operation), op.Output.(outcome)
		if out.unknown {
			counts["unknown"]++
			if op.Return = read[in.new]; op.Return == 0 {
				continue
			}
			op.Output = outcome{swapped: true}
		}
		counts[in.kind]++
		ops = append(ops, op)
	}
	return ops, counts
}

// logStaleReads logs each read whose value had been overwritten before the read began.
func logStaleReads(t *testing.T, ops []porcupine.Operation) {
	written := map[string]porcupine.Operation{}
	for _, op := range ops {
		if in := op.Input.(operation); in.kind == "put" || in.kind == "cas" && op.Output.(outcome).swapped {
			written[in.new] = op
		}
	}
	for _, op := range ops {
		in, out := op.Input.(operation), op.Output.(outcome)
		if in.kind != "get" {
			continue
		}
		was, ok := written[out.value]
		if !ok && out.value != "missing" {
			t.Logf("%+v read %s, which was never written", in, out.value)
			continue
		}
		for _, later := range written {
			if later.Input.(operation).key == in.key && later.Call > was.Return && later.Return < op.Call {
				t.Logf("%+v is stale: it read %+v after %+v had completed", in, was.Input, later.Input)
				break
			}
		}
	}
}
