package replication

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv"
)

// A federation is a set of connected datacenters.
type federation struct {
	testing.TB
	datacenters map[string]*datacenter

	mu      sync.Mutex // guards the following fields
	cuts    map[string]bool
	streams map[string]context.CancelFunc
	opened  int // number of streams opened
	keys    int // number of keys sent
	full    int // number of full syncs started

	tamper func(page []byte) []byte // if not nil, modifies each page in transit; guarded by mu
}

type datacenter struct {
	*federation
	name    string
	log     *state.Local
	manager *Manager
	logged  strings.Builder // read it only after stop
	stop    func()
	cluster string                        // cluster ID; guarded by federation.mu
	permits func(acl.Access, string) bool // permissions of every token; guarded by federation.mu
}

// fakeAuthorizer applies the permissions of a datacenter.
type fakeAuthorizer struct {
	acl.Authorizer
	dc *datacenter
}

func (a fakeAuthorizer) Allow(_ acl.Resource, name string, access acl.Access) bool {
	a.dc.mu.Lock()
	defer a.dc.mu.Unlock()
	return a.dc.permits(access, name)
}

// allow sets the permissions of every token in the datacenter.
func (s *datacenter) allow(permits func(acl.Access, string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.permits = permits
}

// setClusterID changes the datacenter's cluster ID, and so its epoch.
func (s *datacenter) setClusterID(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = cluster
}

// withFederation runs a test in fake time with the named datacenters.
func withFederation(t *testing.T, names string, test func(w *federation)) {
	synctest.Test(t, func(t *testing.T) {
		w := newFederation(t, names)
		defer func() {
			for _, s := range w.datacenters {
				s.stop()
			}
		}()
		test(w)
	})
}

func newFederation(t testing.TB, names string) *federation {
	w := &federation{TB: t, datacenters: map[string]*datacenter{}, cuts: map[string]bool{}, streams: map[string]context.CancelFunc{}}
	for _, name := range strings.Fields(names) {
		s := &datacenter{federation: w, name: name, cluster: "of-" + name, permits: allowAll, stop: func() {}}
		log, err := state.NewLocal(1, slices.Concat(kv.Tables(), Tables())...)
		if err != nil {
			t.Fatal(err)
		}
		s.log = log
		w.datacenters[name] = s
	}
	return w
}

// replicate starts a new Manager with these feeds, as a new leader would. The caller must call stop.
func (s *datacenter) replicate(feeds ...Feed) {
	s.stop()
	m := NewManager(Config{Log: s.log, Datacenter: s.name, Logger: slog.New(slog.NewTextHandler(&s.logged, nil)), Stream: s.stream,
		CheckOrigin: func(context.Context, replicator.Source, *replicator.Origin) error { return nil },
		Resolve:     func(context.Context, string) (acl.Authorizer, error) { return fakeAuthorizer{acl.AllowAll(), s}, nil }})
	m.Configure(feeds)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); m.Run(ctx) }()
	s.manager = m
	s.stop = func() { cancel(); <-done; s.stop = func() {} }
}

// feedFrom builds a feed from rules of the form "source>destination -excluded".
func feedFrom(datacenter string, texts ...string) Feed {
	f := Feed{Compare: 2 * time.Hour}
	for _, text := range texts {
		words := strings.Split(text, " -")
		source, destination, _ := strings.Cut(words[0], ">")
		f.Rules = append(f.Rules, Rule{Datacenter: datacenter, Source: source, Destination: destination, Exclude: words[1:]})
	}
	return f
}

// stream implements Config.Stream, encoding the request and pages as RPC does.
func (s *datacenter) stream(ctx context.Context, h rpc.Header, args []byte, deliver func([]byte) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	remote, link := s.datacenters[h.Datacenter], s.name+h.Datacenter
	s.mu.Lock()
	cut := s.cuts[link]
	s.streams[link] = cancel
	s.opened++
	s.mu.Unlock()
	if cut {
		return rpc.ErrNoDatacenter
	}
	q := new(Follow)
	if _, err := q.UnmarshalMsg(args); err != nil {
		return err
	}
	source := &Source{Log: remote.log, Origin: func(*state.Tx) *replicator.Origin { return nil }, Cluster: func(*state.Tx) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		return remote.cluster
	}}
	resolve := func(context.Context) (acl.Authorizer, error) { return fakeAuthorizer{acl.AllowAll(), remote}, nil }
	return source.Follow(ctx, resolve, q, func(p *Page) error {
		body, err := p.MarshalMsg(nil)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.keys += len(p.Items) + len(p.Deleted)
		if p.First {
			s.full++
		}
		tamper := s.tamper
		s.mu.Unlock()
		if tamper != nil {
			body = tamper(body)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return deliver(body)
	})
}

// cut breaks or repairs the link from a datacenter to its source.
func (w *federation) cut(link string, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cuts[link] = cut
	if cancel := w.streams[link]; cut && cancel != nil {
		cancel()
	}
}

// setTamper sets the function that modifies pages in transit.
func (w *federation) setTamper(tamper func(page []byte) []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tamper = tamper
}

// takeCounts returns the number of keys and full syncs sent since the last call.
func (w *federation) takeCounts() (keys, full int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	keys, full = w.keys, w.full
	w.keys, w.full = 0, 0
	return keys, full
}

func (s *datacenter) apply(c state.Command) {
	s.Helper()
	if _, err := s.log.Apply(context.Background(), c); err != nil {
		s.Fatal(err)
	}
}

// put writes keys, each as "key=value".
func (s *datacenter) put(texts ...string) {
	s.Helper()
	for _, text := range texts {
		key, value, _ := strings.Cut(text, "=")
		s.apply(&kv.Put{Key: key, Value: []byte(value)})
	}
}

func (s *datacenter) remove(key string, tree bool) { s.apply(&kv.Delete{Key: key, Recurse: tree}) }

// dump returns all keys of the datacenter as "key=value".
func (s *datacenter) dump() string {
	var out []string
	for e := range kv.Entries.All(s.log.DB().Read()) {
		out = append(out, e.Key+"="+string(e.Value))
	}
	return strings.Join(out, " ")
}

// keysIndex returns the index of the last KV change.
func (s *datacenter) keysIndex() uint64 { return s.log.DB().Read().Changed(kv.Entries.Name()) }

// waitForKeys waits until the datacenter has exactly these keys.
func (s *datacenter) waitForKeys(texts ...string) {
	s.Helper()
	want := strings.Join(texts, " ")
	s.waitFor(fmt.Sprintf("%s has %s", s.name, want), func() bool { return s.dump() == want })
}

// waitFor polls a condition for up to ten minutes of fake time.
func (w *federation) waitFor(description string, condition func() bool) {
	w.Helper()
	for end := time.Now().Add(10 * time.Minute); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			for _, s := range w.datacenters {
				w.Logf("%s: %.500s", s.name, s.dump())
				if s.manager != nil {
					w.Logf("%s: %+v", s.name, s.manager.Statuses())
				}
			}
			w.Fatalf("timed out waiting until %s", description)
		}
	}
}

// status returns the status of the datacenter's only rule.
func (s *datacenter) status() Status {
	s.Helper()
	synctest.Wait()
	all := s.manager.Statuses()
	if len(all) != 1 {
		s.Fatalf("%s has %d running rules", s.name, len(all))
	}
	return all[0]
}

func (s *datacenter) waitForSync() {
	s.Helper()
	s.waitFor(s.name+" is in sync", func() bool { all := s.manager.Statuses(); return len(all) > 0 && all[0].State == Following })
}

func (s *datacenter) snapshot() []byte {
	s.Helper()
	var out bytes.Buffer
	if _, err := s.log.DB().Snapshot().WriteTo(&out); err != nil {
		s.Fatal(err)
	}
	return out.Bytes()
}

func (s *datacenter) restore(snapshot []byte) {
	s.Helper()
	if err := s.log.DB().Restore(bytes.NewReader(snapshot)); err != nil {
		s.Fatal(err)
	}
}

func allowAll(acl.Access, string) bool { return true }
