//go:build e2e && linux

package envoy

import (
	"fmt"
	"log"
	"os"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// An object is a JSON object.
type object = map[string]any

func TestMain(m *testing.M) {
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=envoy", err)
	}
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	proccluster.Must(t, err)
}

// eventually is proccluster.Eventually, but gives up early if the test has failed in the background.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	proccluster.Eventually(t, what, proccluster.Every(50*time.Millisecond, func() error {
		err := try()
		if t.Failed() {
			return proccluster.Permanent(err)
		}
		return err
	}))
}

// forEach runs a parallel subtest for each case.
func forEach[T any](t *testing.T, cases map[string]T, test func(*testing.T, T)) {
	t.Parallel()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

func atLeast[N int64 | uint64](got, want N) error {
	if got < want {
		return fmt.Errorf("%d of %d", got, want)
	}
	return nil
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }
