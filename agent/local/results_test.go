package local

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func TestOnlyFirstOutputIsSyncedAtOnce(t *testing.T) {
	running(t, nil, func(b *fixture) {
		for i, step := range []struct {
			ttl          time.Duration // of a registration before the result, or 0
			output, want string
		}{
			{time.Hour, "first", "first"}, {time.Hour, "repeated", "first"}, {0, "", "first"}, {0, "after none", "first"},
			{2 * time.Hour, "redefined", "redefined"},
		} {
			if step.ttl > 0 {
				b.register(&catalog.ServiceDefinition{Name: "web", Check: ttl(step.ttl)})
			}
			b.runner.report("service:web", catalog.Critical, step.output)
			synctest.Wait()
			if got := b.mem.check("service:web").Output; got != step.want {
				b.t.Errorf("step %d: the catalog has the output %q, want %q", i, got, step.want)
			}
		}
	})
}
