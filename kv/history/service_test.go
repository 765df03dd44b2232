package history

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv/revision"
)

// slowLog takes time to commit, so that concurrent requests overlap.
type slowLog struct{ *replica }

func (l slowLog) Apply(_ context.Context, c state.Command) (any, error) {
	time.Sleep(time.Second)
	return l.apply(c), nil
}

func enabler(t *testing.T, r *replica) func(revision.Setting) {
	s := &Service{Log: slowLog{r}, RequireFeature: func(context.Context, string) error { return nil }}
	return func(setting revision.Setting) {
		if _, err := s.Enable(t.Context(), acl.AllowAll(), &setting); err != nil {
			t.Errorf("enable %+v: %v", setting, err)
		}
	}
}

func setting(prefix string, revisions int, age string, size int64) revision.Setting {
	return revision.Setting{Prefix: prefix, MaxRevisions: revisions, MaxAge: age, MaxBytes: size}
}

func TestOmittedLimitsKeepTheirValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		enable := enabler(t, r)
		enable(setting("a/", 100, "9000h", 1<<30))
		for i := range 50 {
			r.apply(put("a/b/key", fmt.Sprint(i)))
		}
		for _, step := range []struct{ request, want revision.Setting }{
			{setting("a/", 0, "", 0), setting("a/", 100, "9000h", 1<<30)},
			{setting("a/", 0, "8000h", 0), setting("a/", 100, "8000h", 1<<30)},
			{setting("a/", 90, "", 0), setting("a/", 90, "8000h", 1<<30)},
			{setting("a/b/", 0, "", 1<<20), setting("a/b/", 90, "8000h", 1<<20)},
			{setting("c/", 2, "1h", 0), setting("c/", 2, "1h", DefaultMaxBytes)},
			{setting("c/", 0, "", 2048), setting("c/", 2, "1h", 2048)},
			{setting("c/d/", 0, "", 0), setting("c/d/", DefaultMaxRevisions, DefaultMaxAge, DefaultMaxBytes)},
		} {
			enable(step.request)
			tx := r.DB().Read()
			if got := *revision.SettingAt(tx, step.want.Prefix); got != step.want {
				t.Errorf("after %+v: %+v, want %+v", step.request, got, step.want)
			}
			if n := len(revision.Of(tx, "a/b/key")); n != 50 {
				t.Fatalf("after %+v: %d of 50 revisions are left", step.request, n)
			}
		}
	})
}

func TestConcurrentUpdatesOfASettingAllCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		enable := enabler(t, r)
		var wg sync.WaitGroup
		for _, s := range []revision.Setting{{MaxRevisions: 100}, {MaxAge: "9000h"}, {MaxBytes: 1 << 30}} {
			wg.Go(func() { enable(s) })
		}
		wg.Wait()
		if got, want := *revision.SettingAt(r.DB().Read(), ""), setting("", 100, "9000h", 1<<30); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
