package raftstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
	"lictor/kv"
	"lictor/raftstore/storage"
)

// A cluster is a set of servers on an in-memory network, in fake time.
type cluster struct {
	t           *testing.T
	net         *network
	mu          sync.Mutex // guards servers
	servers     map[string]*testServer
	configure   func(*Config)
	forceLeave  func(Member)
	autoRestart bool      // restart halted servers, as a service manager would
	lifecycle   chan bool // held while a server starts or is killed; waiting for a mutex would stop fake time
}

// A testServer is a running or stopped server of a cluster.
type testServer struct {
	*Node   // nil while stopped
	service *Service
	memory  *storage.Memory
	address string
}

var errUnreachable = errors.New("unreachable")

// newCluster starts and bootstraps the servers.
func newCluster(t *testing.T, configure func(*Config), ids ...string) *cluster {
	t.Helper()
	tier.Slow(t)
	c := &cluster{t: t, net: newNetwork(), servers: map[string]*testServer{}, configure: configure, lifecycle: make(chan bool, 1)}
	t.Cleanup(c.stop)
	var first []Server
	for _, id := range ids {
		c.add(id)
		first = append(first, Server{ID: id, Address: c.server(id).address})
	}
	if len(ids) > 0 {
		if err := c.server(ids[0]).Bootstrap(first); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// add starts a server that is not part of the cluster yet.
func (c *cluster) add(id string) *testServer {
	c.set(id, &testServer{memory: storage.NewMemory(), address: id + ":8300"})
	c.start(id)
	return c.server(id)
}

// server returns the current instance of a server, or nil.
func (c *cluster) server(id string) *testServer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.servers[id]
}

func (c *cluster) set(id string, s *testServer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servers[id] = s
}

func (c *cluster) remove(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.servers, id)
}

func (c *cluster) all() map[string]*testServer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.servers)
}

// start starts a server unless it is running.
func (c *cluster) start(id string) {
	c.t.Helper()
	c.lifecycle <- true
	defer func() { <-c.lifecycle }()
	s := c.server(id)
	if s.Node != nil {
		return
	}
	conf := Config{
		Schema: NewSchema(nil), ID: id, Listener: c.net.listen(id, s.address), Advertise: address(s.address), memory: s.memory,
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) { return c.net.dial(ctx, id, address) },
		FetchReadIndex: func(ctx context.Context, r ReadIndex) (point ReadPoint, err error) {
			s := c.server(id).Node
			if s == nil {
				return ReadPoint{}, errUnreachable
			}
			_, leader := s.Leader()
			err = c.call(ctx, id, leader, func(s *testServer) error {
				point, err = s.service.ReadIndex(ctx, acl.AllowAll(), &r)
				return err
			})
			return point, err
		},
		Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger(),
		Fail: func(error) {
			if !c.autoRestart {
				panic(id + " halted")
			}
			go func() {
				c.kill(id)
				c.start(id)
			}()
		},
	}
	if os.Getenv("RAFTSTORE_LOG") != "" {
		conf.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("server", id)
		conf.RaftLog = hclog.New(&hclog.LoggerOptions{Name: id, Level: hclog.Debug})
	}
	if c.configure != nil {
		c.configure(&conf)
	}
	n, err := Open(conf)
	if err != nil {
		c.t.Fatal(err)
	}
	service := &Service{Node: n}
	c.set(id, &testServer{Node: n, service: service, memory: s.memory, address: s.address})
}

// service waits until a server has started and returns its Service.
func (c *cluster) service(id string) *Service {
	for {
		if s := c.server(id); s.Node != nil {
			return s.service
		}
		time.Sleep(time.Millisecond)
	}
}

// call simulates an RPC between two servers.
func (c *cluster) call(ctx context.Context, from, to string, do func(*testServer) error) error {
	if err := c.net.transmit(ctx, from, to); err != nil {
		return err
	}
	s := c.server(to)
	if s == nil || s.Node == nil {
		return errUnreachable
	}
	err := do(s)
	if c.server(to) != s {
		return errUnreachable
	}
	return errors.Join(err, c.net.transmit(ctx, to, from))
}

// kill stops a running server as kill -9 would.
func (c *cluster) kill(id string) {
	c.lifecycle <- true
	defer func() { <-c.lifecycle }()
	s := c.server(id)
	if s.Node == nil {
		return
	}
	c.set(id, &testServer{memory: s.memory, address: s.address})
	c.net.kill(id)
	if err := s.Stop(); err != nil {
		c.t.Error(err)
	}
}

// isolate partitions a server from all others, or heals the partition.
func (c *cluster) isolate(id string, down bool) {
	for other := range c.all() {
		if other != id {
			c.net.partition(id, other, down)
		}
	}
}

func (c *cluster) stop() {
	for id, s := range c.all() {
		if s.Node != nil {
			c.kill(id)
		}
	}
}

// leader returns the ID of the leader with the highest term, or "".
func (c *cluster) leader() string {
	var leader string
	var term uint64
	for id, s := range c.all() {
		if s.Node != nil && s.IsLeader() && s.raft.CurrentTerm() > term {
			leader, term = id, s.raft.CurrentTerm()
		}
	}
	return leader
}

// await waits in fake time until the condition is true.
func (c *cluster) await(description string, condition func() bool) {
	c.t.Helper()
	for start := time.Now(); !condition(); time.Sleep(time.Millisecond) {
		if time.Since(start) > time.Minute {
			c.t.Fatalf("timed out waiting for: %s", description)
		}
	}
}

// awaitLeader waits for a leader and returns it.
func (c *cluster) awaitLeader() *testServer {
	c.t.Helper()
	c.await("a leader", func() bool { return c.leader() != "" })
	return c.server(c.leader())
}

// other returns a running server that is not among ids.
func (c *cluster) other(ids ...string) *testServer {
	for _, id := range slices.Sorted(maps.Keys(c.all())) {
		if s := c.server(id); s.Node != nil && !slices.Contains(ids, id) {
			return s
		}
	}
	c.t.Fatal("no other server runs")
	return nil
}

// put writes through the current leader, retrying until the write is acknowledged.
func (c *cluster) put(key, value string) {
	c.t.Helper()
	c.await("a write", func() bool {
		s := c.server(c.leader())
		if s == nil {
			return false
		}
		_, err := s.Apply(context.Background(), &kv.Put{Key: key, Value: []byte(value)})
		return err == nil
	})
}

// requireConverged checks that all running servers reach the same state.
func (c *cluster) requireConverged() {
	c.t.Helper()
	c.put("the end", fmt.Sprint(time.Now().UnixNano()))
	want := string(encodedState(c.t, c.awaitLeader().Node))
	for id, s := range c.all() {
		if s.Node != nil {
			c.await(id+" has the same state", func() bool { return string(encodedState(c.t, s.Node)) == want })
		}
	}
}

// read reads a key after the read barrier.
func (s *testServer) read(consistency state.Consistency, key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if _, err := s.ReadBarrier(ctx, state.ReadOptions{Consistency: consistency}); err != nil {
		return "", err
	}
	return value(s.Node, key), nil
}

func configurationOf(ids ...raft.ServerID) raft.Configuration {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id + ":8300")})
	}
	return c
}
