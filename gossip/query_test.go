package gossip

import (
	"errors"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/fakenet"
)

func TestConcurrentQueriesAndTagUpdates(t *testing.T) {
	// The calls must run in parallel, also under `make race`, which gives this package one CPU. That rules out fake time.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	s := &sim{t: t, net: fakenet.New(1)}
	p := s.start(0, encrypted(keyA, ""))
	defer s.kill(0)
	var calls sync.WaitGroup
	repeat := func(name string, call func(i int) error) {
		calls.Go(func() {
			for i := 0; i < 300 && !t.Failed(); i++ {
				if err := call(i); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
	for range 2 {
		repeat("list keys", func(int) error {
			_, err := p.ListKeys(t.Context(), KeyOptions{})
			return err
		})
		repeat("request sync", func(int) error { return p.RequestSync() })
		repeat("set tags", func(i int) error {
			return p.SetTags(t.Context(), Tags{Datacenter: "dc1", ID: "id-0", Build: strconv.Itoa(i)})
		})
	}
	calls.Wait()
}

// A keyring operation waits for a member that is down. The calls behind it are delayed, but not lost.
func TestSlowKeyringOperationOnlyDelaysOtherCalls(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b := s.start(0, encrypted(keyA, "")), s.start(1, encrypted(keyA, ""))
		s.join(b, 0)
		s.join(s.start(2, encrypted(keyA, "")), 0)
		s.until(time.Minute, "all have joined", all(s.pools, func(p *Pool) bool { return alive(p) == 3 }))
		s.kill(2)
		var calls sync.WaitGroup
		calls.Go(func() {
			if report, err := a.ListKeys(s.t.Context(), KeyOptions{}); err == nil || report.NumResp != 2 {
				s.t.Errorf("%d responses and error %v, want 2 and an error", report.NumResp, err)
			}
		})
		time.Sleep(time.Millisecond)
		calls.Go(func() {
			if err := a.SetTags(s.t.Context(), Tags{Datacenter: "dc1", ID: "id-0", Build: "9:x"}); err != nil {
				s.t.Error(err)
			}
		})
		start := time.Now()
		if err := a.RequestSync("node1"); err != nil || time.Since(start) > syncRequestWait {
			s.t.Errorf("RequestSync returned %v after %v", err, time.Since(start))
		}
		calls.Wait()
		s.until(10*time.Second, "the sync request and the tags arrive", func() bool {
			return len(b.SyncRequests()) == 1 && b.Members()[0].Meta.Build == "9:x"
		})
	})
}

func TestConcurrentKeyListsShareQueries(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.start(0, encrypted(keyA, ""))
		s.join(s.start(1, encrypted(keyA, "")), 0)
		start := time.Now()
		var calls sync.WaitGroup
		for range 200 {
			calls.Go(func() {
				if report, err := p.ListKeys(s.t.Context(), KeyOptions{}); err != nil || report.Keys[keyA] != 2 {
					s.t.Errorf("keys %v, error %v", report.Keys, err)
				}
			})
		}
		calls.Wait()
		if took := time.Since(start); took > 3*time.Second {
			s.t.Errorf("200 lists took %v of fake time", took)
		}
	})
}

func TestStopInterruptsKeyringOperations(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.start(0, encrypted(keyA, ""))
		s.join(s.start(1, encrypted(keyA, "")), 0)
		s.kill(1)
		var calls sync.WaitGroup
		for range 2 { // one in flight and one queued
			calls.Go(func() {
				if _, err := p.InstallKey(s.t.Context(), keyB, KeyOptions{}); !errors.Is(err, ErrNotRunning) {
					s.t.Errorf("got error %v, want %v", err, ErrNotRunning)
				}
			})
		}
		time.Sleep(time.Millisecond)
		start := time.Now()
		s.kill(0)
		calls.Wait()
		if took := time.Since(start); took > time.Second {
			s.t.Errorf("Stop took %v of fake time", took)
		}
	})
}
