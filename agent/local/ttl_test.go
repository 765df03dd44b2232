package local

import (
	"sync"
	"testing"

	"lictor/catalog"
)

// An interruptedRunner calls during between finding a TTL check and reporting its heartbeat.
type interruptedRunner struct {
	*fakeRunner
	during func()
}

func (r *interruptedRunner) SetTTL(id, status, output string) error {
	c, _ := r.find(id)
	r.during()
	c.Report(status, output)
	return nil
}

func TestHeartbeatSurvivesConcurrentRegistration(t *testing.T) {
	r := &interruptedRunner{}
	running(t, func(c *Config) { r.fakeRunner, c.Runner = c.Runner.(*fakeRunner), r }, func(b *fixture) {
		d := withCheck("web", 1, "c")
		b.register(d)
		r.during = sync.OnceFunc(func() { begin(func() error { return b.RegisterService(b.t.Context(), d, "", false) }) })
		b.must(b.UpdateCheck(b.t.Context(), "c", catalog.Passing, ""))
		b.wantInCatalog(catalog.Passing, "c")
	})
}
