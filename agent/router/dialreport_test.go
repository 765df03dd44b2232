package router

import (
	"io"
	"log/slog"
	"testing"

	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/rpc"
)

func TestProblemEndsWhenItsServerIsRemoved(t *testing.T) {
	for name, remove := range map[string]func(*ServerList){
		"Set":    func(r *ServerList) { r.Set(nil) },
		"Update": func(r *ServerList) { r.Update(gossip.Event{Type: gossip.MemberFail, Member: serverMember(1)}) },
	} {
		tracker := problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
		t.Cleanup(tracker.Stop)
		r := newServerList("me", noDistance)
		r.dials = &dialReporter{problems: tracker, subjects: map[rpc.Target]string{}}
		r.Set([]gossip.Member{serverMember(1)})
		server := r.All()[0]
		r.dials.report(server, io.EOF)
		before := tracker.List()
		remove(r)
		r.dials.report(server, io.EOF)
		if after := tracker.List(); len(before) != 1 || len(after) > 0 {
			t.Errorf("%s: got %+v before the removal, and %+v after it", name, before, after)
		}
	}
}
