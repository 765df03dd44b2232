package router

import (
	"io"
	"log/slog"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/rpc"
)

type writerFunc func()

func (f writerFunc) Write(line []byte) (int, error) {
	f()
	return len(line), nil
}

// listWithLog returns a list of server 1. Each line that its problems log calls write.
func listWithLog(t *testing.T, write func()) *ServerList {
	tracker := problem.NewTracker(slog.New(slog.NewTextHandler(writerFunc(write), nil)), []problem.Kind{{Code: problem.RPCFailed, After: problem.AtOnce}})
	t.Cleanup(tracker.Stop)
	r := newServerList("me", noDistance)
	r.dials = &dialReporter{problems: tracker, subjects: map[rpc.Target]string{}}
	r.Set([]gossip.Member{serverMember(1)})
	return r
}

func TestBlockedLogDoesNotBlockServerList(t *testing.T) {
	for name, remove := range map[string]func(*ServerList){
		"Set":    func(r *ServerList) { r.Set(nil) },
		"Update": func(r *ServerList) { r.Update(gossip.Event{Type: gossip.MemberFail, Member: serverMember(1)}) },
	} {
		var r *ServerList
		lines := 0
		r = listWithLog(t, func() {
			lines++
			done := make(chan struct{})
			go func() {
				defer close(done)
				r.Update(gossip.Event{Type: gossip.MemberJoin, Member: serverMember(2)})
				r.Best()
			}()
			select {
			case <-done:
			case <-time.After(5 * time.Second):
				t.Errorf("%s: the list waits for line %d of the log", name, lines)
			}
		})
		r.dials.report(r.All()[0], io.EOF)
		remove(r)
		if left := r.dials.problems.List(); lines != 2 || len(left) > 0 {
			t.Errorf("%s: got %d lines and the problems %+v, want a failure and its end", name, lines, left)
		}
	}
}
