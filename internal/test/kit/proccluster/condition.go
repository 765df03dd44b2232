package proccluster

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// True turns a predicate into a condition for Poll or Eventually.
func True(predicate func() bool) func() error {
	return func() error {
		if !predicate() {
			return errors.New("the condition is false")
		}
		return nil
	}
}

// Contains returns a condition that holds when the result of read contains text.
func Contains(read func() string, text string) func() error {
	return func() error {
		if got := read(); !strings.Contains(got, text) {
			return fmt.Errorf("no %q in: %s", text, tail(got))
		}
		return nil
	}
}

// Every limits how often a condition is tried: each call starts at least interval after the previous one returned.
func Every(interval time.Duration, condition func() error) func() error {
	var next time.Time
	return func() error {
		time.Sleep(time.Until(next))
		defer func() { next = time.Now().Add(interval) }()
		return condition()
	}
}
