//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A meshChange is a write that reaches every Envoy of a mesh.
type meshChange struct {
	name  string
	apply func(*mesh) error
	// received selects the counters of the updates that carry the change. Intentions are in a listener or in a filter of their own.
	received string
	status   int // of a request to app0 afterwards
}

func meshChanges() []meshChange {
	const endpoints, intentions = `^cluster\.app0\..*\.update_success$`,
		`^listener_manager\.listener_modified$|^extension_config_discovery\..*\.config_reload$`
	return []meshChange{
		{"failed check", func(m *mesh) error { return m.clients[0].put("/v1/agent/check/fail/service:app0", "") }, endpoints, 503},
		{"passed check", func(m *mesh) error { return m.clients[0].put("/v1/agent/check/pass/service:app0", "") }, endpoints, 200},
		{"deny", func(m *mesh) error { return m.setIntention("deny") }, intentions, 403},
		{"allow", func(m *mesh) error { return m.setIntention("allow") }, intentions, 200},
	}
}

// envoyRound measures the client agents' CPU time for each change, and Envoy's until it is ready.
func (c *comparison) envoyRound(sides [2]*mesh) error {
	idle := pair{idleCores(sides[0].clientsCPU), idleCores(sides[1].clientsCPU)}
	for turn := -1; turn < c.turns; turn++ {
		for _, change := range meshChanges() {
			var cpu pair
			for _, side := range rand.Perm(2) {
				var err error
				if cpu[side], err = sides[side].measure(change, idle[side]); err != nil {
					return fmt.Errorf("%s with %s: %w", change.name, sides[side].leader.Path, err)
				}
			}
			if turn >= 0 {
				c.add(change.name+": client agents' cpu", "ms", cpu)
			}
		}
	}
	for range c.turns {
		var cpu pair
		for _, side := range rand.Perm(2) {
			s := sides[side].spare
			if err := s.start(); err != nil {
				return err
			}
			cpu[side] = processCPU(s.PID()) / 1000 // the command and Envoy, which replaces it
			s.Kill()
		}
		c.add("start: Envoy's cpu until ready", "ms", cpu)
	}
	return nil
}

func (m *mesh) clientsCPU() float64 { return agentsCPU(m.clients) }

// measure returns the client agents' CPU time in milliseconds, less their idle share, until every Envoy has the change.
func (m *mesh) measure(change meshChange, idle float64) (float64, error) {
	updates := make([]uint64, len(m.sidecars))
	for i, s := range m.sidecars {
		var err error
		if updates[i], err = s.Sum(change.received); err != nil {
			return 0, err
		}
	}
	begin, before := time.Now(), m.clientsCPU()
	if err := change.apply(m); err != nil {
		return 0, err
	}
	for i, s := range m.sidecars {
		err := s.Await(proccluster.Timeout, proccluster.Every(20*time.Millisecond, func() error {
			if n, err := s.Sum(change.received); err != nil || n > updates[i] {
				return err
			}
			return errors.New("no update")
		}))
		if err != nil {
			return 0, fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	time.Sleep(200 * time.Millisecond) // the acknowledgments and what follows them
	cpu := (m.clientsCPU() - before - idle*float64(time.Since(begin).Microseconds())) / 1000
	return cpu, m.confirm(change)
}

// confirm sends a request from app1 to app0, and fails unless its status shows the change.
func (m *mesh) confirm(change meshChange) error {
	return proccluster.Poll(proccluster.Timeout, func() error {
		response, err := m.sidecars[1].upstream.Do(context.Background(), "GET", "/ready", "")
		if response.Status != change.status {
			return errors.Join(fmt.Errorf("a request got status %d, want %d", response.Status, change.status), err)
		}
		return nil
	})
}
