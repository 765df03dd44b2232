package logmutex

import (
	"fmt"
	"slices"
	"testing"
)

func TestLinesAreWrittenOnceAfterUnlock(t *testing.T) {
	var m Mutex
	var got []string
	log := func(message string, args ...any) {
		if !m.TryLock() {
			t.Fatalf("%q is logged under the lock", message)
		}
		m.Unlock()
		got = append(got, fmt.Sprint(message, args))
	}
	m.Lock()
	m.LogLater(log, "first", "key", 1)
	m.LogLater(log, "second")
	m.Unlock()
	if want := []string{"first[key 1]", "second[]"}; !slices.Equal(got, want) {
		t.Errorf("got the lines %q, want %q", got, want)
	}
}
