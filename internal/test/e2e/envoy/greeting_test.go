//go:build e2e && linux

package envoy

import (
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

func TestDeniedCallerReadsNoGreeting(t *testing.T) {
	forEach(t, map[string]instance{"sidecar": {}, "own_listener": {ownListener: true}, "built_in": {builtIn: true}}, func(t *testing.T, i instance) {
		m := startMesh(t, options{drain: shortDrain})
		i.service, i.port = "db", startGreeter(t)
		to := map[string]*proxy{"db": m.startSidecar(i)}
		web, other := m.native("web", to), m.native("other", to)
		eventually(t, "an allowed caller reads the greeting", func() error { return readGreeting(web) })
		if readGreeting(other) == nil {
			t.Error("a denied caller reads the greeting")
		}
		m.allow("other")
		eventually(t, "a newly allowed caller reads the greeting", func() error { return readGreeting(other) })
		m.allow()
		for _, dial := range []caller{web, other} {
			eventually(t, "a revoked caller reads nothing", proccluster.True(func() bool { return readGreeting(dial) != nil }))
		}
	})
}

func readGreeting(dial caller) error {
	conn, err := dial("db")
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	_, err = conn.Read(make([]byte, 1))
	return err
}
