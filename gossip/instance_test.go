package gossip

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

// pausedStart is a log that runs a function inside serf.Create, when memberlist already listens.
type pausedStart func()

func (pause pausedStart) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("EventMemberJoin: node1")) {
		pause()
	}
	return len(line), nil
}

func TestQueryDuringStartIsAcknowledged(t *testing.T) {
	simulate(t, func(s *sim) {
		a, b := s.start(0, nil), s.start(1, nil)
		s.join(b, 0)
		time.Sleep(10*time.Second + time.Millisecond) // until no other broadcast is queued
		if err := b.Stop(); err != nil {
			s.t.Fatal(err)
		}
		query, err := a.instance.Load().serf.Query("ping", nil, &serf.QueryParam{RequestAck: true, FilterNodes: []string{"node1"}, Timeout: time.Minute})
		if err != nil {
			s.t.Fatal(err)
		}
		s.start(1, func(c *Config) {
			c.Logger = slog.New(slog.NewTextHandler(pausedStart(func() { time.Sleep(300 * time.Millisecond) }), nil))
		})
		if from := <-query.AckCh(); from != "node1" {
			s.t.Errorf("acknowledged by %q, want node1", from)
		}
	})
}
