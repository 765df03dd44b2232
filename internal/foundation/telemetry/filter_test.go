package telemetry

import "testing"

func TestFilter(t *testing.T) {
	for _, row := range []struct {
		rules []string
		name  string
		want  bool
	}{
		{nil, "consul.raft.apply", true},
		{[]string{"-consul.raft", "+consul.raft.apply"}, "consul.raft.apply", true},
		{[]string{"+consul.raft.apply", "-consul.raft"}, "consul.raft.commitTime", false},
		{[]string{"-consul.raft", "+consul.raft"}, "consul.raft.apply", false}, // deny wins in either order
		{[]string{"+consul.raft", "-consul.raft"}, "consul.raft.apply", false},
		{nil, "consul.rpc.server.call", false},
		{[]string{"+consul.rpc.server.call"}, "consul.rpc.server.call", true},
	} {
		f, err := newFilter(true, row.rules, "consul")
		if err != nil {
			t.Fatal(err)
		}
		if f.allows(row.name) != row.want {
			t.Errorf("%v: %s is shown: %v", row.rules, row.name, !row.want)
		}
	}
}
