//go:build e2e && linux

package routine

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"lictor/internal/foundation/fanout"
	"lictor/internal/test/kit/proccluster"
)

// restartAtOnce runs lictor restart on the agents at the same time, as configuration management does.
func restartAtOnce(s *scenario, agents []*agent) {
	j := startJournal(s)
	defer j.stop()
	started := time.Now()
	_, errs := fanout.Call(agents, func(a *agent) (string, error) {
		a.restarts.Add(1)
		defer a.restarts.Add(1)
		return a.CLI("restart").Run()
	})
	proccluster.Must(s.t, errors.Join(errs...))
	s.t.Logf("%d agents restarted in %s", len(agents), time.Since(started).Round(time.Millisecond))
	s.awaitHealthy()
	time.Sleep(2 * checkInterval) // the agents run their checks and sync the results
	j.stop()
	j.check(s)
}

// A journal writes new keys through every client agent, so that no later write hides a lost one.
type journal struct {
	*observer

	mu         sync.Mutex // guards the rest
	written    []string   // the acknowledged keys
	last       time.Time  // of an acknowledgement
	longestGap time.Duration
}

func startJournal(s *scenario) *journal {
	j := &journal{observer: newObserver(), last: time.Now()}
	for _, a := range s.clients {
		api := s.newAPI(a, s.token)
		j.loop(via(a, func() error {
			key := fmt.Sprintf("journal/%s/%d", a.Name, time.Now().UnixNano())
			_, err := j.call(api, "PUT", "/v1/kv/"+key, "entry")
			if err == nil {
				j.acknowledge(key)
			}
			return err
		}))
	}
	return j
}

func (j *journal) acknowledge(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.written = append(j.written, key)
	j.longestGap, j.last = max(j.longestGap, time.Since(j.last)), time.Now()
}

// check fails the test if a write has failed or is lost. Call it after stop.
func (j *journal) check(s *scenario) {
	if findings := j.takeFindings(); findings != "" {
		s.t.Errorf("the journal noticed %s", findings)
	}
	s.t.Logf("%d writes were acknowledged, at most %s apart", len(j.written), j.longestGap.Round(time.Millisecond))
	var stored []string
	proccluster.Must(s.t, s.servers[0].Call("GET", "/v1/kv/journal/?keys&consistent", nil, &stored))
	lost := slices.DeleteFunc(j.written, func(key string) bool { return slices.Contains(stored, key) })
	if len(lost) > 0 {
		s.t.Errorf("acknowledged writes are lost: %q", lost)
	}
}
