package abandon

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type file struct{ closed atomic.Int32 }

func (f *file) Close() error {
	f.closed.Add(1)
	return nil
}

func TestSlowOperationReturnsItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, f := &Runner{Timeout: FileTimeout}, new(file)
		got, err := Do(t.Context(), r, "open", func() (*file, error) {
			time.Sleep(FileTimeout - time.Second)
			return f, nil
		})
		synctest.Wait()
		if got != f || err != nil || f.closed.Load() != 0 {
			t.Errorf("got %p and %v, closed %d times; want the open file", got, err, f.closed.Load())
		}
		if err := r.Run(t.Context(), "open", func() error { return fs.ErrNotExist }); !errors.Is(err, fs.ErrNotExist) || Hung(err) {
			t.Errorf("got %v, want the operation's error", err)
		}
	})
}

func TestHungOperationsAreBoundedAndReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, f, recovered := &Runner{Timeout: time.Second, Max: 2}, new(file), make(chan struct{})
		open := func() (*file, error) {
			<-recovered
			return f, nil
		}
		began := time.Now()
		for _, want := range []error{ErrTimeout, ErrTimeout, ErrStillHung, ErrStillHung} {
			if got, err := Do(t.Context(), r, "open a", open); got != nil || !errors.Is(err, want) || !Hung(err) || !strings.HasPrefix(err.Error(), "open a: ") {
				t.Errorf("got %p and %v, want %v", got, err, want)
			}
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("took %s, want two timeouts", took)
		}
		if err := r.Run(t.Context(), "open b", func() error { return nil }); err != nil {
			t.Errorf("another name: %v", err)
		}
		close(recovered)
		synctest.Wait()
		if f.closed.Load() != 2 || len(r.names) != 0 {
			t.Errorf("closed %d late results with %d names left, want 2 and 0", f.closed.Load(), len(r.names))
		}
		if _, err := Do(t.Context(), r, "open a", open); err != nil {
			t.Errorf("after the recovery: %v", err)
		}
	})
}

func TestCallersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Runner
		var callers sync.WaitGroup
		began := time.Now()
		for range 5 {
			callers.Go(func() {
				if err := r.Run(t.Context(), "read", func() error { time.Sleep(time.Minute); return nil }); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		if took := time.Since(began); took != 5*time.Minute {
			t.Errorf("took %s, want one operation at a time", took)
		}
	})
}

func TestContextEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Runner
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := r.Run(ctx, "read", func() error { <-t.Context().Done(); return nil }); !errors.Is(err, context.Canceled) || Hung(err) {
			t.Errorf("got %v, want a cancellation", err)
		}
		if err := r.Run(ctx, "other", func() error { t.Error("started after the cancellation"); return nil }); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancellation", err)
		}
	})
}

func TestPanicReachesTheCaller(t *testing.T) {
	var r Runner
	defer func() {
		if recover() == nil {
			t.Error("the caller did not panic")
		}
		if err := r.Run(t.Context(), "parse", func() error { return nil }); err != nil {
			t.Errorf("the next operation failed: %v", err)
		}
	}()
	_ = r.Run(t.Context(), "parse", func() error { panic("bad input") })
}
