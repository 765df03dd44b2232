package clusterreg

import (
	"log/slog"
	"testing"
	"time"
)

type writerFunc func(line []byte)

func (f writerFunc) Write(line []byte) (int, error) {
	f(line)
	return len(line), nil
}

func TestBlockedLogDoesNotBlockHeartbeats(t *testing.T) {
	var ttls *TTLs
	lines := 0
	ttls = NewTTLs(TTLConfig{Logger: slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
		lines++
		if !ttls.mu.TryLock() {
			t.Fatalf("the timers are locked while they log %s", line)
		}
		ttls.mu.Unlock()
	}), nil))})
	ttls.reset(nil)
	ttls.mu.Lock()
	ttls.agents.setMembers([]Member{{Name: "a", Alive: true}}, time.Now())
	ttls.agents.update(time.Now().Add(2 * lostAfter))
	ttls.mu.Unlock()
	if _, err := (&Service{TTLs: ttls}).Report(t.Context(), nil, &Report{Agent: "a", Epoch: 1}); err != nil || lines != 2 {
		t.Errorf("got %d lines and the error %v, want the agent's loss and its return", lines, err)
	}
}
