//go:build linux

package main

import (
	"errors"
	"io"
	"math"
	"sync/atomic"
	"testing"
)

func TestDriftCancelsOutOfAPairedRatio(t *testing.T) {
	var f figure
	for turn := range 60 {
		slowness := float64(1 + turn)
		f.samples = append(f.samples, pair{2 * slowness, 3 * slowness})
	}
	if _, ratio, margin := f.summary(); math.Abs(ratio-1.5) > 1e-9 || margin > 1e-9 {
		t.Errorf("got %v ±%v, want 1.5 ±0", ratio, margin)
	}
	f.samples[0][1] += 1000
	if _, ratio, margin := f.summary(); ratio-margin > 1.5 {
		t.Errorf("with an outlier: %v ±%v excludes 1.5", ratio, margin)
	}
}

func TestTurnHasAFixedNumberOfOperations(t *testing.T) {
	var calls atomic.Int64
	op := operation{do: func(int, int) error { calls.Add(1); return nil }}
	if took, err := op.repeat(100, 7); err != nil || len(took) != 100 || calls.Load() != 100 {
		t.Errorf("%d calls, %d latencies, error %v", calls.Load(), len(took), err)
	}
	op.do = func(int, int) error { return io.EOF }
	if _, err := op.repeat(100, 7); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the operation's error", err)
	}
}
