package health

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func TestTCPFallback(t *testing.T) {
	// The address says how its dial ends.
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		if address == "refuses:1" || address == "refuses:2" {
			return nil, fmt.Errorf("%s refused", address)
		}
		wait := map[string]time.Duration{"slow:1": DefaultTimeout - time.Second, "slow:2": DefaultTimeout - time.Second, "hangs:1": time.Hour, "hangs:2": time.Hour}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%s timed out", address)
		case <-time.After(wait[address]):
			conn, _ := net.Pipe()
			return conn, nil
		}
	}
	for _, c := range []struct{ first, second, status, output string }{
		{"accepts:1", "refuses:2", "passing", "TCP connect accepts:1: Success"},
		{"slow:1", "accepts:2", "passing", "TCP connect slow:1: Success"},
		{"refuses:1", "accepts:2", "passing", "TCP connect accepts:2: Success"},
		{"hangs:1", "slow:2", "passing", "TCP connect slow:2: Success"},
		{"refuses:1", "refuses:2", "critical", "refuses:1 refused; refuses:2 refused"},
		{"hangs:1", "hangs:2", "critical", "hangs:1 timed out; hangs:2 timed out"},
		{"refuses:1", "slow:2", "critical", "refuses:1 refused; slow:2 timed out"},
		{"refuses:1", "", "critical", "refuses:1 refused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, results := New(Config{Dial: dial}), make(chan result, 1)
			defer s.Stop()
			err := s.Add(Check{ID: "c", Definition: &catalog.CheckDefinition{TCP: c.first, Interval: catalog.Duration(time.Hour)},
				TCPFallback: func() string { return c.second }, Report: func(status, output string) { results <- result{status: status, output: output} }})
			if err != nil {
				t.Fatal(err)
			}
			expect(t, <-results, c.status, c.output)
		})
	}
}
