package main

import (
	"fmt"
	"sort"
	"time"
)

func (r *run) agent(s *Step) *Agent {
	if s.Agent != "" {
		if a := r.agents[s.Agent]; a != nil {
			return a
		}
	}
	return r.agents["node1"]
}

// step runs one step and returns its differences.
func (r *run) step(s *Step) (lines []string, recorded bool) {
	var res *result
	switch {
	case s.Action != "":
		if err := r.action(s); err != nil {
			return []string{err.Error()}, false
		}
		return nil, false
	case s.Await != "":
		ch := r.bg[s.Await]
		if ch == nil {
			return []string{"nothing runs in the background by that name"}, false
		}
		select {
		case res = <-ch:
		case <-time.After(60 * time.Second):
			return []string{"the background request did not end in 60s"}, false
		}
	case s.Background != "":
		ch := make(chan *result, 1)
		r.bg[s.Background] = ch
		do := r.prepare(s)
		go func() { ch <- do() }()
		time.Sleep(150 * time.Millisecond)
		return nil, false
	case len(s.Until) > 0:
		limit := 10 * time.Second
		if s.For != "" {
			if d, err := time.ParseDuration(s.For); err == nil {
				limit = d
			}
		}
		end := time.Now().Add(limit)
		for {
			res = r.prepare(s)()
			bad := ""
			if res.err != nil {
				bad = res.err.Error()
			}
			for _, u := range s.Until {
				if bad == "" {
					if b := res.check(r.expand(u)); b != "" {
						bad = fmt.Sprintf("until %s: %s", u, b)
					}
				}
			}
			if bad == "" {
				break
			}
			if time.Now().After(end) {
				lines = append(lines, bad)
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
	default:
		res = r.prepare(s)()
	}
	r.last = res
	if res.err != nil {
		return append(lines, "error: "+res.err.Error()), false
	}
	saved := map[string]bool{}
	for _, k := range sortedSave(s.Save) {
		v, ok := res.operand(s.Save[k])
		if !ok {
			lines = append(lines, fmt.Sprintf("save %s: %s missing in %d %s", k, s.Save[k], res.status, clip(string(res.raw), 300)))
			continue
		}
		r.vars[k] = scalar(v)
		saved[k] = true
	}
	for _, a := range s.Assert {
		if bad := res.check(r.expand(a)); bad != "" {
			lines = append(lines, fmt.Sprintf("assert %s: %s", a, bad))
			if *recordFlag {
				lines = append(lines, fmt.Sprintf("  status %d body %s", res.status, clip(string(res.raw), 600)))
			}
		}
	}
	if s.NoCompare {
		s.Expect = nil
		if *recordFlag {
			return lines, true
		}
		return lines, false
	}
	got := r.normal(s, res)
	if *recordFlag {
		s.Expect = got
		return lines, true
	}
	if s.Expect == nil {
		return append(lines, "nothing recorded for this step"), false
	}
	return append(lines, compare(s.Expect, got)...), false
}

func sortedSave(m map[string]string) []string {
	var ks []string
	for k := range m {
		ks = append(ks, k)
	}
	sort.Strings(ks)
	return ks
}

// prepare expands a step's variables now and returns what performs it.
func (r *run) prepare(s *Step) func() *result {
	switch {
	case s.DNS != nil:
		return r.prepareDNS(s)
	case s.Run != nil:
		return r.prepareCLI(s)
	}
	return r.prepareHTTP(s)
}
