package signals

import (
	"os"
	"runtime"
	"syscall"
	"testing"
)

// Each goroutine keeps its thread, so together they take every idle one.
func TestMainThreadRunsNoOtherGoroutine(t *testing.T) {
	threads := make(chan int)
	for range 64 {
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			threads <- syscall.Gettid()
			<-t.Context().Done()
		}()
		if <-threads == os.Getpid() {
			t.Fatal("a goroutine ran on the main thread")
		}
	}
}
