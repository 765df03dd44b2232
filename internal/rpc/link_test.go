package rpc

import "testing"

func TestKeepalive(t *testing.T) {
	const alive, ping, dead, stalled = verdictAlive, verdictPing, verdictDead, verdictStalled
	type tick struct {
		received, busy bool
		writes         uint32
	}
	silent, idle, received := tick{busy: true}, tick{}, tick{received: true, busy: true}
	var silence []tick
	var noAction []verdict
	for range idleTicks - 1 {
		silence, noAction = append(silence, idle), append(noAction, alive)
	}
	cases := map[string]struct {
		ticks    []tick
		verdicts []verdict
	}{
		"responds":     {[]tick{silent, received, silent, received, silent, silent, received}, []verdict{ping, alive, ping, alive, ping, ping, alive}},
		"dies":         {[]tick{received, silent, silent, silent}, []verdict{alive, ping, ping, dead}},
		"dies idle":    {append(silence, idle, idle, idle), append(noAction, ping, ping, dead)},
		"idle, a call": {append(silence, silent, silent, silent), append(noAction, ping, ping, dead)},
		"stalled": {[]tick{{true, true, 3}, {true, true, 3}, {true, true, 3}, {true, true, 3}, {true, true, 3}, {true, true, 3}},
			[]verdict{alive, alive, alive, alive, alive, stalled}},
		"slow": {[]tick{{true, true, 3}, {true, true, 3}, {true, true, 3}, {true, true, 3}, {true, true, 5}, {true, true, 5}, {true, true, 6}, {true, true, 6}},
			[]verdict{alive, alive, alive, alive, alive, alive, alive, alive}},
	}
	for name, c := range cases {
		var w keepalive
		for i, k := range c.ticks {
			if got := w.tick(k.received, k.busy, k.writes); got != c.verdicts[i] {
				t.Errorf("%s: tick %d: got %v, want %v", name, i, got, c.verdicts[i])
			}
		}
	}
}
