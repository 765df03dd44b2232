package proccluster

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Permanent marks the error of a condition as final, so that Poll and Eventually fail at once. It returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

// Poll calls condition until it returns nil or limit has passed. It pauses for a twentieth of the time that it has waited, between
// 2 and 100 ms, so a caller can also measure how long the condition took.
func Poll(limit time.Duration, condition func() error) error {
	for start := time.Now(); ; {
		err := condition()
		if _, permanent := errors.AsType[permanentError](err); err == nil || permanent {
			return err
		}
		waited := time.Since(start)
		if waited > limit {
			return fmt.Errorf("timed out after %s: %w", limit, err)
		}
		time.Sleep(min(max(waited/20, 2*time.Millisecond), 100*time.Millisecond))
	}
}

// Eventually fails the test unless condition returns nil within Timeout. The description completes "waiting until".
func Eventually(t TB, description string, condition func() error) {
	t.Helper()
	if err := Poll(Timeout, condition); err != nil {
		t.Fatalf("waiting until %s: %v", description, err)
	}
}

// Await is Poll for a condition that needs the program: it fails as soon as the program is not running.
func (p *Process) Await(limit time.Duration, condition func() error) error {
	err := Poll(limit, func() error {
		running := p.Running() // read first, so that condition sees all that the program did
		err := condition()
		if err != nil && !running {
			return Permanent(fmt.Errorf("not running: %w", err))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w; its log ends:\n%s", p.Name, err, tail(p.LatestLog()))
	}
	return nil
}

// WaitLog waits until the latest run has printed text.
func (p *Process) WaitLog(text string) error {
	return p.Await(Timeout, func() error {
		if !strings.Contains(p.LatestLog(), text) {
			return fmt.Errorf("no %q in the log", text)
		}
		return nil
	})
}

// WaitListening waits until a TCP address accepts connections.
func (p *Process) WaitListening(address string) error {
	return p.Await(Timeout, func() error {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
